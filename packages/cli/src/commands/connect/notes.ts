/** What a user of `witan connect` has to know about an accepted manifest. */
import {
  areInOtherNamespaces,
  endpointText,
  newOverlaps,
  targetsOfCall,
  type MeshEndpoint,
  type ValidatedManifest,
} from '@witan/manifest';
import { deployerNotes } from '../../protections/deployers.ts';

/** The other places that the user's data can reach by the manifest's rules. */
export function caveatsOf(
  manifest: ValidatedManifest,
  { name, port }: MeshEndpoint,
): readonly string[] {
  const { mesh } = manifest;
  const own = mesh?.workloads.get(name);
  // A program behind an `open` port can serve TLS with the pod's certificate too.
  const ports = (own?.ingress ?? [])
    .filter((one) => one.port !== port)
    .map((one) => `${one.port}/${one.mode}`);
  const calls = [...(mesh?.workloads.values() ?? [])]
    .filter(({ application }) => application === own?.application)
    .flatMap(({ externalCalls = [] }) => externalCalls.map(endpointText));
  const isOwn = (one: { readonly name: string }): boolean =>
    mesh?.workloads.get(one.name)?.application === own?.application;
  const callers = [...(mesh?.workloads.values() ?? [])].filter(
    (one) =>
      mesh &&
      !isOwn(one) &&
      [...one.calls.flatMap((call) => targetsOfCall(mesh, call)), ...one.callsPods].some(isOwn),
  );
  const sharers = newOverlaps(undefined, manifest, own?.application)
    .filter((pair) => !areInOtherNamespaces(...pair))
    .map(([, { workload }]) => workload);
  const others = new Set([...callers, ...sharers].map((one) => one.name));
  const lists = [
    [`The host can send a connection to another port of ${name} instead`, ports],
    ['The application may call others, which are not compared', [...new Set(calls)]],
    ['These workloads call it or share with it, and are not compared', [...others]],
  ] as const;
  return [
    ...lists.flatMap(([text, list]) => (list.length > 0 ? `${text}: ${list.join(', ')}.` : [])),
    ...deployerNotes(manifest, own?.application),
  ];
}
