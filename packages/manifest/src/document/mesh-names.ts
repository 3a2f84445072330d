/** The DNS names of the mesh's Services, and the names and addresses of egress entries. */
import { finishSlices, type Slices } from '@witan/core';
import type { Mesh, MeshEndpoint } from './mesh-types.ts';
import { ipAddressKey, isDnsName } from './names.ts';

/** Finds the Service, as `NAME.NAMESPACE`, that an egress entry in a namespace would cover. */
export type FindCovered = (egress: MeshEndpoint, namespace: string) => string | undefined;

/** The names of the Service `NAME.NAMESPACE` in all namespaces, the fully qualified one first. */
export function qualifiedNames(service: string, clusterDomain: string): readonly string[] {
  return [`${service}.svc.${clusterDomain}`, `${service}.svc`, service];
}

/** Whether an egress entry may have this name before its port. */
export function isEgressName(name: string): boolean {
  return isDnsName(name) || addressRangeOf(name) !== undefined;
}

/** Parses `10.0.0.5`, `10.0.0.0/24`, `[fd00::5]` or `[fd00::/64]`; undefined for other text. */
export function addressRangeOf(name: string): { address: string; bits: number } | undefined {
  const inner = /^\[(.*:.*)\]$/.exec(name)?.[1];
  const [, address = '', digits] = /^([^/]+)(?:\/(0|[1-9][0-9]{0,2}))?$/.exec(inner ?? name) ?? [];
  const length = inner === undefined ? 32 : 128;
  const bits = Number(digits ?? length);
  const isAddress = ipAddressKey(address) !== undefined && address.includes(':') === length > 32;
  return isAddress && bits <= length ? { address, bits } : undefined;
}

/**
 * A pod knows only the Services that it may call. If an egress entry covered another one, a call to
 * it would not be denied, but sent to the host in plaintext.
 */
export function coveredServices(mesh: Omit<Mesh, 'workloads'>): FindCovered {
  return finishSlices(coveredServicesSlices(mesh));
}

/** Incremental version of `coveredServices`. */
export function* coveredServicesSlices({
  services,
  clusterDomain,
}: Omit<Mesh, 'workloads'>): Slices<FindCovered> {
  // A short name is followed by `@NAMESPACE`, and `?` stands for a member.
  const index = new Map<string, Map<number, string>>();
  for (const { name, ports, members } of services.values()) {
    const qualified = qualifiedNames(name, clusterDomain);
    const own = [...qualified, name.replace('.', '@')];
    const patterns = [
      ...own,
      ...qualified.flatMap(wildcardsOver),
      ...(members.length > 0 ? own.flatMap((one) => [`?.${one}`, `*.${one}`]) : []),
    ];
    for (const one of ports.length > 0 ? patterns : []) {
      const byPort = index.get(one) ?? new Map<number, string>();
      index.set(one, byPort);
      for (const { port } of ports) byPort.set(port, name);
    }
    yield;
  }
  return ({ name, port }, namespace) =>
    [name, name.replace(/^[^.]+\./, '?.')]
      .flatMap((one) => [one, `${one}@${namespace}`])
      .map((one) => index.get(one)?.get(port))
      .find((service) => service !== undefined);
}

function wildcardsOver(name: string): readonly string[] {
  return [...name.matchAll(/\./g)].map(({ index }) => `*${name.slice(index)}`);
}
