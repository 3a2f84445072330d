#!/usr/bin/env bash
# Usage: isolate.sh DIRECTORY COMMAND...
# Runs a command in new namespaces and cgroups, with no route to any other network. When it exits,
# the kernel ends everything that it started.
set -euo pipefail
directory=$1
mapfile -t hierarchies < <(findmnt -rn -t cgroup,cgroup2 -o TARGET,FSTYPE,FS-OPTIONS)

if [ $$ != 1 ]; then
  cgroups=()
  for hierarchy in "${hierarchies[@]}"; do
    parent=${hierarchy%% *}
    cgroups+=("$parent/${directory##*/}")
    mkdir "${cgroups[-1]}"
    if [[ $hierarchy = *' cgroup '*cpuset* ]]; then
      for name in cpus mems; do cat "$parent/cpuset.$name" >"${cgroups[-1]}/cpuset.$name"; done
    fi
  done
  trap 'find "${cgroups[@]}" -depth -type d -exec rmdir {} +' EXIT
  (
    for cgroup in "${cgroups[@]}"; do echo $BASHPID >"$cgroup/cgroup.procs"; done
    exec unshare --mount --net --uts --ipc --cgroup --pid --fork --kill-child --mount-proc "$0" "$@"
  ) &
  trap 'kill -KILL $(cat /proc/$!/task/$!/children); wait' INT TERM
  wait $!
  exit
fi

# Mounted again, each hierarchy has this run's cgroup as its root.
for hierarchy in "${hierarchies[@]}"; do
  read -r target type options <<<"$hierarchy"
  umount "$target"
  mount -t "$type" -o "$options" "$type" "$target"
done
if [ -e /sys/fs/cgroup/cgroup.controllers ]; then
  # With cgroup v2 alone, the kubelet can use controllers only below a cgroup without processes.
  mkdir /sys/fs/cgroup/node
  echo 1 >/sys/fs/cgroup/node/cgroup.procs
fi
mount -t tmpfs tmpfs /run
for name in lib log; do
  mkdir -p "$directory/var/$name"
  mount --bind "$directory/var/$name" "/var/$name"
done
mount --make-rshared /
hostname node
ip link set lo up
# Not with exec: this shell is process 1, and reaps orphans.
"${@:2}"
