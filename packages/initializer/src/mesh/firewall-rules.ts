/**
 * The nftables rules of a meshed pod. They depend only on measured settings.
 *
 * The host controls the pod's interfaces, addresses and routes, and can forge any packet, so:
 *
 * - Interfaces are matched by type. The host could rename one to `lo`.
 * - Packets are filtered after routing. If the host removes one of the pod's addresses, a local
 *   plaintext connection to that address would otherwise continue over the network.
 * - A packet leaves only if its sender is trusted and its flow was opened on the network. The
 *   sender alone is not enough, because the proxy also sends plaintext to applications. The flow
 *   alone is not enough, because an application can reuse the ports of an earlier flow.
 */
import { MESH_GROUP, MESH_PORTS, UDP_RELAY_PORT, type MeshFirewall } from '@witan/manifest';
import { VIRTUAL_IPV4, VIRTUAL_IPV6 } from './addresses.ts';

/** Packet marks: who sent a packet. Packets of applications have the mark 0. */
const WITAN = 1;
const GUEST = 2;
/** TCP packets without an owner: resets, and what a closed socket still has to send. */
const KERNEL = 3;
/** Connection marks: who opened a flow on the network. Local flows have the mark 0. */
const OUTGOING = 1;
const INCOMING = 2;

const SYN = 'tcp flags & (syn | ack | rst | fin) == syn';
const NO_EVIDENCE = `tcp dport ${MESH_PORTS.evidence} fib daddr type local reject with tcp reset`;
const NEIGHBOR_DISCOVERY =
  'icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert, nd-router-solicit, nd-router-advert,' +
  ' mld-listener-query, mld-listener-report, mld2-listener-report }';
/**
 * Matches the sockets of all containers, and not those of the Kata agent and its image pulls.
 *
 * The agent gives each container a cgroup namespace, so the initializer cannot name the agent's
 * cgroup. Levels count from that namespace, and only a socket at least as deep as the initializer
 * has a level 0. The comparison is then true, because no cgroup has the ID of a file. The guest
 * policy keeps all containers at one depth, below the agent.
 */
const IN_CONTAINER = 'socket cgroupv2 level 0 != "cgroup.procs"';
/** Fails, like `IN_CONTAINER`, for a packet whose socket is missing or not yet established. */
const HAS_SOCKET = 'socket mark 0';
const RANGES = [
  { ip: 'ip', virtual: VIRTUAL_IPV4, loopback: '127.0.0.0/8' },
  { ip: 'ip6', virtual: VIRTUAL_IPV6, loopback: '::1' },
] as const;

/**
 * A script for `nft -f`, which applies it in one transaction. Applying it again changes nothing.
 *
 * @param hasGuest whether the guest's own programs can be told from containers, and may pull images
 */
export function firewallRules(settings: MeshFirewall, hasGuest: boolean): string {
  return table([
    ...incomingChains(settings, hasGuest),
    ...senderChains(settings, hasGuest),
    ...outgoingChains(settings),
    chain('forward', 'filter hook forward priority filter; policy drop', []),
  ]);
}

/** The only rule of a pod outside the mesh: just Witan's programs reach the evidence service. */
export function evidencePortRules(): string {
  const rule = `meta skgid != ${MESH_GROUP} ${NO_EVIDENCE}`;
  return table([chain('evidence', 'filter hook output priority filter', [rule])]);
}

function table(chains: readonly string[]): string {
  return `table inet witan\nflush table inet witan\ntable inet witan {\n${chains.join('')}}\n`;
}

function incomingChains(settings: MeshFirewall, hasGuest: boolean): readonly string[] {
  const { inbound, status, metrics } = MESH_PORTS;
  const http = [status, ...(settings.metrics ? [metrics] : [])].join(', ');
  const isReply = `ct mark ${OUTGOING} ct direction reply`;
  const isError = `ct mark { ${OUTGOING}, ${INCOMING} } ct state related`;
  return [
    // Runs before connection tracking, so that forged packets cannot disturb local flows.
    chain('spoofed', 'filter hook prerouting priority raw', [
      'meta iiftype loopback accept',
      ...RANGES.flatMap(({ ip, virtual, loopback }) =>
        ['saddr', 'daddr'].map((end) => `${ip} ${end} { ${virtual}, ${loopback} } drop`),
      ),
    ]),
    chain('intercept_incoming', 'nat hook prerouting priority -100', [
      'meta iiftype loopback accept',
      `${SYN} tcp dport { ${http} } ct mark set ${INCOMING} accept`,
      `${SYN} ct mark set ${INCOMING} redirect to :${inbound}`,
    ]),
    chain('incoming', 'filter hook input priority filter; policy drop', [
      'meta iiftype loopback accept',
      `ct mark ${INCOMING} ct direction original tcp dport { ${inbound}, ${http} } accept`,
      `${isReply} meta l4proto tcp accept`,
      // Check the receiver too, or an application that reuses the port gets the host's DNS answers.
      hasGuest && `${isReply} meta l4proto udp ${IN_CONTAINER} drop`,
      hasGuest && `${isReply} meta l4proto udp ${HAS_SOCKET} accept`,
      `${isError} icmp type destination-unreachable accept`,
      `${isError} icmpv6 type { destination-unreachable, packet-too-big } accept`,
      `${NEIGHBOR_DISCOVERY} accept`,
      'udp sport 53 drop',
      ...settings.udpIn.map((port) => `udp dport ${port} ct direction original accept`),
      ...settings.udpOut.map((port) => `udp sport ${port} ct direction reply accept`),
    ]),
  ];
}

function senderChains({ evidence }: MeshFirewall, hasGuest: boolean): readonly string[] {
  return [
    chain('application', undefined, ['ct mark != 0 drop', !evidence && NO_EVIDENCE, 'accept']),
    // A registry can redirect a pull to any address, so the guest may not connect to the pod.
    chain('guest', undefined, [
      `meta mark set ${GUEST}`,
      'meta oiftype != loopback accept',
      'ct direction reply accept',
      'reject',
    ]),
    chain('sender', 'filter hook output priority mangle', [
      'meta mark set 0',
      `meta skgid ${MESH_GROUP} meta mark set ${WITAN} accept`,
      hasGuest && `meta skgid != ${MESH_GROUP} ${IN_CONTAINER} goto application`,
      hasGuest && `meta skuid 0 ${HAS_SOCKET} goto guest`,
      `meta skgid != ${MESH_GROUP} goto application`,
      `meta l4proto tcp meta mark set ${KERNEL}`,
    ]),
  ];
}

function outgoingChains({ udpIn, udpOut }: MeshFirewall): readonly string[] {
  const { dns, inbound, outbound } = MESH_PORTS;
  const isProxy = `meta mark ${WITAN} meta l4proto tcp`;
  const isOpening = 'ct state new ct status & dnat == 0';
  return [
    chain('intercept_outgoing', 'nat hook output priority -100', [
      `meta mark ${GUEST} accept`,
      // The proxy reaches an application by connecting to the caller's virtual address. This rule
      // and the chain `caller` swap the two ends, so the application sees the caller as its peer.
      ...RANGES.map(
        ({ ip, virtual }) => `${isProxy} ${ip} daddr ${virtual} dnat ${ip} to ${ip} saddr`,
      ),
      ...RANGES.map(({ ip, loopback }) => `${isProxy} ${ip} daddr ${loopback} accept`),
      `${isProxy} fib daddr type local redirect to :${inbound}`,
      `meta mark ${WITAN} accept`,
      `meta l4proto { tcp, udp } th dport 53 redirect to :${dns}`,
      // Datagrams to a name go to a relay, with the two ends swapped in the same way.
      ...udpOut.flatMap((port, index) =>
        RANGES.map(
          ({ ip, virtual }) =>
            `udp dport ${port} ${ip} daddr ${virtual} ` +
            `dnat ${ip} to ${ip} saddr : ${UDP_RELAY_PORT + index}`,
        ),
      ),
      // Virtual addresses come first, because the host could assign one to the pod.
      ...RANGES.map(
        ({ ip, virtual }) => `meta l4proto tcp ${ip} daddr ${virtual} redirect to :${outbound}`,
      ),
      `meta l4proto tcp fib daddr type != local redirect to :${outbound}`,
    ]),
    chain(
      'caller',
      'nat hook postrouting priority 100',
      [isProxy, ...udpOut.map((_, index) => `udp dport ${UDP_RELAY_PORT + index}`)].flatMap(
        (flow) =>
          RANGES.map(
            ({ ip, virtual }) =>
              `${flow} ct original ${ip} daddr ${virtual} snat ${ip} to ct original ${ip} daddr`,
          ),
      ),
    ),
    chain('outgoing', 'filter hook postrouting priority filter; policy drop', [
      'meta oiftype loopback accept',
      ...RANGES.map(({ ip, virtual, loopback }) => `${ip} daddr { ${virtual}, ${loopback} } drop`),
      `${isProxy} ${SYN} ${isOpening} ct mark set ${OUTGOING}`,
      `meta mark ${GUEST} ${isOpening} ct mark set ${OUTGOING}`,
      `meta mark != 0 ct mark ${OUTGOING} ct direction original accept`,
      `meta mark { ${WITAN}, ${KERNEL} } ct mark ${INCOMING} ct direction reply accept`,
      `${NEIGHBOR_DISCOVERY} accept`,
      'ct status dnat drop',
      ...udpIn.map((port) => `udp sport ${port} ct direction reply accept`),
      ...udpOut.map((port) => `udp dport ${port} ct direction original accept`),
    ]),
  ];
}

function chain(name: string, type: string | undefined, rules: readonly (string | false)[]): string {
  const lines = [type !== undefined && `type ${type};`, ...rules].filter((line) => line !== false);
  return `  chain ${name} {\n${lines.map((line) => `    ${line}\n`).join('')}  }\n`;
}
