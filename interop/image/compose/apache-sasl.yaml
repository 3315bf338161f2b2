# SASL with a JAAS file. The second broker starts as apache/kafka-native does, with the option as an argument.
x-client: {security.protocol: SASL_PLAINTEXT, sasl.mechanism: PLAIN, sasl.username: app, sasl.password: app-secret}
x-refused:
  - {sasl.password: wrong}
  - {security.protocol: PLAINTEXT}
x-topics: {orders: 2}
x-settings: &settings
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@broker:29093
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_HOST:SASL_PLAINTEXT
  KAFKA_INTER_BROKER_LISTENER_NAME: SASL_PLAINTEXT
  KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
  KAFKA_SASL_ENABLED_MECHANISMS: PLAIN
  KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL: PLAIN
services:
  broker:
    image: ottla:0.1.0
    ports: ["${PORT:-9094}:9094"]
    volumes: ["./sasl:/etc/kafka/secrets:ro"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_LISTENERS: SASL_HOST://:9094,SASL_PLAINTEXT://:19094,CONTROLLER://:29093
      KAFKA_ADVERTISED_LISTENERS: SASL_HOST://localhost:${PORT:-9094},SASL_PLAINTEXT://broker:19094
      KAFKA_OPTS: -Djava.security.auth.login.config=/etc/kafka/secrets/jaas.conf
    healthcheck:
      test: [CMD, bash, -c, "</dev/tcp/localhost/9094"]
  native:
    image: ottla:0.1.0
    ports: ["${PORT_2:-9095}:9095"]
    volumes: ["./sasl:/etc/kafka/secrets:ro"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 2
      KAFKA_PROCESS_ROLES: broker
      KAFKA_LISTENERS: SASL_HOST://:9095,SASL_PLAINTEXT://:19095
      KAFKA_ADVERTISED_LISTENERS: SASL_HOST://localhost:${PORT_2:-9095},SASL_PLAINTEXT://native:19095
      KAFKA_CREATE_TOPICS: orders:2:2
    entrypoint: [bash, -ec]
    command:
      - |
        /opt/kafka/kafka.Kafka setup -D /etc/kafka/docker -M /mnt/shared/config -F /tmp
        exec /opt/kafka/kafka.Kafka start -C /tmp/server.properties -Xmx256m -Djava.security.auth.login.config=/etc/kafka/secrets/jaas.conf
    healthcheck:
      test: [CMD, nc, -z, localhost, "9095"]
