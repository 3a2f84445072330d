#!/usr/bin/env bash
# Usage: node.sh DIRECTORY ADDRESS
# Starts a Kubernetes cluster of one node in the background, in the namespaces of isolate.sh.
# DIRECTORY has containerd.toml and kubeconfig, and gets the logs.
set -euo pipefail
[ "$(hostname)" = node ] && grep -q isolate.sh /proc/1/cmdline || exit 2
directory=$1 address=$2
cd "$directory"
export HOME=$directory KUBECONFIG=$directory/kubeconfig
start() { "$@" >"$directory/$1.log" 2>&1 </dev/null & }

# Without a fixed address, the bridge would change it as peer pods join.
ip link add node address 02:00:00:00:00:01 type bridge
ip address add "$address/24" dev node
ip link set node up
ip route add 10.96.0.0/16 dev node
echo 1 >/proc/sys/net/ipv4/ip_forward

# The kubelet would change these settings of the whole machine.
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
  kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
  file=$(mktemp -p /run)
  echo "${setting#*=}" >"$file"
  mount --bind "$file" "/proc/sys/${setting%=*}"
done
# Witan's pods mount configfs, which this kernel may lack.
mount -t tmpfs tmpfs /sys/kernel
mkdir /sys/kernel/config
# Pods for real hardware request whole processors, so the kubelet counts each one 16 times.
mount -t tmpfs tmpfs /sys/devices/system/node
for number in {0..15}; do
  numa=/sys/devices/system/node/node$number
  mkdir "$numa"
  ln -s /sys/devices/system/cpu/cpu[0-9]* "$numa"
  printf "Node $number %s: 1048576 kB\n" MemTotal MemFree >"$numa/meminfo"
done

openssl req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=kubernetes \
  -addext "subjectAltName=IP:$address,IP:10.96.0.1,DNS:kubernetes.default.svc" \
  -keyout server.key -out server.crt 2>/dev/null
echo 'admin,admin,admin,system:masters' >tokens
echo "nameserver $address" >resolv.conf
mkdir -p cni hosts/_default
echo "server = \"http://$address:5000\"" >hosts/_default/hosts.toml
cat >cni/pods.conflist <<END
{ "cniVersion": "0.4.0", "name": "pods", "plugins": [{ "type": "ptp", "ipam": {
  "type": "host-local", "subnet": "10.244.0.0/24", "routes": [{ "dst": "0.0.0.0/0" }] } }] }
END
cat >Corefile <<END
cluster.local {
  bind $address
  kubernetes {
    kubeconfig $KUBECONFIG node
    ttl 1
  }
}
. {
  bind $address
  template IN A registry.test {
    answer "registry.test. 1 IN A $address"
  }
  template ANY ANY registry.test
  template ANY ANY {
    rcode NXDOMAIN
  }
}
END
cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: { anonymous: { enabled: true }, webhook: { enabled: false } }
authorization: { mode: AlwaysAllow }
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
clusterDomain: cluster.local
clusterDNS: [$address]
resolvConf: $directory/resolv.conf
failSwapOn: false
runtimeRequestTimeout: 20m
volumePluginDir: $directory/plugins
imageGCHighThresholdPercent: 100
featureGates: { KubeletCrashLoopBackOffMax: true }
crashLoopBackOff: { maxContainerRestartPeriod: 20s }
evictionHard: { memory.available: 100Mi }
END

# Kata's shim fails without a syslog socket.
start socat -u UNIX-RECV:/run/syslog -
start etcd --data-dir /run/etcd --log-level error
start containerd --config containerd.toml
start kube-apiserver --etcd-servers http://127.0.0.1:2379 \
  --feature-gates WatchList=false,SizeBasedListCostEstimate=false,MutatingAdmissionPolicy=true \
  --runtime-config admissionregistration.k8s.io/v1beta1=true \
  --advertise-address "$address" --tls-cert-file server.crt --tls-private-key-file server.key \
  --token-auth-file tokens --allow-privileged --service-cluster-ip-range 10.96.0.0/16 \
  --service-account-issuer https://kubernetes.default.svc --service-account-key-file server.key \
  --service-account-signing-key-file server.key --kubelet-preferred-address-types InternalIP
for _ in {1..300}; do kubectl get --raw /readyz >/dev/null 2>&1 && break || sleep 1; done
options=(--kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0)
start kube-scheduler "${options[@]}"
start kube-controller-manager "${options[@]}" --flex-volume-plugin-dir plugins \
  --root-ca-file server.crt --service-account-private-key-file server.key \
  --node-monitor-grace-period 10m
start kube-proxy --kubeconfig "$KUBECONFIG" --cluster-cidr 10.244.0.0/24 \
  --conntrack-max-per-core 0 \
  --conntrack-tcp-timeout-established 0 --conntrack-tcp-timeout-close-wait 0
start coredns -conf Corefile
start kubelet --config kubelet.yaml --kubeconfig "$KUBECONFIG" --node-ip "$address"
