#!/bin/sh
# Usage: memory-events.sh CONTAINER_ID
# The guest's cgroups have no controllers, but the agent starts a container only if it can watch
# memory.events. This shows the agent the container's cgroup with that file added.
set -e
cgroup=$(find /sys/fs/cgroup -type d -name "*$1*" -prune)
[ -n "$cgroup" ] && [ ! -e "$cgroup/memory.events" ] || exit 0
real=/run/cgroups/real/$1 view=/run/cgroups/view/$1
mkdir -p "$real" "$view"
mount --bind --make-private "$cgroup" "$real"
ln -s "$real"/* "$view"
: >"$view/memory.events"
mount --bind "$view" "$cgroup"
