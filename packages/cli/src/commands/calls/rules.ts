/** Turns the calls of an application into exact rules, and back. */
import { hash } from 'node:crypto';
import { utf8 } from '@witan/core';
import { addressRangeOf, endpointText, isReservedMeshPort, MESH_LIST_MAX } from '@witan/manifest';
import { shareNames, workloadsBehind } from '@witan/manifest';
import type { Mesh, MeshWorkload, ObservedCall, ValidatedManifest } from '@witan/manifest';
import { contentsOf, documentOf, partOf, type MeshWorkloadJson } from '../../applications/parts.ts';
import { CliError } from '../../errors.ts';
import { formatManifest } from '../../manifests/manifest-text.ts';
import { parseStored } from '../../manifests/manifest-file.ts';

type Lists = Readonly<Record<'calls' | 'callsPods' | 'observed', readonly string[]>>;

const DIGEST_CHARACTERS = 32;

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
 * @param except reported calls or observed rules to leave out, each as `WORKLOAD=TARGET:PORT`
 * @throws CliError CLI_USAGE
 */
export function tightened(
  active: ValidatedManifest,
  application: string | undefined,
  calls: readonly ObservedCall[],
  except: readonly string[] = [],
): ValidatedManifest {
  const byWorkload = Map.groupBy(calls, ({ workload }) => workload);
  const unused = new Set(except);
  const result = withRules(active, application, (workload, before, mesh) => {
    if (workload.applicationCalls === undefined) return {};
    const isKept = (text: string): boolean => {
      unused.delete(`${workload.name}=${text}`);
      return !except.includes(`${workload.name}=${text}`);
    };
    const rules = (byWorkload.get(workload.name) ?? [])
      .filter((call) => isKept(endpointText(call)))
      .flatMap((call) => rulesFor(mesh, workload, call))
      .filter(({ text }) => isKept(text));
    const dropped = new Set(before.observed.filter((text) => !isKept(text)));
    const listOf = (list: keyof Lists): readonly string[] => {
      const added = rules.flatMap((rule) => (rule.list === list ? rule.text : [])).toSorted();
      return [...new Set([...before[list].filter((text) => !dropped.has(text)), ...added])];
    };
    const lists = { calls: listOf('calls'), callsPods: listOf('callsPods') };
    const listed = new Set([...before.calls, ...before.callsPods]);
    const added = [...lists.calls, ...lists.callsPods].filter((text) => !listed.has(text));
    const observed = [...listOf('observed'), ...added];
    checkRules(workload, { ...lists, observed });
    return { applicationCalls: 'listed', ...lists, observed };
  });
  const [found] = unused;
  if (found === undefined) return result;
  const expected = 'CALLER=TARGET, as witan calls list prints them';
  const fields = { option: '--except', expected, found };
  throw new CliError('CLI_USAGE', 'the application has no such call', { fields });
}

/** Identifies the rules of an application's workloads. */
export function digestOfRules(
  manifest: ValidatedManifest,
  application: string | undefined,
): string {
  const rules = JSON.stringify([...partOf(manifest, application).meshWorkloads]);
  return hash('sha256', rules).slice(0, DIGEST_CHARACTERS);
}

function checkRules({ name, egress }: MeshWorkload, lists: Lists): void {
  const found = Math.max(...Object.values(lists).map(({ length }) => length));
  if (found > MESH_LIST_MAX) {
    const message =
      `${name} made more calls than its rules can list; if it uses random ports, configure ` +
      'fixed ones, or keep the rule for the whole application';
    throw new CliError('CLI_USAGE', message, { fields: { expected: MESH_LIST_MAX, found } });
  }
  // The sidecar never sends a port of `callsPods` out of the mesh.
  for (const entry of egress.filter((one) => addressRangeOf(one.name))) {
    const call = lists.callsPods.find((text) => text.endsWith(`:${entry.port}`));
    if (call === undefined) continue;
    const message =
      `${name} called pods at port ${entry.port}, and that rule would end its egress to ` +
      `${endpointText(entry)}; name that server in hostAliases and witan.dev/egress, or give ` +
      `--except ${name}=${call}`;
    throw new CliError('CLI_USAGE', message);
  }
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
