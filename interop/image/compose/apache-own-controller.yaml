# A controller and a broker in containers of their own. The broker's listeners are derived from the advertised ones.
x-settings: &settings
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@controller:9093
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
services:
  controller:
    image: ottla:0.1.0
    environment:
      <<: *settings
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: controller
      KAFKA_LISTENERS: CONTROLLER://:9093
      KAFKA_ADVERTISED_LISTENERS: ""
    healthcheck:
      test: ottla container health && /opt/kafka/bin/kafka-metadata-quorum.sh --bootstrap-controller localhost:9093 describe --status
  broker:
    image: ottla:0.1.0
    depends_on:
      controller: {condition: service_started}
    ports: ["${PORT:-9092}:${PORT:-9092}"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 2
      KAFKA_PROCESS_ROLES: broker
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://localhost:${PORT:-9092}
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
    healthcheck:
      test: [CMD, nc, -z, localhost, "${PORT:-9092}"]
