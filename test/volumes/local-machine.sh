#!/usr/bin/env bash
# The default wrapper of `npm run test:volumes`: runs a command under this machine's own kernel, in
# new mount and PID namespaces, with disk images as loop devices. Needs root and device mapper.
#
#   local-machine.sh [--disk FILE]... [--port N]... COMMAND...
#
# SIGTERM simulates a power cut: all I/O to the disks fails first, so cached writes are lost.
set -euo pipefail
export DM_DISABLE_UDEV=1
loops=() names=() disks=() child=''

power_off() {
  set +e
  for name in "${names[@]}"; do dmsetup wipe_table --force --noflush --nolockfs "$name"; done
  [ -z "$child" ] || { kill -KILL "$child" && wait "$child"; } 2>/dev/null
  for name in "${names[@]}"; do
    # The sidecar names its tables after the disk. They are busy until the namespace is gone.
    tables=witan-$(dmsetup info --columns --noheadings --separator - -o major,minor "$name")
    for one in "$tables" "$tables-tags" "$name"; do
      while dmsetup info "$one" &>/dev/null && ! dmsetup remove "$one" 2>/dev/null; do
        sleep 0.2
      done
    done
  done
  for loop in "${loops[@]}"; do losetup --detach "$loop"; done
}
trap power_off EXIT
trap 'exit 137' TERM INT

while [[ $1 = --* ]]; do
  if [ "$1" = --disk ]; then
    loop=$(losetup --find --show "$2")
    loops+=("$loop")
    name=witan-test-$$-${#names[@]}
    dmsetup create "$name" --table "0 $(blockdev --getsz "$loop") linear $loop 0"
    names+=("$name")
    disks+=("/dev/mapper/$name")
  fi
  shift 2
done

WITAN_TEST_DISKS="${disks[*]}" unshare --mount --pid --kill-child --mount-proc "$@" &
child=$!
wait "$child"
