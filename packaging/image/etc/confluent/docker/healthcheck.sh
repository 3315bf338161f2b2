#!/bin/bash
# The health check of Confluent's image of Connect, which compose files and start scripts call.
exec /usr/bin/ottla container health
