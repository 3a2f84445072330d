/**
 * Chooses the connection to close when a listener is full, so that one caller cannot keep others
 * out (I10). A caller is an IPv4 address or an IPv6 prefix: one IPv6 host can have a whole /64.
 */
import { isIPv6 } from 'node:net';

/** Prefix lengths by which IPv6 callers are grouped, in bits, from widest to narrowest. */
const IPV6_PREFIXES = [32, 48, 56, 64, 128];

/** The networks that contain an address, from widest to narrowest; the last is the address. */
export type Caller = readonly string[];

/** @param address a socket's `remoteAddress` */
export function callerOf(address: string | undefined = ''): Caller {
  const plain = address.replace(/^::ffff:(?=\d+\.)|%.*$/gi, '');
  if (!isIPv6(plain)) return [plain];
  // The URL parser writes an embedded IPv4 address as two groups.
  const [head = [], tail = []] = new URL(`http://[${plain}]`).hostname
    .slice(1, -1)
    .split('::')
    .map((half) => (half === '' ? [] : half.split(':')));
  const zeros = Array.from({ length: 8 - head.length - tail.length }, () => '0');
  const hex = [...head, ...zeros, ...tail].map((group) => group.padStart(4, '0')).join('');
  return IPV6_PREFIXES.map((bits) => `${hex.slice(0, bits / 4)}/${bits}`);
}

/** A single grouping key for a caller: its IPv4 address or its IPv6 /64. */
export function networkOf(address: string | undefined): string {
  const caller = callerOf(address);
  return caller[IPV6_PREFIXES.indexOf(64)] ?? caller[0] ?? '';
}

/**
 * Finds the network that holds the most, then the address in it that holds the most, and returns
 * that address's heaviest connection. Ties go to the earlier connection.
 *
 * @param held connections, the most expendable first
 * @param weightOf what a connection holds; by default, connections are counted
 */
export function chooseEvicted<Held extends { readonly caller: Caller }>(
  held: readonly Held[],
  weightOf: (one: Held) => number = () => 1,
): Held | undefined {
  let candidates = held;
  for (let level = 0; level < IPV6_PREFIXES.length; level += 1) {
    const groups = new Map<string | undefined, { members: Held[]; weight: number }>();
    for (const one of candidates) {
      const group = groups.get(one.caller[level]) ?? { members: [], weight: 0 };
      group.members.push(one);
      group.weight += weightOf(one);
      groups.set(one.caller[level], group);
    }
    candidates = heaviest(groups.values(), ({ weight }) => weight)?.members ?? [];
  }
  return heaviest(candidates, weightOf);
}

function heaviest<Item>(items: Iterable<Item>, weightOf: (item: Item) => number): Item | undefined {
  let found: Item | undefined;
  for (const item of items) {
    if (found === undefined || weightOf(item) > weightOf(found)) found = item;
  }
  return found;
}
