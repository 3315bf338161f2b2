# Written for bitnami/kafka: certificates in PEM under its names, and a quorum that can change.
# OpenSSL 3 makes the certificates. The container's user must be able to read them.
#
#   mkdir secrets && cd secrets
#   openssl req -x509 -newkey rsa:2048 -nodes -days 365 -subj /CN=authority -keyout ca.key -out ca.pem
#   openssl req -x509 -newkey rsa:2048 -nodes -days 365 -subj /CN=node -keyout node.key -out node.pem -CA ca.pem -CAkey ca.key \
#     -addext basicConstraints=CA:FALSE -addext subjectAltName=DNS:localhost,DNS:kafka
#   chmod a+rx . && chmod a+r ca.pem node.pem node.key
x-client: {security.protocol: SSL, ssl.ca.location: ./secrets/ca.pem}
x-refused:
  - {security.protocol: PLAINTEXT}
services:
  kafka:
    image: ottla:0.1.0
    ports: ["${PORT:-9094}:9094"]
    volumes: ["./secrets:/secrets:ro"]
    environment:
      - KAFKA_CFG_NODE_ID=0
      - KAFKA_CFG_PROCESS_ROLES=controller,broker
      - KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=kafka:9093
      - KAFKA_INITIAL_CONTROLLERS=0@kafka:9093:bcdefghijklmnopqrstuvw
      - KAFKA_CFG_CONTROLLER_LISTENER_NAMES=CONTROLLER
      - KAFKA_CFG_LISTENERS=INTERNAL://:9092,CONTROLLER://:9093,CLIENT://:9094
      - KAFKA_CFG_ADVERTISED_LISTENERS=INTERNAL://kafka:9092,CLIENT://localhost:${PORT:-9094}
      - KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:SSL,INTERNAL:SSL,CLIENT:SSL
      - KAFKA_CFG_INTER_BROKER_LISTENER_NAME=INTERNAL
      - KAFKA_TLS_TYPE=PEM
      - KAFKA_TLS_CLIENT_CLIENT_AUTH=none
      - KAFKA_TLS_TRUSTSTORE_FILE=/secrets/ca.pem
    entrypoint: [/opt/bitnami/scripts/kafka/entrypoint.sh, sh, -ec]
    command:
      - |
        mkdir /opt/bitnami/kafka/config/certs
        cp /secrets/node.pem /opt/bitnami/kafka/config/certs/kafka.keystore.pem
        cp /secrets/node.key /opt/bitnami/kafka/config/certs/kafka.keystore.key
        exec /opt/bitnami/scripts/kafka/run.sh
    healthcheck:
      test: [CMD, nc, -z, kafka, "9094"]
