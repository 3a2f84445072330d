#!/usr/bin/env bash
# Usage: prepare.sh CACHE
# Packs programs of Debian 13 and conda-forge into image layers, once. It needs the cache of
# test/kata/prepare.sh, and adds charts/NAME.tar.gz, charts/NAME.diff-id and the directory
# charts/NAME.
set -euo pipefail
cache=$1
exec 9>"$cache/charts.lock"
flock 9
version=$(sha256sum <"$0")
[ "$(cat "$cache/charts/complete" 2>/dev/null)" != "$version" ] || exit 0

echo "Packing the programs of the charts into $cache/charts" >&2
rm -rf "$cache/charts"
work=$cache/charts/work
mkdir -p "$work"/{lists,archives}/partial "$work/merged"
cd "$work"
sed 's|^deb |deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] |' \
  "$cache/root/etc/apt/sources.list" >list
apt=(-qq -o APT::Sandbox::User=root -o Dir::Etc::SourceList="$work/list"
  -o Dir::Etc::SourceParts=/dev/null -o Dir::State::Lists="$work/lists" -o Dir::Cache="$work"
  -o Dir::State::status="$cache/root/var/lib/dpkg/status")
apt-get "${apt[@]}" update
apt-get "${apt[@]}" install --download-only --no-install-recommends \
  busybox-static curl postgresql-17 valkey-server >/dev/null
# The dependencies of these are only web assets and service files.
(cd archives && apt-get "${apt[@]}" download etcd-client etcd-server miniflux nats-server \
  prometheus prometheus-postgres-exporter prometheus-redis-exporter)
rm -f archives/{libllvm,libz3,perl,libperl}*.deb
for package in archives/*.deb; do dpkg-deb -x "$package" packages; done
for name in traefik vault; do
  micromamba create -y -q -p "$work/$name" -c conda-forge "$name" >/dev/null
  mv "$name/bin/$name" packages/usr/bin
done

# Runs a script among the packages, and packs what it writes to /mnt. There, `programs` copies
# programs to /usr/local/bin, with their libraries.
layer() {
  local functions='libraries() { ldd "$@" 2>/dev/null | grep -o "/.* " | sort -u |
      xargs -r cp -L --parents -t /mnt; }
    programs() { mkdir -p /mnt/usr/local/bin; cp -L "$@" /mnt/usr/local/bin; libraries "$@"; }'
  mkdir "../$1"
  unshare --mount --net sh -ec 'mount -t overlay overlay -o "lowerdir=packages:$0" merged
    mount --bind "$1" merged/mnt; mount --rbind /dev merged/dev; exec chroot merged sh -ec "$2"' \
    "$cache/root" "../$1" "$functions; $2"
  tar -c --numeric-owner -C "../$1" -f layer.tar .
  sha256sum <layer.tar | cut -d' ' -f1 >"../$1.diff-id"
  gzip -1 <layer.tar >"../$1.tar.gz"
}

layer base 'programs /bin/bash
  cd /mnt
  mkdir -p bin etc run usr/bin var
  install -d -m 1777 tmp
  ln -s /run var/run
  cp /usr/bin/busybox bin
  ln -s ../usr/local/bin/bash bin
  for name in $(busybox --list); do [ -e "bin/$name" ] || ln -s busybox "bin/$name"; done
  ln -s /bin/busybox usr/bin/env
  printf "%s\n" root:x:0:0::/:/bin/sh postgres:x:999:999::/:/bin/sh >etc/passwd
  printf "%s\n" root:x:0: postgres:x:999: >etc/group'
layer curl 'programs /usr/bin/curl'
layer etcd 'programs /usr/bin/etcd /usr/bin/etcdctl'
layer miniflux 'programs /usr/bin/miniflux'
layer nats 'programs /usr/sbin/nats-server'
layer postgres-exporter 'programs /usr/bin/prometheus-postgres-exporter'
layer prometheus 'programs /usr/bin/prometheus'
layer redis-exporter 'programs /usr/bin/prometheus-redis-exporter'
layer traefik 'programs /usr/bin/traefik'
layer valkey 'programs /usr/bin/valkey-server /usr/bin/valkey-cli'
layer vault 'programs /usr/bin/vault'
# The official image has the locale en_US.utf8.
layer postgres 'cd /usr/lib/postgresql/17
  files=$(for name in bin/postgres bin/initdb bin/psql bin/pg_isready bin/pg_ctl \
    lib/plpgsql.so lib/hstore.so lib/dict_snowball.so; do echo "$PWD/$name"; done)
  cp -rL --parents $files /usr/share/postgresql/17 /usr/share/zoneinfo/UTC /mnt 2>/dev/null || true
  libraries $files
  mkdir -p /mnt/usr/local/bin /mnt/usr/lib/locale
  for program in /mnt$PWD/bin/*; do ln -s "${program#/mnt}" /mnt/usr/local/bin; done
  cp -r /usr/lib/locale/C.utf8 /mnt/usr/lib/locale/en_US.utf8'

cd "$cache"
rm -r "$work"
echo "$version" >charts/complete
