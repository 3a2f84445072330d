# Installs the programs that the tests call. Sourced by .ci/run, with `tools` set to an empty
# directory. Programs that are already on PATH are left alone.

# command:package. Installed system-wide.
debian=(git:git npm:npm openssl:openssl ip:iproute2 nft:nftables swtpm:swtpm xz:xz-utils
  softhsm2-util:softhsm2 pkcs11-tool:opensc gcc:gcc chromium:chromium jq:jq curl:curl
  systemd-analyze:systemd)
# Unpacked into $tools, because installing these packages would start their servers.
unpacked=(promtool:prometheus docker-registry:docker-registry etcd:etcd-server etcdctl:etcd-client)
# From conda-forge into $tools, because Debian lacks them or needs many dependencies for them.
conda=(vault:vault opa:opa traefik:traefik skopeo:skopeo kubectl:kubernetes-client zsh:zsh
  fish:fish pwsh:powershell cargo-clippy:rust helm:kubernetes-helm=4
  helmfile:helmfile kube-apiserver:kubernetes-server)

has() { command -v "$1" >/dev/null; }

# Prints the packages of the given command:package pairs whose command is missing.
missing() {
  local need
  for need in "$@"; do has "${need%%:*}" || echo "${need#*:}"; done
}

install_debian() {
  local packages package
  mapfile -t packages < <(missing "${debian[@]}")
  compgen -G '/usr/lib/*/faketime' >/dev/null || packages+=(libfaketime)
  if [ "$(id -u)" -eq 0 ]; then
    export DEBIAN_FRONTEND=noninteractive
    apt-get update -qq
    [ ${#packages[@]} -eq 0 ] ||
      apt-get install -qq -y --no-install-recommends "${packages[@]}" >/dev/null
  fi
  # The last package holds the Merkle tree test vectors of Certificate Transparency.
  for package in $(missing "${unpacked[@]}") golang-github-google-certificate-transparency-dev; do
    (cd "$tools" && apt-get download -qq -o APT::Sandbox::User=root "$package" &&
      dpkg -x "$package"_*.deb debian)
  done
  PATH=$PATH:$tools/debian/usr/bin
  export WITAN_CT_SOURCES=$tools/debian/usr/share/gocode/src
}

# One environment for each package, so that their dependencies cannot conflict.
install_conda() {
  local package
  for package in nodejs=22 $(missing "${conda[@]}"); do
    micromamba create -y -q -p "$tools/${package%=*}" -c conda-forge "$package" >/dev/null
    # A cargo without clippy may be on PATH already.
    if [ "$package" = rust ]; then PATH=$tools/rust/bin:$PATH; fi
    PATH=$PATH:$tools/${package%=*}/bin
  done
}

# The comparison with Helm also runs under Helm 3, which it finds by the name helm3.
install_helm3() {
  has helm3 && return
  micromamba create -y -q -p "$tools/helm3" -c conda-forge kubernetes-helm=3 >/dev/null &&
    mv "$tools/helm3/bin/helm" "$tools/helm3/bin/helm3"
  PATH=$PATH:$tools/helm3/bin
}

# Fails, and names them, when any tools are still missing afterwards.
install_tools() {
  local absent
  install_debian
  install_conda
  install_helm3
  mapfile -t absent < <(missing "${debian[@]}" "${unpacked[@]}" "${conda[@]}")
  compgen -G '/usr/lib/*/faketime' >/dev/null || absent+=(libfaketime)
  [ -d "$WITAN_CT_SOURCES" ] || absent+=(golang-github-google-certificate-transparency-dev)
  [ -x "$tools/nodejs/bin/node" ] || absent+=(nodejs=22)
  has helm3 || absent+=(kubernetes-helm=3)
  [ ${#absent[@]} -eq 0 ] && return 0
  echo "could not install: ${absent[*]}; this needs root, apt-get and micromamba" >&2
  return 1
}
