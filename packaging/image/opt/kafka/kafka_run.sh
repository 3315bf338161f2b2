#!/bin/bash
# The command of a pod of Strimzi.
export KAFKA_OPTS="$KAFKA_OPTS $STRIMZI_JAVA_SYSTEM_PROPERTIES"
exec ottla container strimzi
