/** Turns the calls of an application into exact rules, and back. */
import { utf8 } from '@witan/core';
import { endpointText, isReservedMeshPort, shareNames, workloadsBehind } from '@witan/manifest';
import type { Mesh, MeshWorkload, ObservedCall, ValidatedManifest } from '@witan/manifest';
import { contentsOf, documentOf, type MeshWorkloadJson } from '../applications/parts.ts';
import { parseStored } from '../context.ts';
import { formatManifest } from '../manifest-text.ts';

type Lists = Readonly<Record<'calls' | 'callsPods' | 'observed', readonly string[]>>;

/** The workloads of an application that are in the mesh. */
export function meshedIn(
  { mesh }: ValidatedManifest,
  application: string | undefined,
): readonly MeshWorkload[] {
  return [...(mesh?.workloads.values() ?? [])].filter((one) => one.application === application);
}

/**
 * Replaces the rule for the whole application with the given calls. A pod can report anything, so
 * only calls to workloads of the same application count.
 *
 * @param calls of the kinds `service`, `pod` and, to allow them too, `connection`
 */
export function tightened(
  active: ValidatedManifest,
  application: string | undefined,
  calls: readonly ObservedCall[],
): ValidatedManifest {
  const byWorkload = Map.groupBy(calls, ({ workload }) => workload);
  return withRules(active, application, (workload, before, mesh) => {
    if (workload.applicationCalls === undefined) return {};
    const rules = (byWorkload.get(workload.name) ?? []).flatMap((call) =>
      rulesFor(mesh, workload, call),
    );
    const texts = (list: keyof Lists): readonly string[] =>
      rules.flatMap((rule) => (rule.list === list ? rule.text : [])).toSorted();
    const [services, pods] = [texts('calls'), texts('callsPods')];
    const listed = new Set([...before.calls, ...before.callsPods]);
    const added = [...services, ...pods].filter((text) => !listed.has(text));
    return {
      applicationCalls: 'listed',
      calls: [...new Set([...before.calls, ...services])],
      callsPods: [...new Set([...before.callsPods, ...pods])],
      observed: [...new Set([...before.observed, ...added])],
    };
  });
}

/** Lets the application's workloads call each other, and drops the rules from observed calls. */
export function opened(
  active: ValidatedManifest,
  application: string | undefined,
): ValidatedManifest {
  return withRules(active, application, (_workload, { calls, callsPods, observed }) => ({
    applicationCalls: 'any',
    calls: calls.filter((text) => !observed.includes(text)),
    callsPods: callsPods.filter((text) => !observed.includes(text)),
    observed: [],
  }));
}

function rulesFor(
  mesh: Mesh,
  caller: MeshWorkload,
  { kind, name, port }: ObservedCall,
): readonly { readonly list: keyof Lists; readonly text: string }[] {
  const isOwn = (workload: string): boolean => shareNames(caller, mesh.workloads.get(workload));
  const podRules = (workloads: readonly string[]): ReturnType<typeof rulesFor> =>
    (port === 0 || isReservedMeshPort(port) ? [] : workloads)
      .filter(isOwn)
      .map((one) => ({ list: 'callsPods', text: endpointText({ name: one, port }) }));
  if (kind === 'pod') return podRules([name]);
  const service = mesh.services.get(name);
  if (service === undefined) return [];
  const targets = service.ports.find((one) => one.port === port)?.targets;
  if (targets?.every((target) => isOwn(target.name)) === true) {
    return [{ list: 'calls', text: endpointText({ name, port }) }];
  }
  // A headless Service also leads to ports that it does not declare.
  return service.headless === name.split('.')[0] ? podRules(workloadsBehind(service)) : [];
}

/** @returns `active` itself if nothing changes */
function withRules(
  active: ValidatedManifest,
  application: string | undefined,
  change: (workload: MeshWorkload, before: Lists, mesh: Mesh) => Partial<Lists> & object,
): ValidatedManifest {
  const { mesh } = active;
  if (mesh === undefined) return active;
  const contents = contentsOf(active);
  const meshWorkloads = new Map(contents.meshWorkloads);
  for (const workload of meshedIn(active, application)) {
    const before = meshWorkloads.get(workload.name);
    const lists: Lists = { calls: [], callsPods: [], observed: [], ...before };
    const fields = Object.entries({ ...before, ...change(workload, lists, mesh) }).filter(
      ([, value]) => !Array.isArray(value) || value.length > 0,
    );
    meshWorkloads.set(workload.name, Object.fromEntries(fields) as unknown as MeshWorkloadJson);
  }
  const text = formatManifest(documentOf({ ...contents, meshWorkloads }));
  return text === formatManifest(documentOf(contents)) ? active : parseStored(utf8(text));
}
