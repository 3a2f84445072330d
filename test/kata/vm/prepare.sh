#!/usr/bin/env bash
# Usage: prepare.sh CACHE
# Adds what VM mode needs to the cache of ../prepare.sh, once:
#   vm/kernel     Debian's Linux
#   vm/initramfs  what the kernel needs to open a dm-verity root, since its drivers are modules
#   vm/guest      a layer over root/ with the other modules and the guest's tools
#   vm/postgres   the files of an image with PostgreSQL and an empty database cluster
set -euo pipefail
cache=$1
export DEBIAN_FRONTEND=noninteractive
exec 9>"$cache/vm.lock"
flock 9
version=$(sha256sum <"$0")
[ "$(cat "$cache/vm/complete" 2>/dev/null)" != "$version" ] || exit 0

echo "Installing QEMU, a guest kernel and PostgreSQL into $cache/vm" >&2
apt-get -qq install --no-install-recommends cpio cryptsetup-bin e2fsprogs erofs-utils fdisk kmod \
  qemu-system-x86 xz-utils zstd >/dev/null

rm -rf "$cache/vm"
work=$cache/vm/work
mkdir -p "$work"/{lists,archives}/partial
cd "$work"
sed 's|^deb |deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] |' \
  "$cache/root/etc/apt/sources.list" >list
apt=(-qq -o APT::Sandbox::User=root -o Dir::Etc::SourceList="$work/list"
  -o Dir::Etc::SourceParts=/dev/null -o Dir::State::Lists="$work/lists" -o Dir::Cache="$work"
  -o Dir::State::status="$cache/root/var/lib/dpkg/status")
apt-get "${apt[@]}" update

# Unpacks packages, and those of their dependencies that root/ lacks.
layer() {
  apt-get "${apt[@]}" install --download-only --no-install-recommends "${@:2}"
  for package in archives/*.deb; do dpkg-deb -x "$package" "$1" && rm "$package"; done
}
layer ../guest busybox-static cryptsetup-bin dmsetup kmod socat
layer postgres postgresql-17

# An emulated processor is slow at decompressing, so the kernel and its modules are unpacked here.
package=$(apt-cache "${apt[@]}" depends linux-image-cloud-amd64 | sed -n 's/^ *Depends: //p')
release=${package#linux-image-}
apt-get "${apt[@]}" download "$package"
dpkg-deb -x linux-image-*.deb linux
image=linux/boot/vmlinuz-$release
# The offsets are those of the x86 boot protocol.
field() { od -An -tu"$2" -j"$1" -N"$2" "$image"; }
dd if="$image" bs=1M iflag=skip_bytes,count_bytes status=none \
  skip=$((($(field 497 1) + 1) * 512 + $(field 584 4))) count=$(($(field 588 4) - 4)) |
  zstd -dq >../kernel
mv linux/usr/lib/modules ../guest/usr/lib/
modules=../guest/usr/lib/modules/$release/kernel
find "$modules" -mindepth 1 -maxdepth 1 ! -name arch ! -name crypto ! -name drivers ! -name fs \
  ! -name lib ! -name net ! -name security -exec rm -r {} +
# Without these, the guest cannot create a vsock socket either.
rm -r "$modules/net/vmw_vsock"
find "$modules" -name '*.ko.xz' -exec xz -d {} +
depmod -b ../guest/usr "$release" 2>/dev/null

# Runs a script in root/ with a layer, and moves what it writes to /mnt into a directory of vm/.
# There, `programs` copies programs with their libraries.
extract() {
  local programs='programs() { cp -L --parents "$@" $(ldd "$@" | grep -o "/.* " | sort -u) /mnt; }'
  mkdir -p merged out
  unshare --mount --net sh -ec 'mount -t overlay overlay -o "lowerdir=$0" merged
    mount --bind out merged/mnt; mount --rbind /dev merged/dev; exec chroot merged sh -ec "$1"' \
    "$2:$cache/root" "$programs; $(cat)"
  mv out "../$1"
}

export release
extract initramfs ../guest <<'END'
programs /usr/sbin/dmsetup
modprobe -S "$release" --show-depends -a virtio_blk dm-verity | awk '{ print $2 }' | sort -u |
  xargs cp --parents -t /mnt /usr/bin/busybox /lib/modules/*/modules.dep
END

# initdb would take minutes in a guest. 999 is the user of the official image.
mkdir -p postgres/etc
echo 'postgres:x:999:999::/var/lib/postgresql:/bin/sh' >postgres/etc/passwd
extract postgres postgres <<'END'
cd /usr/lib/postgresql/17/bin
programs "$PWD/postgres" "$PWD/psql" "$PWD/pg_isready" "$PWD/pg_ctl" \
  /bin/sh /bin/cp /bin/chmod /bin/sleep
cp -rL --parents /etc/passwd /usr/share/postgresql/17/timezonesets /usr/share/zoneinfo/UTC /mnt
install -d -o 999 -g 999 /mnt/empty /mnt/var/run/postgresql
setpriv --reuid 999 --regid 999 --clear-groups ./initdb --username orders --auth trust --locale C \
  --wal-segsize 1 --no-sync --set listen_addresses='*' --set timezone=UTC --set log_timezone=UTC \
  /mnt/empty >/dev/null
END

cd "$cache"
rm -r "$work"
echo "$version" >vm/complete
