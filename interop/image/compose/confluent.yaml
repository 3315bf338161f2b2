# Written for confluentinc/cp-kafka: its volume without a log directory, any user on a read-only root, JMX, tools without .sh, and a job that waits with cub.
x-topics: {payments: 2}
services:
  broker:
    image: ottla:0.1.0
    hostname: broker
    user: "501:20"
    read_only: true
    ports: ["${PORT:-9092}:9092"]
    volumes: ["data:/var/lib/kafka/data"]
    environment:
      CLUSTER_ID: q1Sh-9_ISia_zwGINzRvyQ
      KAFKA_BROKER_ID: 1
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@broker:29093
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_LISTENERS: PLAINTEXT://broker:29092,CONTROLLER://broker:29093,PLAINTEXT_HOST://0.0.0.0:9092
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://broker:29092,PLAINTEXT_HOST://localhost:${PORT:-9092}
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: PLAINTEXT
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
      KAFKA_JMX_PORT: 9101
      KAFKA_JMX_HOSTNAME: localhost
      KAFKA_CONFLUENT_SUPPORT_METRICS_ENABLE: "false"
      KAFKA_LOG4J_LOGGERS: kafka.controller=INFO,kafka.producer.async.DefaultEventHandler=INFO,state.change.logger=INFO
    healthcheck:
      test: test -f /var/lib/kafka/data/meta.properties && kafka-topics --bootstrap-server broker:29092 --list
  setup:
    image: ottla:0.1.0
    depends_on:
      broker: {condition: service_started}
    command: >-
      bash -c 'cub kafka-ready -b broker:29092 1 120 &&
      kafka-topics --create --topic payments --partitions 2 --replication-factor 1 --bootstrap-server broker:29092'
volumes: {data: {}}
