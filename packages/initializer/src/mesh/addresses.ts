/**
 * Virtual addresses. Names resolve to them inside the pod, and servers see them as the source of
 * connections. They never appear on the network. Each has a number, which is the offset in both
 * the IPv4 and the IPv6 range.
 */
import { BlockList, isIPv4, SocketAddress } from 'node:net';
import { networkInterfaces } from 'node:os';

/** An IP version. */
export type Family = 4 | 6;

/** Reserved for benchmarks (RFC 2544), so no real service has such an address. */
export const VIRTUAL_IPV4: string = '198.18.0.0/15';
export const VIRTUAL_IPV6: string = 'fd77:6974:616e::/111';
const IPV6_PREFIX = 'fd77:6974:616e::';

/** The manifest assigns the numbers below 0x10000. */
export const OUTSIDE_CALLER: number = 0x1_0001;
export const KUBELET_CALLER: number = 0x1_0002;
/** The cluster's DNS Service. The firewall redirects port 53 of every address to the sidecar. */
export const DNS_SERVICE: number = 0x1_0003;
/** The numbers for names outside the mesh. */
export const EGRESS_FIRST: number = 0x1_0100;
export const EGRESS_COUNT: number = 0xfe00;

export function virtualAddress(number: number, family: Family): string {
  const [high, low] = [number >> 16, number & 0xffff];
  if (family === 4) return `198.${18 + high}.${low >> 8}.${low & 0xff}`;
  return `${IPV6_PREFIX}${high === 0 ? '' : '1:'}${low.toString(16)}`;
}

/**
 * @param address in canonical form
 * @returns undefined for an address that is not virtual
 */
export function virtualNumber(address: string): number | undefined {
  const four = /^198\.1([89])\.(\d+)\.(\d+)$/.exec(address);
  if (four !== null)
    return ((Number(four[1]) - 8) << 16) | (Number(four[2]) << 8) | Number(four[3]);
  const six = /^fd77:6974:616e::(1:)?([0-9a-f]{0,4})$/.exec(address);
  if (six === null) return undefined;
  return (six[1] === undefined ? 0 : 0x1_0000) | Number.parseInt(`0${six[2]}`, 16);
}

export function familyOf(address: string): Family {
  return isIPv4(address) ? 4 : 6;
}

/** The 4 or 16 bytes of a valid address. */
export function addressBytes(address: string): Buffer {
  if (isIPv4(address)) return Buffer.from(address.split('.').map(Number));
  // The URL parser also converts an embedded IPv4 address to hexadecimal groups.
  const halves = new URL(`http://[${address.replace(/%.*/, '')}]`).hostname
    .slice(1, -1)
    .split('::');
  const [head = '', tail = ''] = halves.map((half) =>
    half
      .split(':')
      .map((group) => group.padStart(4, '0'))
      .join(''),
  );
  return Buffer.from(head + tail.padStart(32 - head.length, '0'), 'hex');
}

/** The canonical form of an address of 4 or 16 bytes. */
export function addressText(bytes: Buffer): string {
  if (bytes.length === 4) return bytes.join('.');
  const address = bytes.toString('hex').replace(/.{4}(?!$)/g, '$&:');
  return new SocketAddress({ address, family: 'ipv6' }).address;
}

const INTERNAL = new BlockList();
for (const range of [
  '0.0.0.0/8',
  '127.0.0.0/8',
  '::/96',
  'fe80::/10',
  VIRTUAL_IPV4,
  VIRTUAL_IPV6,
]) {
  const [address = '', bits] = range.split('/');
  INTERNAL.addSubnet(address, Number(bits), `ipv${familyOf(address)}`);
}

/**
 * Whether an address can belong to a pod or an outside server. Addresses that come from the host
 * must pass this check: a loopback address would expose ports that are private to the pod, and a
 * virtual address would impersonate a Service or a caller.
 */
export function isRoutable(address: string): boolean {
  return !INTERNAL.check(address, `ipv${familyOf(address)}`);
}

const OWN_ADDRESSES_TTL_MS = 5000;
let own: { readonly addresses: readonly string[]; readonly untilMs: number } | undefined;

/** The pod's first address of each family, IPv4 first. */
export function ownAddresses(): readonly string[] {
  if (own === undefined || performance.now() > own.untilMs) {
    const all = Object.values(networkInterfaces())
      .flatMap((list = []) => list.filter(({ internal }) => !internal))
      .map(({ address }) => address)
      .filter(isRoutable);
    const addresses = [4, 6].flatMap((family) => all.find((one) => familyOf(one) === family) ?? []);
    own = { addresses, untilMs: performance.now() + OWN_ADDRESSES_TTL_MS };
  }
  return own.addresses;
}
