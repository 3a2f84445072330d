/** Finds the workloads with an ingress from which an update takes a rule away. */
import { targetsOfCall } from './view.ts';
import type { Mesh } from '../document/mesh-types.ts';

/** Their pods renew, so that a certificate shows outside clients that the pod has the update. */
export function narrowedIngress(before: Mesh | undefined, after: Mesh | undefined): string[] {
  const exposed = [...(before?.workloads.values() ?? [])].filter((one) => one.ingress.length > 0);
  if (exposed.length === 0) return [];
  const names = exposed.map(({ name }) => name);
  const [from, to] = [rulesOf(before, names), rulesOf(after, names)];
  return names.filter((name) => [...(from.get(name) ?? [])].some((one) => !to.get(name)?.has(one)));
}

function rulesOf(mesh: Mesh | undefined, names: readonly string[]): Map<string, Set<string>> {
  const rules = new Map(names.map((name) => [name, new Set<string>()]));
  if (mesh === undefined) return rules;
  const add = (name: string, ...rule: readonly unknown[]): void =>
    void rules.get(name)?.add(JSON.stringify(rule));
  for (const { name, ...one } of mesh.workloads.values()) {
    for (const { port, mode, clients = [''] } of one.ingress)
      for (const key of clients) add(name, port, mode, key);
    for (const to of [...one.egress, ...one.udpNames]) add(name, to);
    if (one.applicationCalls === 'any') add(name, 'any', one.application);
    for (const to of [...one.calls.flatMap((call) => targetsOfCall(mesh, call)), ...one.callsPods])
      for (const end of [name, to.name]) add(end, name, to.name, to.port);
  }
  return rules;
}
