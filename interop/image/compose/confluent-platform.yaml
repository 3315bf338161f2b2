# Written for Confluent's images of the registry, the worker and the proxy, with their health checks and a start script.
x-topics: {lines: 1}
services:
  broker:
    image: ottla:0.1.0
    ports: ["${PORT:-9092}:9092"]
    environment:
      KAFKA_LISTENERS: PLAINTEXT://broker:29092,PLAINTEXT_HOST://0.0.0.0:9092
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://broker:29092,PLAINTEXT_HOST://localhost:${PORT:-9092}
    healthcheck:
      test: nc -z broker 29092
  registry:
    image: ottla:0.1.0
    environment:
      SCHEMA_REGISTRY_HOST_NAME: registry
      SCHEMA_REGISTRY_KAFKASTORE_BOOTSTRAP_SERVERS: PLAINTEXT://broker:29092
      SCHEMA_REGISTRY_LOG4J_ROOT_LOGLEVEL: WARN
    healthcheck:
      test: [CMD, curl, -f, "http://localhost:8081/subjects"]
  connect:
    image: ottla:0.1.0
    command: bash -c 'confluent-hub install --no-prompt confluentinc/kafka-connect-jdbc:10.7.4 && /etc/confluent/docker/run'
    environment:
      CONNECT_BOOTSTRAP_SERVERS: broker:29092
      CONNECT_REST_ADVERTISED_HOST_NAME: connect
      CONNECT_REST_PORT: 8083
      CONNECT_GROUP_ID: workers
      CONNECT_CONFIG_STORAGE_TOPIC: connect-configs
      CONNECT_OFFSET_STORAGE_TOPIC: connect-offsets
      CONNECT_STATUS_STORAGE_TOPIC: connect-status
      CONNECT_CONFIG_STORAGE_REPLICATION_FACTOR: 1
      CONNECT_OFFSET_STORAGE_REPLICATION_FACTOR: 1
      CONNECT_STATUS_STORAGE_REPLICATION_FACTOR: 1
      CONNECT_KEY_CONVERTER: org.apache.kafka.connect.storage.StringConverter
      CONNECT_VALUE_CONVERTER: io.confluent.connect.avro.AvroConverter
      CONNECT_VALUE_CONVERTER_SCHEMA_REGISTRY_URL: http://registry:8081
      CONNECT_PRODUCER_INTERCEPTOR_CLASSES: io.confluent.monitoring.clients.interceptor.MonitoringProducerInterceptor
      CONNECT_PLUGIN_PATH: /usr/share/java,/usr/share/filestream-connectors
      CLASSPATH: /usr/share/java/monitoring-interceptors/monitoring-interceptors.jar
    healthcheck:
      test: /etc/confluent/docker/healthcheck.sh && test "$$(curl -s -o /dev/null -w %{http_code} localhost:8083/connectors)" = 200
  proxy:
    image: ottla:0.1.0
    environment:
      KAFKA_REST_BOOTSTRAP_SERVERS: broker:29092
      KAFKA_REST_LISTENERS: http://0.0.0.0:8082
    healthcheck:
      test: curl --fail-with-body --url localhost:8082/topics --silent --retry 2
  setup:
    image: ottla:0.1.0
    depends_on:
      connect: {condition: service_healthy}
    command:
      - bash
      - -ec
      - |
        cub sr-ready registry 8081 120
        cub kr-ready proxy 8082 120
        curl -sf registry:8081/subjects/lines-value/versions && exit 1
        curl -fsS -X PUT -H 'Content-Type: application/json' connect:8083/connectors/lines/config \
          -d '{"connector.class": "FileStreamSource", "file": "/etc/group", "topic": "lines"}'
        until ottla consume lines -b broker:29092 --registry http://registry:8081 | grep Avro; do sleep 1; done
