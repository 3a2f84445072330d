/**
 * A peer pod: a native guest with a network of its own, in which cloud-api-adaptor's forwarder runs
 * in front of the agent. This file does the part of the adaptor, which is never started.
 */
import { execFile } from 'node:child_process';
import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { until } from '@witan/suite';
import { startGuest, type Guest, type GuestOptions } from './guest.ts';
import { atMostOnce, NODE_ADDRESS, type Rig } from './rig.ts';
import { dial } from './ttrpc.ts';

const PORT = 15_150;
const START_MS = 180_000;
let lastHost = 100;

/** Where the pod VM image has the forwarder. */
export function forwarderOf({ release }: Rig): string {
  return join(release.directory, 'usr/local/bin/agent-protocol-forwarder');
}

/** Guests see this directory as /images/peer-pod. They need no exemption from conntrack. */
const installForwarder = atMostOnce((rig) => {
  const directory = join(rig.directory, 'layers/peer-pod');
  cpSync(forwarderOf(rig), join(directory, 'forwarder'), { dereference: true });
  writeFileSync(join(directory, 'iptables'), '#!/bin/sh\necho iptables v1.8.9\n', { mode: 0o755 });
});

async function shell(script: string): Promise<string> {
  return (await promisify(execFile)('sh', ['-ec', script])).stdout;
}

/** Connects a new namespace to the node, and redirects the pod's interface to a tunnel to it. */
async function connect(vm: string, address: string, id: number, pod: string): Promise<void> {
  await shell(`ip netns add ${vm}
    ip link add name ${vm} master node up type veth peer name eth0 netns ${vm}
    vm() { nsenter --net=/run/netns/${vm} "$@"; }
    pod() { nsenter --net=${pod} "$@"; }
    vm ip address add ${address}/24 dev eth0
    vm ip link set eth0 up
    vm ip route add default via ${NODE_ADDRESS}
    ip link add name vx${id} type vxlan id ${id} remote ${address} dstport 4789
    ip link set vx${id} netns ${pod}
    pod ip link set vx${id} up
    redirect() {
      pod tc qdisc add dev $1 ingress
      pod tc filter add dev $1 parent ffff: protocol all u32 match u32 0 0 \\
        action mirred egress redirect dev $2
    }
    redirect eth0 vx${id}
    redirect vx${id} eth0`);
}

/** The forwarder's `apf.json`, with the addresses and routes that the CNI plugin gave the pod. */
async function settingsOf(pod: string, id: number): Promise<object> {
  const ip = (command: string): Promise<string> => shell(`nsenter --net=${pod} ip ${command}`);
  const link = await ip('address show eth0');
  const routes = JSON.parse(await ip('-json route')) as readonly Record<string, string>[];
  const prefixOf = (text = ''): string =>
    text === 'default' ? '0.0.0.0/0' : text.replace(/^[^/]+$/, '$&/32');
  const network = {
    podip: /inet (\S+)/.exec(link)?.[1],
    'pod-hw-addr': /ether (\S+)/.exec(link)?.[1],
    interface: 'eth0',
    'worker-node-ip': `${NODE_ADDRESS}/24`,
    'tunnel-type': 'vxlan',
    routes: routes.map(({ dst, gateway: gw, dev, scope }) => ({
      dst: prefixOf(dst),
      gw,
      dev,
      scope,
    })),
    mtu: 1500,
    'vxlan-port': 4789,
    'vxlan-id': id,
  };
  return { 'pod-network': network };
}

/** @returns a guest whose `agent` is the forwarder */
export async function startPeerPod(
  rig: Rig,
  options: GuestOptions & { readonly network: string },
): Promise<Guest> {
  installForwarder(rig);
  const id = (lastHost += 1);
  const host = NODE_ADDRESS.replace(/\d+$/, String(id));
  await connect(`vm${id}`, host, id, options.network);
  const guest = await startGuest(rig, { ...options, network: `/run/netns/vm${id}` });
  if (guest.agent === undefined) return guest;
  guest.agent.close();
  const settings = await settingsOf(options.network, id);
  writeFileSync(join(guest.directory, 'shared/apf.json'), JSON.stringify(settings));
  await guest.shell(`echo nameserver ${NODE_ADDRESS} >/etc/resolv.conf
    ip netns add podns
    nsenter --net=/run/netns/podns ip link set lo up
    cd /run/witan-test
    PATH=/images/peer-pod forwarder -config apf.json -disable-tls -listen ${host}:${PORT} \\
      -kata-agent-socket agent.sock >forwarder.log 2>&1 </dev/null &`);
  const agent = await until(`the forwarder in ${guest.directory}`, START_MS, () =>
    dial({ host, port: PORT }).catch(() => undefined),
  );
  return { ...guest, agent };
}
