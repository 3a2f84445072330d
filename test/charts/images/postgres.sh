#!/bin/sh
# Does what the entrypoint of the official PostgreSQL image documents, as far as the chart needs it.
set -eu
export POSTGRES_USER=postgres POSTGRES_DB=postgres LANG=en_US.utf8
# The kubelet gives the group access to a claim each time that it mounts it.
[ ! -d "$PGDATA" ] || chmod 00700 "$PGDATA"
if [ ! -s "$PGDATA/PG_VERSION" ]; then
  printf %s "$POSTGRES_PASSWORD" | initdb --pwfile /dev/stdin --no-sync --wal-segsize 1
  pg_ctl start --wait --timeout 300 --options "-c listen_addresses=''"
  for script in /docker-entrypoint-initdb.d/*.sh; do [ ! -e "$script" ] || "$script"; done
  pg_ctl stop --wait --timeout 300
fi
exec "$@"
