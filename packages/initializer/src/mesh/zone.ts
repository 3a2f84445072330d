/** The names that exist inside a meshed pod. It answers without asking the host. */
import { isIP } from 'node:net';
import { qualifiedNames } from '@witan/manifest';
import type { MeshDestination, MeshSettings, MeshView } from '@witan/manifest';
import {
  addressText,
  DNS_SERVICE,
  familyOf,
  isRoutable,
  KUBELET_CALLER,
  OUTSIDE_CALLER,
  virtualAddress,
  virtualNumber,
} from './addresses.ts';
import { DNS_TYPE, type DnsRecord, type Question } from './dns-message.ts';
import type { EgressNames } from './egress-names.ts';
import { EgressRules } from './egress/rules.ts';

/** The domain of callers' names, which servers get from reverse lookups. */
const CALLER_DOMAIN = 'witan.internal';
const LOOPBACK = ['127.0.0.1', '::1'];
/** What Kubernetes distributions call their DNS Service. Programs such as nginx need an address. */
const DNS_SERVICES: readonly string[] = [
  'kube-dns.kube-system',
  'coredns.kube-system',
  'rke2-coredns-rke2-coredns.kube-system',
  'dns-default.openshift-dns',
];
/** The labels that an SRV name has before its domain (RFC 2782). */
export const SRV_PREFIX: RegExp = /^_[a-z0-9-]{1,32}\._(tcp|udp|tls)\./;

/** What the zone contains besides the manifest's names. */
export interface ZoneOptions {
  readonly hostname: string;
  readonly subdomain?: string | undefined;
  readonly searches?: readonly string[] | undefined;
  readonly ordinal: number | undefined;
  readonly hostAliases: MeshSettings['hostAliases'];
  /** The pod's real addresses, at most one of each family. */
  readonly ownAddresses: () => readonly string[];
  readonly egressNames: EgressNames;
}

/** A virtual address number, or the pod's real addresses. */
type Target = number | 'own';

/** What a name stands for. */
interface Host {
  /** Its fully qualified name. */
  readonly name: string;
  readonly targets: readonly Target[];
}

/** The zone for one version of the manifest. */
export class Zone {
  readonly #view: MeshView;
  readonly #options: ZoneOptions;
  readonly #egress: EgressRules;
  readonly #hosts = new Map<string, Host>();
  /** These come after all others, because the host chooses the pod's hostname. */
  readonly #fallbacks = new Map<string, Host>();
  readonly #services = new Map<string, readonly DnsRecord[]>();
  readonly #reverse = new Map<Target, string>();

  constructor(view: MeshView, options: ZoneOptions) {
    this.#view = view;
    this.#options = options;
    this.#egress = new EgressRules(view, options.hostAliases);
    for (const { workload, address } of view.callers) {
      this.#add(this.#hosts, [`${workload}.workload.${CALLER_DOMAIN}`], address);
    }
    this.#add(this.#hosts, [`outside.${CALLER_DOMAIN}`], OUTSIDE_CALLER);
    this.#add(this.#hosts, [`kubelet.${CALLER_DOMAIN}`], KUBELET_CALLER);
    for (const group of Map.groupBy(view.destinations, ({ service }) => service).values()) {
      const members = group.filter(({ isMember }) => isMember);
      for (const one of group) this.#addDestination(one, one.isMember ? [] : members);
    }
    for (const service of DNS_SERVICES) {
      this.#add(this.#fallbacks, qualifiedNames(service, view.clusterDomain), DNS_SERVICE);
    }
    this.#addHostname();
    // Assigned now, so that addresses that programs cached before a restart stay valid.
    for (const name of this.#egress.names) options.egressNames.numberOf(name);
  }

  /** @returns undefined if the name does not exist */
  answer({ name, type }: Question): readonly DnsRecord[] | undefined {
    const fixed = this.#fixedAddresses(name);
    const host = fixed === undefined ? this.#find(name) : undefined;
    const addresses = fixed ?? host?.targets.flatMap((target) => this.#addressesOf(target));
    const others = this.#services.get(name) ?? this.#pointer(name);
    if (addresses === undefined && others === undefined) return undefined;
    const records = [...(addresses ?? []).map(addressRecord), ...(others ?? [])].filter(
      (record) => DNS_TYPE[record.type] === type,
    );
    // A search list would have completed a short name. `hostname -f` prints the canonical one.
    const isAlias = host !== undefined && host.name !== name && records.some((r) => 'address' in r);
    return isAlias ? [{ type: 'CNAME', target: host.name }, ...records] : records;
  }

  /** What to ask the host's DNS about a name outside the mesh; undefined for any other name. */
  outsideName(name: string): string | undefined {
    const prefix = SRV_PREFIX.exec(name)?.[0] ?? '';
    const domain = name.slice(prefix.length);
    const isOwn = this.#hosts.has(domain) || this.#services.has(name);
    if (isOwn || this.#fixedAddresses(domain) !== undefined) return undefined;
    const full = this.#egress.fullName(domain);
    return full === undefined ? this.#egress.fullName(name) : prefix + full;
  }

  /** The names to look up for the real addresses behind a virtual one. */
  lookupsOf(address: string): readonly string[] {
    const number = virtualNumber(address) ?? 0;
    const service = this.#view.destinations.find((one) => one.address === number);
    if (service !== undefined) return [`${service.names[0]}.`];
    const name = this.#options.egressNames.nameOf(number);
    return name === undefined ? [] : this.#egress.lookupsOf(name);
  }

  /** @param names the fully qualified one first */
  #add(map: Map<string, Host>, names: readonly string[], target: Target): void {
    const [name = ''] = names;
    for (const one of names) map.set(one, { name, targets: [target] });
    if (!this.#reverse.has(target)) this.#reverse.set(target, name);
  }

  #addDestination(destination: MeshDestination, members: readonly MeshDestination[]): void {
    const { names, ports, publishNotReady } = destination;
    this.#add(this.#hosts, names, this.#targetOf(destination));
    // The pod cannot know which members are ready, so it lists them only if that does not matter.
    if (members.length > 0 && publishNotReady) {
      const host = { name: names[0] ?? '', targets: members.map((one) => this.#targetOf(one)) };
      for (const name of names) this.#hosts.set(name, host);
    }
    const all: DnsRecord[] = [];
    for (const { name: portName, port } of ports) {
      const records = (members.length > 0 ? members : [destination]).map(
        ({ names: [target = ''] }): DnsRecord => ({ type: 'SRV', target, port }),
      );
      for (const name of portName ? names : []) {
        this.#services.set(`_${portName}._tcp.${name}`, records);
      }
      all.push(...records);
    }
    for (const name of names) this.#services.set(name, all);
  }

  /** A member's own name resolves to its real address, so that a server can bind to it. */
  #targetOf({ isMember, workloads, ordinal, address }: MeshDestination): Target {
    const isOwn = isMember && workloads.includes(this.#view.workload);
    return isOwn && (ordinal === undefined || ordinal === this.#options.ordinal) ? 'own' : address;
  }

  /** The names that the kubelet would write into /etc/hosts. */
  #addHostname(): void {
    const { hostname, subdomain } = this.#options;
    const { namespace, clusterDomain } = this.#view;
    const [label = ''] = hostname.split('.');
    const attested = this.#reverse.get('own');
    if (attested?.startsWith(`${label}.`) === true) {
      this.#add(this.#hosts, [attested, label], 'own');
    }
    const full = qualifiedNames(`${label}.${subdomain}.${namespace}`, clusterDomain);
    this.#add(this.#fallbacks, [...(subdomain ? full : []), hostname, label], 'own');
  }

  /** Names whose addresses are neither virtual nor the host's choice. */
  #fixedAddresses(name: string): readonly string[] | undefined {
    if (/(^|\.)localhost$|^localhost\.localdomain$/.test(name)) return LOOPBACK;
    if (name === 'ip6-localhost' || name === 'ip6-loopback') return ['::1'];
    const aliases = this.#options.hostAliases.filter(
      ({ ip, hostnames }) => isIP(ip) && hostnames.includes(name),
    );
    // An egress name gets a virtual address, because the host can give the alias's to a pod.
    const isEgress = (): boolean =>
      !this.#hosts.has(name) &&
      this.#egress.fullName(name) !== undefined &&
      aliases.every(({ ip }) => isRoutable(ip));
    if (aliases.length > 0) return isEgress() ? undefined : aliases.map(({ ip }) => ip);
    const address = podAddress(name, this.#view.clusterDomain);
    return address === undefined ? undefined : [address];
  }

  #find(name: string): Host | undefined {
    return this.#hostOf(name) ?? this.#search(name) ?? this.#fallbacks.get(name);
  }

  #hostOf(name: string): Host | undefined {
    const known = this.#hosts.get(name);
    if (known !== undefined) return known;
    const full = this.#egress.fullName(name);
    if (full === undefined) return undefined;
    return { name: full, targets: [this.#options.egressNames.numberOf(name)] };
  }

  /** Ignores wildcards, which would send the short name of every Service to the host. */
  #search(name: string): Host | undefined {
    const candidates = (this.#options.searches ?? []).map((domain) => `${name}.${domain}`);
    const found = candidates.find(
      (one) => this.#hosts.has(one) || this.#egress.names.includes(one),
    );
    return found === undefined ? undefined : this.#hostOf(found);
  }

  /** A virtual address is reachable only if the pod has a route for its family. */
  #addressesOf(target: Target): readonly string[] {
    const own = this.#options.ownAddresses();
    return target === 'own' ? own : own.map((one) => virtualAddress(target, familyOf(one)));
  }

  #pointer(name: string): readonly DnsRecord[] | undefined {
    const address = reversedAddress(name);
    const target = address === undefined ? undefined : this.#nameOf(address);
    return target === undefined ? undefined : [{ type: 'PTR', target }];
  }

  #nameOf(address: string): string | undefined {
    const { hostAliases, ownAddresses, egressNames } = this.#options;
    if (LOOPBACK.includes(address)) return 'localhost';
    if (ownAddresses().includes(address)) return this.#reverse.get('own');
    const number = virtualNumber(address);
    if (number === undefined) return hostAliases.find(({ ip }) => ip === address)?.hostnames[0];
    return this.#reverse.get(number) ?? egressNames.nameOf(number);
  }
}

function addressRecord(address: string): DnsRecord {
  return { type: familyOf(address) === 4 ? 'A' : 'AAAA', address };
}

/** The address in a name such as `10-0-0-7.shop.pod.cluster.local`. */
function podAddress(name: string, clusterDomain: string): string | undefined {
  const [label = '', , ...rest] = name.split('.');
  if (!['pod', `pod.${clusterDomain}`].includes(rest.join('.'))) return undefined;
  const spellings = [label.replaceAll('-', '.'), label.replaceAll('-', ':')];
  return spellings.find((address) => isIP(address) !== 0 && isRoutable(address));
}

/** The address that a name in `in-addr.arpa` or `ip6.arpa` stands for. */
function reversedAddress(name: string): string | undefined {
  const labels = name.split('.').slice(0, -2).reverse();
  if (/^(\d{1,3}\.){4}in-addr\.arpa$/.test(name)) return labels.join('.');
  if (!/^([0-9a-f]\.){32}ip6\.arpa$/.test(name)) return undefined;
  return addressText(Buffer.from(labels.join(''), 'hex'));
}
