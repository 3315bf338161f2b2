# Three nodes, each broker and controller. The first creates a topic with three replicas as soon as the others have joined.
x-topics: {orders: 2}
x-node: &node
  image: ottla:0.1.0
  healthcheck:
    test: [CMD-SHELL, "kafka-topics.sh --bootstrap-server $$HOSTNAME:19092 --list"]
x-settings: &settings
  CLUSTER_ID: 7cN1sYbLQ0uV2m4kXh9dZw
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka-1:9093,2@kafka-2:9093,3@kafka-3:9093
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT
  KAFKA_INTER_BROKER_LISTENER_NAME: INSIDE
  KAFKA_DEFAULT_REPLICATION_FACTOR: 3
  KAFKA_MIN_INSYNC_REPLICAS: 2
  KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS: 3
services:
  kafka-1:
    <<: *node
    hostname: kafka-1
    ports: ["${PORT_1:-29092}:9092"]
    volumes: ["data-1:/var/lib/kafka/data"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 1
      KAFKA_LISTENERS: INSIDE://kafka-1:19092,CONTROLLER://kafka-1:9093,OUTSIDE://kafka-1:9092
      KAFKA_ADVERTISED_LISTENERS: INSIDE://kafka-1:19092,OUTSIDE://localhost:${PORT_1:-29092}
      KAFKA_CREATE_TOPICS: orders:2:3
  kafka-2:
    <<: *node
    hostname: kafka-2
    ports: ["${PORT_2:-39092}:9092"]
    volumes: ["data-2:/var/lib/kafka/data"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 2
      KAFKA_LISTENERS: INSIDE://kafka-2:19092,CONTROLLER://kafka-2:9093,OUTSIDE://kafka-2:9092
      KAFKA_ADVERTISED_LISTENERS: INSIDE://kafka-2:19092,OUTSIDE://localhost:${PORT_2:-39092}
  kafka-3:
    <<: *node
    hostname: kafka-3
    ports: ["${PORT_3:-49092}:9092"]
    volumes: ["data-3:/var/lib/kafka/data"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 3
      KAFKA_LISTENERS: INSIDE://kafka-3:19092,CONTROLLER://kafka-3:9093,OUTSIDE://kafka-3:9092
      KAFKA_ADVERTISED_LISTENERS: INSIDE://kafka-3:19092,OUTSIDE://localhost:${PORT_3:-49092}
volumes: {data-1: {}, data-2: {}, data-3: {}}
