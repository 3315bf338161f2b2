# Written for wurstmeister/kafka: a host and a port in place of listeners, and a volume at /kafka. The service zookeeper is left out.
x-topics: {clicks: 3, profiles: 1}
services:
  kafka:
    image: ottla:0.1.0
    ports: ["${PORT:-9092}:${PORT:-9092}"]
    volumes: ["data:/kafka"]
    environment:
      KAFKA_ZOOKEEPER_CONNECT: zookeeper:2181
      KAFKA_ADVERTISED_HOST_NAME: localhost
      KAFKA_PORT: ${PORT:-9092}
      KAFKA_CREATE_TOPICS: clicks:3:1,profiles:1:1:compact
    healthcheck:
      test: >-
        test -f /kafka/ottla-logs/meta.properties &&
        kafka-topics.sh --bootstrap-server kafka:${PORT:-9092} --describe --topic profiles | grep cleanup.policy=compact
volumes: {data: {}}
