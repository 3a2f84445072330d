#!/bin/sh
# Stands in for an entrypoint that has nothing to prepare.
exec "$@"
