#!/bin/bash
# The entry point of Debezium's images, which start scripts call.
[ "${1-start}" != start ] || exec /etc/kafka/docker/run
exec "$@"
