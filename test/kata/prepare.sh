#!/usr/bin/env bash
# Usage: prepare.sh CACHE
# Installs the packages that the Kata tests need, once. Programs from conda-forge and from Debian
# unstable are unpacked into CACHE, so no service starts. Kata itself is not installed.
set -euo pipefail
cache=$1
export DEBIAN_FRONTEND=noninteractive
mkdir -p "$cache"
exec 9>"$cache/lock"
flock 9
version=$(sha256sum <"$0")
[ "$(cat "$cache/complete" 2>/dev/null)" != "$version" ] || exit 0

echo "Installing Kubernetes, containerd and a guest root file system into $cache" >&2
apt-get -qq update
apt-get -qq install --no-install-recommends debootstrap gcc iproute2 iptables libc6-dev \
  libseccomp2 openssl socat >/dev/null

# Separate environments, so that their dependencies cannot conflict.
mkdir -p "$cache/bin"
kubernetes='kubernetes-server=1.34 kubernetes-node=1.34 kubernetes-client=1.34'
for packages in "$kubernetes" coredns etcd; do
  prefix=$cache/conda/${packages%%[-= ]*}
  # shellcheck disable=SC2086
  [ -d "$prefix" ] || micromamba create -y -q -p "$prefix" -c conda-forge $packages >/dev/null
  find "$prefix/bin" \( -name 'kube*' -o -name coredns -o -name etcd \) \
    -exec ln -sf -t "$cache/bin" {} +
done

# Debian's stable releases have containerd 1.
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sort -u | head -n 1)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$work/lists/partial"
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror sid main" >"$work/list"
apt=(-qq -o APT::Sandbox::User=root -o Dir::Etc::SourceList="$work/list"
  -o Dir::Etc::SourceParts=/dev/null -o Dir::State::Lists="$work/lists" -o Dir::Cache="$work")
apt-get "${apt[@]}" update
(cd "$work" && apt-get "${apt[@]}" download containerd)
(cd "$work" && apt-get -qq -o APT::Sandbox::User=root download containernetworking-plugins runc)
for package in "$work"/*.deb; do dpkg-deb -x "$package" "$cache/debian"; done
ln -sf -t "$cache/bin" "$cache"/debian/usr/*bin/*

if [ ! -d "$cache/root" ]; then
  rm -rf "$cache/root.partial"
  unshare --mount debootstrap --variant=minbase \
    --include=systemd,dbus,libseccomp2,libstdc++6,libatomic1,iproute2 \
    trixie "$cache/root.partial" "$mirror" >"$cache/debootstrap.log"
  mv "$cache/root.partial" "$cache/root"
fi
echo "$version" >"$cache/complete"
