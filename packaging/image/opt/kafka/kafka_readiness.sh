#!/bin/bash
# Strimzi's readiness probe.
exec wget -q -Y off -O /dev/null http://127.0.0.1:8080/v1/ready/
