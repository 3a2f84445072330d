/** Decides which names and addresses outside the mesh a pod may reach. */
import { BlockList, isIP } from 'node:net';
import { addressRangeOf, egressCovers, egressSynonyms } from '@witan/manifest';
import type { MeshEndpoint, MeshSettings, MeshView } from '@witan/manifest';
import { familyOf, isRoutable, type Family } from '../addresses.ts';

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

/** An egress entry for addresses. A list for IPv6 would also match IPv4 addresses. */
interface Range {
  readonly entry: MeshEndpoint;
  readonly family: Family;
  readonly addresses: BlockList;
}

/** The egress entries of one version of the manifest. */
export class EgressRules {
  readonly #patterns: readonly Pattern[];
  readonly #ranges: readonly Range[];
  readonly #hostAliases: MeshSettings['hostAliases'];

  constructor(view: MeshView, hostAliases: MeshSettings['hostAliases']) {
    const names = [
      ...view.egress.filter(({ name }) => addressRangeOf(name) === undefined),
      ...view.udpNames.map((name) => ({ name, port: undefined })),
    ];
    this.#patterns = names.map((one) => ({ ...one, synonyms: egressSynonyms(one.name, view) }));
    this.#hostAliases = hostAliases.filter(({ ip }) => isIP(ip) !== 0 && isRoutable(ip));
    this.#ranges = view.egress.flatMap((entry) => {
      const listed = addressRangeOf(entry.name);
      if (listed === undefined) return [];
      const [family, addresses] = [familyOf(listed.address), new BlockList()];
      addresses.addSubnet(listed.address, listed.bits, `ipv${family}`);
      return { entry, family, addresses };
    });
  }

  /** All names that are not matched by a wildcard. */
  get names(): readonly string[] {
    const exact = this.#patterns.filter(({ name }) => !name.startsWith('*'));
    return exact.flatMap(({ name, synonyms }) => [name, ...synonyms]);
  }

  /** The fully qualified form of a name that is allowed at any port; undefined if it is not. */
  fullName(name: string): string | undefined {
    const pattern = this.#patterns.find((one) => covers(one, name));
    return pattern && (pattern.synonyms[0] ?? name);
  }

  /** What to look up for a name that is allowed at any port; empty if it is not. */
  lookupsOf(name: string): readonly string[] {
    const pattern = this.#patterns.find((one) => covers(one, name));
    return pattern ? this.#lookups(pattern, name) : [];
  }

  /** The Service that a name stands for, if it is listed for UDP. */
  udpServiceOf(name: string): string | undefined {
    return this.#patterns.find((one) => one.port === undefined && one.synonyms.includes(name))
      ?.name;
  }

  /** Whether any address or range is allowed at the port. */
  hasAddressAt(port: number): boolean {
    return this.#ranges.some(({ entry }) => entry.port === port);
  }

  /** @returns undefined unless TCP connections to the name and port are allowed */
  toName(name: string, port: number): Egress | undefined {
    const pattern = this.#patterns.find((one) => one.port === port && covers(one, name));
    return (
      pattern && { entry: { name: pattern.name, port }, lookups: this.#lookups(pattern, name) }
    );
  }

  /** @returns undefined unless TCP connections to the address and port are allowed */
  toAddress(address: string, port: number): Egress | undefined {
    const found = this.#ranges.find(
      ({ entry, family, addresses }) =>
        entry.port === port &&
        family === familyOf(address) &&
        addresses.check(address, `ipv${family}`),
    );
    return found && isRoutable(address) ? { entry: found.entry, lookups: [address] } : undefined;
  }

  /** The host's search list completes the entry's own name if the cluster has another domain. */
  #lookups({ name: pattern, synonyms: [full] }: Pattern, name: string): readonly string[] {
    const aliases = this.#hostAliases.filter(({ hostnames }) => hostnames.includes(name));
    if (aliases.length > 0) return aliases.map(({ ip }) => ip);
    return full === undefined ? [name] : [`${full}.`, pattern];
  }
}

function covers({ name: pattern, synonyms }: Pattern, name: string): boolean {
  return egressCovers(pattern, name) || synonyms.includes(name);
}
