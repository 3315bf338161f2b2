# Written for bitnami/kafka: KAFKA_CFG_ variables, its user, and logins from lists of names and passwords.
x-client: {security.protocol: SASL_PLAINTEXT, sasl.mechanism: SCRAM-SHA-512, sasl.username: app, sasl.password: app-secret}
x-refused:
  - {sasl.username: user, sasl.password: bitnami}
  - {sasl.mechanism: PLAIN, sasl.password: report-secret}
services:
  kafka:
    image: ottla:0.1.0
    user: "1001"
    ports: ["${PORT:-9094}:9094"]
    volumes: ["data:/bitnami/kafka/data"]
    environment:
      - KAFKA_ENABLE_KRAFT=yes
      - ALLOW_PLAINTEXT_LISTENER=yes
      - KAFKA_KRAFT_CLUSTER_ID=abcdefghijklmnopqrstuv
      - KAFKA_CFG_NODE_ID=0
      - KAFKA_CFG_PROCESS_ROLES=controller,broker
      - KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=0@kafka:9093
      - KAFKA_CFG_CONTROLLER_LISTENER_NAMES=CONTROLLER
      - KAFKA_CFG_LISTENERS=PLAINTEXT://:9092,CONTROLLER://:9093,EXTERNAL://:9094
      - KAFKA_CFG_ADVERTISED_LISTENERS=PLAINTEXT://kafka:9092,EXTERNAL://localhost:${PORT:-9094}
      - KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:SASL_PLAINTEXT,PLAINTEXT:PLAINTEXT,EXTERNAL:SASL_PLAINTEXT
      - KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL=PLAIN
      - KAFKA_CONTROLLER_PASSWORD=controller-secret
      - KAFKA_CLIENT_USERS=app,report
      - KAFKA_CLIENT_PASSWORDS=app-secret,report-secret
    healthcheck:
      test: test -f /bitnami/kafka/data/meta.properties && kafka-cluster.sh cluster-id --bootstrap-server kafka:9092 | grep abcdefghijklmnopqrstuv
volumes: {data: {}}
