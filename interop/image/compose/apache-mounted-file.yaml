# Settings from a mounted file, and variables over them.
services:
  broker:
    image: ottla:0.1.0
    ports: ["${PORT:-9092}:9092"]
    volumes: ["./mounted:/mnt/shared/config:ro", "data:/tmp/kafka-logs"]
    environment:
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@localhost:9093
      KAFKA_LISTENERS: PLAINTEXT://:9092,INSIDE://:19092,CONTROLLER://:9093
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://localhost:${PORT:-9092},INSIDE://broker:19092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,INSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT
    healthcheck:
      test: >-
        test -f /tmp/kafka-logs/meta.properties &&
        kafka-configs.sh --bootstrap-server broker:19092 --describe --all --broker 1 | grep ' num.partitions=4 '
volumes: {data: {}}
