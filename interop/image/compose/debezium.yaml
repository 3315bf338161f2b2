# Written for Debezium's images of the broker and the worker.
x-topics: {shop_configs: 1}
services:
  kafka:
    image: ottla:0.1.0
    ports: ["${PORT:-9092}:29092"]
    environment:
      - NODE_ID=1
      - NODE_ROLE=combined
      - KAFKA_CONTROLLER_QUORUM_VOTERS=1@kafka:9093
      - KAFKA_LISTENERS=PLAINTEXT://kafka:9092,CONTROLLER://kafka:9093,PLAINTEXT_HOST://kafka:29092
      - KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka:9092,PLAINTEXT_HOST://localhost:${PORT:-9092}
    healthcheck:
      test: /kafka/bin/kafka-topics.sh --list --bootstrap-server kafka:9092
  connect:
    image: ottla:0.1.0
    command: /docker-entrypoint.sh start
    environment:
      - BOOTSTRAP_SERVERS=kafka:9092
      - CONFIG_STORAGE_TOPIC=shop_configs
      - OFFSET_STORAGE_TOPIC=shop_offsets
    healthcheck:
      test: curl --fail http://connect:8083/connector-plugins | grep PostgresConnector
