#!/usr/bin/env bash
# Usage: shim.sh KVM_PARAMETER COMMAND...
# Runs a shim in a mount namespace where the machine seems to have a TEE, KVM and vhost-vsock.
# Its real KVM and vsock devices are not there.
set -euo pipefail
if [ -z "${WITAN_TEST_UNSHARED-}" ]; then
  WITAN_TEST_UNSHARED=1 exec unshare --mount --propagation slave "$0" "$@"
fi
mount -t tmpfs tmpfs /sys/module
mkdir -p "/sys/module/${1%/*}"
echo Y >"/sys/module/$1"
mount -t tmpfs tmpfs /mnt
cp -a /dev/{fd,full,loop[0-9]*,net,null,random,urandom,zero} /mnt
for name in kvm vhost-net vhost-vsock; do cp -a /dev/null /mnt/$name; done
mkdir /mnt/shm
mount --move /mnt /dev
exec "${@:2}"
