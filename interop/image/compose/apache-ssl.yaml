# TLS with client certificates. The stores and their passwords are files in the folder of secrets.
# OpenSSL 3 and Java's keytool make them. The container's user must be able to read them.
#
#   mkdir secrets && cd secrets
#   openssl req -x509 -newkey rsa:2048 -nodes -days 365 -subj /CN=authority -keyout ca.key -out ca.pem
#   openssl req -x509 -newkey rsa:2048 -nodes -days 365 -subj /CN=node -keyout node.key -out node.pem -CA ca.pem -CAkey ca.key \
#     -addext basicConstraints=CA:FALSE -addext subjectAltName=DNS:localhost,DNS:broker
#   echo store-secret > password
#   openssl pkcs12 -export -in node.pem -inkey node.key -out keystore.p12 -passout file:password
#   keytool -importcert -noprompt -file ca.pem -storetype JKS -keystore truststore.jks -storepass:file password
#   chmod a+rx . && chmod a+r password keystore.p12 truststore.jks
x-client:
  security.protocol: SSL
  ssl.ca.location: ./secrets/ca.pem
  ssl.certificate.location: ./secrets/node.pem
  ssl.key.location: ./secrets/node.key
x-refused:
  - {security.protocol: PLAINTEXT}
  - {ssl.certificate.location: null, ssl.key.location: null}
services:
  broker:
    image: ottla:0.1.0
    ports: ["${PORT:-9093}:9093"]
    volumes: ["./secrets:/etc/kafka/secrets:ro"]
    environment:
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@broker:29093
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_LISTENERS: SSL://:9093,SSL-INTERNAL://:19093,CONTROLLER://:29093
      KAFKA_ADVERTISED_LISTENERS: SSL://localhost:${PORT:-9093},SSL-INTERNAL://broker:19093
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: SSL:SSL,SSL-INTERNAL:SSL,CONTROLLER:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: SSL-INTERNAL
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
      KAFKA_SSL_KEYSTORE_FILENAME: keystore.p12
      KAFKA_SSL_KEYSTORE_CREDENTIALS: password
      KAFKA_SSL_KEY_CREDENTIALS: password
      KAFKA_SSL_TRUSTSTORE_FILENAME: truststore.jks
      KAFKA_SSL_TRUSTSTORE_CREDENTIALS: password
      KAFKA_SSL_CLIENT_AUTH: required
      KAFKA_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM: ""
    healthcheck:
      test: nc -z localhost 9093 || exit 1
