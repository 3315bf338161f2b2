#!/bin/bash
exec /usr/bin/ottla container run
