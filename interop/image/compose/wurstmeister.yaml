# Written for wurstmeister/kafka and ZooKeeper. The service zookeeper and KAFKA_ZOOKEEPER_CONNECT are removed.
x-topics: {clicks: 3, profiles: 1}
services:
  kafka:
    image: ottla:0.1.0
    ports: ["${PORT:-9092}:9092"]
    environment:
      KAFKA_LISTENERS: INSIDE://0.0.0.0:9093,OUTSIDE://0.0.0.0:9092
      KAFKA_ADVERTISED_LISTENERS: INSIDE://kafka:9093,OUTSIDE://localhost:${PORT:-9092}
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: INSIDE
      KAFKA_CREATE_TOPICS: clicks:3:1,profiles:1:1:compact
    healthcheck:
      test: kafka-topics.sh --bootstrap-server kafka:9093 --describe --topic profiles | grep cleanup.policy=compact
