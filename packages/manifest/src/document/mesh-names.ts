/** The DNS names of the mesh's Services. */
import type { Mesh, MeshEndpoint } from './mesh-types.ts';

/** Finds the Service, as `NAME.NAMESPACE`, that an egress entry in a namespace would cover. */
export type FindCovered = (egress: MeshEndpoint, namespace: string) => string | undefined;

/** The names of the Service `NAME.NAMESPACE` in all namespaces, the fully qualified one first. */
export function qualifiedNames(service: string, clusterDomain: string): readonly string[] {
  return [`${service}.svc.${clusterDomain}`, `${service}.svc`, service];
}

/**
 * A pod knows only the Services that it may call. If an egress entry covered another one, a call to
 * it would not be denied, but sent to the host in plaintext.
 */
export function coveredServices({ services, clusterDomain }: Omit<Mesh, 'workloads'>): FindCovered {
  // A short name is followed by `@NAMESPACE`, and `?` stands for a member.
  const index = new Map<string, string>();
  for (const { name, ports, members } of services.values()) {
    const qualified = qualifiedNames(name, clusterDomain);
    const own = [...qualified, name.replace('.', '@')];
    const patterns = [
      ...own,
      ...qualified.flatMap(wildcardsOver),
      ...(members.length > 0 ? own.flatMap((one) => [`?.${one}`, `*.${one}`]) : []),
    ];
    for (const { port } of ports) for (const one of patterns) index.set(`${one}:${port}`, name);
  }
  return ({ name, port }, namespace) =>
    [name, name.replace(/^[^.]+\./, '?.')]
      .flatMap((one) => [one, `${one}@${namespace}`])
      .map((one) => index.get(`${one}:${port}`))
      .find((service) => service !== undefined);
}

function wildcardsOver(name: string): readonly string[] {
  return [...name.matchAll(/\./g)].map(({ index }) => `*${name.slice(index)}`);
}
