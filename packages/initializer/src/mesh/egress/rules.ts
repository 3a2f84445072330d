/** Decides which names and addresses outside the mesh a pod may reach. */
import { BlockList, isIP } from 'node:net';
import { addressRangeOf, egressCovers, qualifiedNames } from '@witan/manifest';
import type { MeshEndpoint, MeshSettings, MeshView } from '@witan/manifest';
import { familyOf, isRoutable } from '../addresses.ts';

/** An egress entry that allows a connection. */
export interface Egress {
  readonly entry: MeshEndpoint;
  /** The names or the address to look up. The first that has an address counts. */
  readonly lookups: readonly string[];
}

/** A host name or wildcard of the manifest, and all names that mean the same. */
interface Pattern {
  readonly name: string;
  /** Undefined if it is only for UDP. */
  readonly port: number | undefined;
  /** Empty unless it names a Service, or a pod of one. The fully qualified name is the first. */
  readonly synonyms: readonly string[];
}

const API_SERVER = 'kubernetes.default';

/** The egress entries of one version of the manifest. */
export class EgressRules {
  readonly #patterns: readonly Pattern[];
  readonly #ranges: readonly { readonly entry: MeshEndpoint; readonly range: BlockList }[];

  /** An alias of a listed name allows its address, which is measured. */
  constructor(view: MeshView, hostAliases: MeshSettings['hostAliases']) {
    const names = [
      ...view.egress.filter(({ name }) => addressRangeOf(name) === undefined),
      ...view.udpNames.map((name) => ({ name, port: undefined })),
    ];
    this.#patterns = names.map((one) => ({ ...one, synonyms: synonymsOf(one.name, view) }));
    this.#ranges = view.egress.flatMap((entry) => {
      const range = new BlockList();
      const listed = addressRangeOf(entry.name);
      if (listed) range.addSubnet(listed.address, listed.bits, `ipv${familyOf(listed.address)}`);
      const pattern = { ...entry, synonyms: synonymsOf(entry.name, view) };
      for (const { ip, hostnames } of hostAliases) {
        const isListed = isIP(ip) !== 0 && hostnames.some((name) => covers(pattern, name));
        if (isListed) range.addAddress(ip, `ipv${familyOf(ip)}`);
      }
      return range.rules.length > 0 ? { entry, range } : [];
    });
  }

  /** All names that are not matched by a wildcard. */
  get names(): readonly string[] {
    const exact = this.#patterns.filter(({ name }) => !name.startsWith('*'));
    return exact.flatMap(({ name, synonyms }) => [name, ...synonyms]);
  }

  /** What to look up for a name that is allowed at any port; undefined if it is not. */
  lookupsOf(name: string): readonly string[] | undefined {
    const pattern = this.#patterns.find((one) => covers(one, name));
    return pattern && lookupsOf(pattern, name);
  }

  /** @returns undefined unless TCP connections to the name and port are allowed */
  toName(name: string, port: number): Egress | undefined {
    const pattern = this.#patterns.find((one) => one.port === port && covers(one, name));
    return pattern && { entry: { name: pattern.name, port }, lookups: lookupsOf(pattern, name) };
  }

  /** @returns undefined unless TCP connections to the address and port are allowed */
  toAddress(address: string, port: number): Egress | undefined {
    const found = this.#ranges.find(
      ({ entry, range }) => entry.port === port && range.check(address, `ipv${familyOf(address)}`),
    );
    return found && isRoutable(address) ? { entry: found.entry, lookups: [address] } : undefined;
  }
}

function covers({ name: pattern, synonyms }: Pattern, name: string): boolean {
  return egressCovers(pattern, name) || synonyms.includes(name);
}

/** The host's search list completes the entry's own name if the cluster has another domain. */
function lookupsOf({ name: pattern, synonyms: [full] }: Pattern, name: string): readonly string[] {
  return full === undefined ? [name] : [`${full}.`, pattern];
}

/** The names that the search list of Kubernetes gives to a Service. */
function synonymsOf(name: string, { namespace, clusterDomain }: MeshView): readonly string[] {
  const suffix = ['.svc', `.svc.${clusterDomain}`].find((one) => name.endsWith(one)) ?? '';
  const labels = name.slice(0, name.length - suffix.length).split('.');
  if (labels.length === 1 && suffix === '') labels.push(namespace);
  const service = labels.join('.');
  const isLocal = labels.at(-1) === namespace;
  const isService = suffix !== '' || (labels.length === 2 && (isLocal || service === API_SERVER));
  if (!isService || labels.length < 2 || labels[0] === '*') return [];
  const short = isLocal ? [labels.slice(0, -1).join('.')] : [];
  return [...qualifiedNames(service, clusterDomain), ...short];
}
