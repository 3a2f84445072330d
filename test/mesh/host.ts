/** The untrusted host of the mesh tests: a bridge, a DNS server and a packet capture. */
import { once } from 'node:events';
import { rmSync, statSync } from 'node:fs';
import { familyOf } from '../../packages/initializer/src/mesh/addresses.ts';
import {
  DNS_TYPE,
  type Answerer,
  type DnsRecord,
} from '../../packages/initializer/src/mesh/dns-message.ts';
import {
  createTcpResolver,
  createUdpResolver,
} from '../../packages/initializer/src/mesh/dns-server.ts';
import { Program, shell, until } from './machine.ts';

export const HOST_IPV4 = '10.200.0.1';
export const HOST_IPV6 = 'fd00:200::1';
/** Part of every payload. It must never appear on the bridge. */
export const MARKER = 'plaintext-marker-7f3a';

export class Host {
  /** The addresses of each fully qualified name. */
  readonly records = new Map<string, readonly string[]>();
  /** Records of other types. */
  readonly otherRecords = new Map<string, readonly DnsRecord[]>();
  /** Every name that was looked up. */
  readonly questions = new Set<string>();

  static async start(): Promise<Host> {
    shell(`mount -t tmpfs tmpfs /run; mkdir /run/netns
      ip link set lo up
      ip link add br0 address 02:00:00:00:00:01 type bridge mcast_snooping 0
      ip address add ${HOST_IPV4}/24 dev br0
      ip address add ${HOST_IPV6}/64 dev br0 nodad
      ip link add uplink master br0 up type veth peer name uplink-peer
      ip link set uplink-peer up
      ip link set br0 up
      printf 'nameserver ${HOST_IPV4}\\n' > /run/resolv.4
      printf 'nameserver ${HOST_IPV6}\\n' > /run/resolv.6`);
    const host = new Host();
    const answer: Answerer = ({ name, type }) => {
      host.questions.add(name);
      const addresses = host.records
        .get(name)
        ?.map((address): DnsRecord => ({ type: familyOf(address) === 4 ? 'A' : 'AAAA', address }));
      const records = addresses ?? host.otherRecords.get(name);
      return records?.filter((record) => DNS_TYPE[record.type] === type);
    };
    for (const address of [HOST_IPV4, HOST_IPV6]) {
      await once(createTcpResolver(answer).listen(53, address), 'listening');
      await once(createUdpResolver(answer, familyOf(address)).bind(53, address), 'listening');
    }
    return host;
  }

  /** Sends new connections to each cluster IP to an `ADDRESS:PORT`, as kube-proxy does. */
  forward(targets: Readonly<Record<string, string>>): void {
    const rules = Object.entries(targets).map(
      ([clusterIp, target]) => `ip daddr ${clusterIp} meta l4proto { tcp, udp } dnat to ${target};`,
    );
    shell(`echo ${Number(rules.length > 0)} > /proc/sys/net/ipv4/ip_forward
      nft 'table ip services; flush table ip services; table ip services {
        chain before { type nat hook prerouting priority -100; ${rules.join(' ')} }
        chain after { type nat hook postrouting priority 100; ct status dnat masquerade; }
      }'`);
  }

  /** Forgets the records, lookups and cluster IPs of a scenario. */
  clear(): void {
    for (const one of [this.records, this.otherRecords, this.questions]) one.clear();
    this.forward({});
  }
}

/** What a capture contains. */
export interface Captured {
  readonly packets: number;
  readonly dropped: number;
  readonly hasMarker: boolean;
}

/** Captures the bridge until the returned function is called. */
export async function startCapture(file: string): Promise<() => Promise<Captured>> {
  const options = ['-i', 'br0', '-Z', 'root', '-U', '-B', '262144', '-w', file];
  const tcpdump = new Program(['tcpdump', ...options]);
  await until(
    () => `tcpdump: ${tcpdump.output}`,
    () => tcpdump.output.includes('listening on'),
  );
  return async () => {
    // tcpdump buffers packets. Once this last one is in the file, all earlier ones are too.
    const last = `end-of-capture-${Math.random()}`;
    const contains = async (text: string): Promise<boolean> =>
      (await new Program(['grep', '-qaF', text, file]).finish()).code === 0;
    await until('the end of the capture', async () => {
      shell(`echo ${last} | socat -u - UDP-DATAGRAM:10.200.0.255:9,broadcast`);
      return statSync(file).size > 0 && (await contains(last));
    });
    tcpdump.signal('SIGINT');
    const { output } = await tcpdump.finish();
    const count = (what: string): number =>
      Number(new RegExp(`(\\d+) packets? ${what}`).exec(output)?.[1]);
    const hasMarker = await contains(MARKER);
    rmSync(file);
    return { packets: count('captured'), dropped: count('dropped by kernel'), hasMarker };
  };
}
