#!/bin/sh
# Stands in for a configuration reloader. It answers probes on port 8080, and reloads nothing.
trap exit TERM
httpd -f -p 8080 -h /www &
wait
