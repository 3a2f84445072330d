/** The names that exist inside a meshed pod. No query is ever forwarded to the host. */
import { isIP } from 'node:net';
import type { MeshDestination, MeshSettings, MeshView } from '@witan/manifest';
import {
  addressText,
  familyOf,
  KUBELET_CALLER,
  OUTSIDE_CALLER,
  virtualAddress,
  virtualNumber,
} from './addresses.ts';
import { DNS_TYPE, type DnsRecord, type Question } from './dns-message.ts';
import { covers, type EgressNames } from './egress-names.ts';

/** The domain of callers' names, which servers get from reverse lookups. */
const CALLER_DOMAIN = 'witan.internal';
const LOOPBACK = ['127.0.0.1', '::1'];

/** What the zone contains besides the manifest's names. */
export interface ZoneOptions {
  readonly hostname: string;
  readonly ordinal: number | undefined;
  readonly hostAliases: MeshSettings['hostAliases'];
  /** The pod's real addresses, at most one of each family. */
  readonly ownAddresses: () => readonly string[];
  readonly egressNames: EgressNames;
}

/** A virtual address number, or the pod's real addresses. */
type Target = number | 'own';

/** The zone for one version of the manifest. */
export class Zone {
  readonly #view: MeshView;
  readonly #options: ZoneOptions;
  readonly #targets = new Map<string, readonly Target[]>();
  readonly #services = new Map<string, readonly DnsRecord[]>();
  readonly #reverse = new Map<Target, string>();

  constructor(view: MeshView, options: ZoneOptions) {
    this.#view = view;
    this.#options = options;
    for (const { workload, address } of view.callers) {
      this.#add(`${workload}.workload.${CALLER_DOMAIN}`, address);
    }
    this.#add(`outside.${CALLER_DOMAIN}`, OUTSIDE_CALLER);
    this.#add(`kubelet.${CALLER_DOMAIN}`, KUBELET_CALLER);
    for (const group of Map.groupBy(view.destinations, ({ service }) => service).values()) {
      const members = group.filter(({ ordinal }) => ordinal !== undefined);
      for (const one of group) this.#addDestination(one, one.ordinal === undefined ? members : []);
    }
    // Assigned now, so that addresses that programs cached before a restart stay valid.
    for (const { name } of view.egress)
      if (!name.startsWith('*')) options.egressNames.numberOf(name);
  }

  /** @returns undefined if the name does not exist */
  answer({ name, type }: Question): readonly DnsRecord[] | undefined {
    const records = this.#addressRecords(name) ?? this.#services.get(name) ?? this.#pointer(name);
    return records?.filter((record) => DNS_TYPE[record.type] === type);
  }

  #add(name: string, target: Target): void {
    this.#targets.set(name.toLowerCase(), [target]);
    if (!this.#reverse.has(target)) this.#reverse.set(target, name);
  }

  #addDestination(destination: MeshDestination, members: readonly MeshDestination[]): void {
    const { names, ports, publishNotReady } = destination;
    for (const name of names) {
      this.#add(name, this.#targetOf(destination));
      // The pod cannot know which members are ready, so it lists them only if that does not matter.
      if (members.length > 0 && publishNotReady) {
        this.#targets.set(
          name,
          members.map((member) => this.#targetOf(member)),
        );
      }
      const all: DnsRecord[] = [];
      for (const { name: portName, port } of ports) {
        const records = (members.length > 0 ? members : [destination]).map(
          ({ names: [target = ''] }): DnsRecord => ({ type: 'SRV', target, port }),
        );
        if (portName !== undefined) this.#services.set(`_${portName}._tcp.${name}`, records);
        all.push(...records);
      }
      this.#services.set(name, all);
    }
  }

  /** A member's own name resolves to its real address, so that a server can bind to it. */
  #targetOf({ ordinal, ports, address }: MeshDestination): Target {
    const isOwn =
      ordinal !== undefined &&
      ordinal === this.#options.ordinal &&
      ports.some(({ targets }) => targets.some(({ name }) => name === this.#view.workload));
    return isOwn ? 'own' : address;
  }

  #addressRecords(name: string): readonly DnsRecord[] | undefined {
    const records = this.#addresses(name)?.map((address): DnsRecord => ({
      type: familyOf(address) === 4 ? 'A' : 'AAAA',
      address,
    }));
    return records && [...records, ...(this.#services.get(name) ?? [])];
  }

  /** The host name comes last, because the host chooses it. */
  #addresses(name: string): readonly string[] | undefined {
    if (/(^|\.)localhost$|^localhost\.localdomain$/.test(name)) return LOOPBACK;
    if (name === 'ip6-localhost' || name === 'ip6-loopback') return ['::1'];
    const { hostAliases, hostname, ownAddresses, egressNames } = this.#options;
    const aliases = hostAliases.filter(({ ip, hostnames }) => isIP(ip) && hostnames.includes(name));
    if (aliases.length > 0) return aliases.map(({ ip }) => ip);
    let targets = this.#targets.get(name);
    if (targets === undefined && this.#view.egress.some((entry) => covers(entry, name))) {
      targets = [egressNames.numberOf(name)];
    }
    if (targets === undefined && name === hostname) targets = ['own'];
    // A virtual address is reachable only if the pod has a route for its family.
    return targets?.flatMap((target) =>
      ownAddresses().map((own) => (target === 'own' ? own : virtualAddress(target, familyOf(own)))),
    );
  }

  #pointer(name: string): readonly DnsRecord[] | undefined {
    const address = reversedAddress(name);
    const target = address === undefined ? undefined : this.#nameOf(address);
    return target === undefined ? undefined : [{ type: 'PTR', target }];
  }

  #nameOf(address: string): string | undefined {
    const { hostname, ownAddresses, egressNames } = this.#options;
    if (LOOPBACK.includes(address)) return 'localhost';
    if (ownAddresses().includes(address)) return this.#reverse.get('own') ?? hostname;
    const number = virtualNumber(address);
    if (number === undefined) return undefined;
    return this.#reverse.get(number) ?? egressNames.nameOf(number);
  }
}

/** The address that a name in `in-addr.arpa` or `ip6.arpa` stands for. */
function reversedAddress(name: string): string | undefined {
  const labels = name.split('.').slice(0, -2).reverse();
  if (/^(\d{1,3}\.){4}in-addr\.arpa$/.test(name)) return labels.join('.');
  if (!/^([0-9a-f]\.){32}ip6\.arpa$/.test(name)) return undefined;
  return addressText(Buffer.from(labels.join(''), 'hex'));
}
