#!/usr/bin/env bash
# Usage: boot.sh DIRECTORY ROOT_LAYERS IMAGES NODE NETWORK_NAMESPACE [INIT_ARGUMENT...]
# Runs systemd and Kata's agent in new namespaces, and exits when they end. DIRECTORY has the files
# that ../guest.ts writes. With an empty NETWORK_NAMESPACE, the guest gets a new one.
set -euo pipefail
directory=$1 layers=$2 images=$3 node=$4 network=$5

if [ $$ != 1 ]; then
  cgroup=$(findmnt -n -t cgroup2 -o TARGET | head -n 1)/guests/${directory##*/}
  mkdir -p "$cgroup"
  echo $$ >"$cgroup/cgroup.procs"
  if [ -f "$directory/initdata.img" ]; then
    LOOP=$(losetup --read-only --find --show "$directory/initdata.img")
    export LOOP
    # The kernel frees a detached device when its last user, this process, ends.
    exec 7<"$LOOP"
    losetup --detach "$LOOP"
  fi
  enter=(unshare --net)
  [ -z "$network" ] || enter=(nsenter --net="$network")
  exec "${enter[@]}" unshare --mount --pid --ipc --uts --cgroup --fork --kill-child "$0" "$@"
fi

exec 7<&-
mount -t tmpfs tmpfs "$directory/memory"
cd "$directory/memory"
mkdir upper work root
mount -t overlay -o "lowerdir=$layers,upperdir=upper,workdir=work" overlay root
cd root
mkdir -p images old
touch usr/local/bin/node
mount --bind -o ro "$images" images
mount --bind -o ro "$node" usr/local/bin/node

# The guest shares this machine's kernel, and must not reconfigure it.
mount -t proc proc proc
[ ! -s "$directory/domainname" ] || cat "$directory/domainname" >proc/sys/kernel/domainname
mount --bind -o ro "$directory/cmdline" proc/cmdline
mount --bind -o ro proc/sys proc/sys
[ ! -e proc/sysrq-trigger ] || mount --bind /dev/null proc/sysrq-trigger
mount -t sysfs -o ro sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
mount -t tmpfs tmpfs sys/kernel
mount -t tmpfs tmpfs sys/devices/platform
mkdir sys/kernel/{config,mm}
# For ../disks.ts.
mount -t tmpfs tmpfs sys/class
mkdir sys/class/scsi_host

mount -t tmpfs -o mode=755 tmpfs dev
cp -a /dev/{null,zero,full,random,urandom,tty} dev
[ -z "${LOOP-}" ] || cp -a "$LOOP" dev/vdb
mkdir dev/pts dev/shm
mount -t devpts -o newinstance,ptmxmode=0666 devpts dev/pts
ln -s pts/ptmx dev/ptmx
touch dev/console
mount --bind "$directory/console" dev/console

read -r run_size shm_size <"$directory/sizes"
mount -t tmpfs -o "nosuid,nodev,size=$shm_size" tmpfs dev/shm
mount -t tmpfs -o "mode=755,size=$run_size" tmpfs run
mkdir run/witan-test
mount --bind "$directory/shared" run/witan-test
while read -r path; do mkdir -p ".$path"; done <"$directory/directories"
while read -r path; do rm ".$path"; done <"$directory/removed"
ip link set lo up

pivot_root . old
cd /
hash -r
umount --lazy /old
mount --make-rshared /
mapfile -t environment </run/witan-test/environment
exec /usr/bin/env -i container=witan-test "${environment[@]}" \
  /usr/bin/setpriv --bounding-set -sys_time,-sys_module,-sys_rawio \
  /usr/local/bin/confine /usr/lib/systemd/systemd "${@:6}"
