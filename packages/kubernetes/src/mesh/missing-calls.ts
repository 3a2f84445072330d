/** Adds the proposed calls of workloads with `auto`, and warns of those that the others lack. */
import { endpointText, MESH_LIST_MAX, workloadsBehind } from '@witan/manifest';
import type { Mesh, MeshEndpoint, MeshWorkload } from '@witan/manifest';
import type { MeshAnnotations } from './annotations.ts';
import { union } from './application-calls.ts';
import { missingExceptions, type ExceptionInputs } from './missing-exceptions.ts';
import { isCallable, isHeadless, proposeCalls, type Proposals } from './proposals.ts';
import type { NamedPod } from './services.ts';

/** The deployment around the mesh. */
export interface ProposalInputs extends ExceptionInputs {
  readonly members: readonly (NamedPod & { readonly requested: MeshAnnotations })[];
  readonly warnings: string[];
}

export function withProposedCalls(given: Mesh, inputs: ProposalInputs): Mesh {
  const { members, contentsIn, former, warnings } = inputs;
  const workloads = new Map(given.workloads);
  const named = new Set<string>();
  for (const member of members) {
    const before = workloads.get(member.name);
    if (before === undefined) continue;
    const contents = contentsIn(member.pod.namespace);
    const proposals = proposeCalls(member, given.services, contents);
    const now = member.requested.allowsProposals ? accepting(before, proposals) : before;
    workloads.set(member.name, now);
    for (const { name } of [...proposals.calls, ...proposals.unclear]) named.add(name);
    warnings.push(...missingExceptions(given, member, inputs));
    // Observed traffic says more than the settings do, except about what is new.
    const isOpen = (service: string): boolean =>
      now.applicationCalls === undefined ||
      (now.applicationCalls === 'listed' &&
        !(former?.workloads.has(now.name) === true && former.services.has(service)));
    warnings.push(...missingCalls(now, proposals, isOpen));
  }
  const mesh = { ...given, workloads };
  warnings.push(...uncalledServices(mesh, named, former));
  return mesh;
}

function accepting(workload: MeshWorkload, { calls, callsPods }: Proposals): MeshWorkload {
  // A call to a pod address would take the port away from egress to an address.
  const isFree = ({ port }: MeshEndpoint): boolean =>
    !workload.egress.some((one) => one.port === port);
  return {
    ...workload,
    calls: union(workload.calls, calls),
    callsPods: union(workload.callsPods, callsPods.filter(isFree)).slice(0, MESH_LIST_MAX),
  };
}

function missingCalls(
  { name, namespace, calls }: MeshWorkload,
  proposals: Proposals,
  isOpen: (service: string) => boolean,
): readonly string[] {
  const short = (text: string): string => text.replace(`.${namespace}:`, ':');
  const allowed = new Set(calls.map(endpointText));
  const missing = proposals.calls
    .filter((call) => isOpen(call.name) && !allowed.has(endpointText(call)))
    // An owner who lists some ports between members has decided which ones they use.
    .filter(
      (call) => !(isBetweenMembers(call, proposals) && calls.some((one) => one.name === call.name)),
    );
  const pods = proposals.callsPods.filter(({ port }) => missing.some((one) => one.port === port));
  const byAddress =
    pods.length === 0
      ? ''
      : '; members that use pod addresses also need ' +
        `"witan.dev/calls-pods: ${pods.map(endpointText).join(', ')}"`;
  const list = missing.map((call) => short(endpointText(call))).join(', ');
  const unclear = proposals.unclear.filter(
    (service) => isOpen(service.name) && !calls.some((call) => call.name === service.name),
  );
  return [
    ...(missing.length > 0 ? [list] : []).map(
      (text) =>
        `workload ${name} names Services that it may not call; to allow them, add ` +
        `"${text}" to its annotation witan.dev/calls${byAddress}`,
    ),
    ...unclear.map(({ name: service, ports }) => {
      const choices = ports.map(({ port }) => `"${short(`${service}:${port}`)}"`).join(' or ');
      return (
        `workload ${name} names the Service ${service} without a port; to allow the call, add ` +
        `${choices || `"${short(`${service}:PORT`)}"`} to its annotation witan.dev/calls`
      );
    }),
  ];
}

function isBetweenMembers(call: MeshEndpoint, { callsPods }: Proposals): boolean {
  return callsPods.some(({ port }) => port === call.port);
}

/** Catches the names that are built into programs. */
function uncalledServices(
  { workloads, services }: Mesh,
  named: ReadonlySet<string>,
  former: Mesh | undefined,
): readonly string[] {
  const all = [...workloads.values()];
  const rule = all[0]?.applicationCalls;
  if (rule === 'any') return [];
  const called = new Set([...named, ...all.flatMap(({ calls }) => calls.map(({ name }) => name))]);
  const isOpen = ({ name, port }: MeshEndpoint): boolean =>
    workloads.get(name)?.ingress.some((one) => one.port === port) === true;
  const used = [...services.values()].filter(
    (one) => called.has(one.name) || one.ports.some(({ targets }) => targets.some(isOpen)),
  );
  const reached = new Set([
    ...used.flatMap(workloadsBehind),
    ...all.flatMap(({ callsPods }) => callsPods.map(({ name }) => name)),
  ]);
  const names = [...services.values()]
    .filter((one) => !used.includes(one) && !(rule === 'listed' && former?.services.has(one.name)))
    .filter((one) => one.callers === undefined && isCallable(one))
    // A StatefulSet must have a headless Service, whether or not anything calls it.
    .filter((one) => !(isHeadless(one) && workloadsBehind(one).every((name) => reached.has(name))))
    .map(({ name }) => name);
  if (names.length === 0) return [];
  return [
    `no workload may call the Service${names.length > 1 ? 's' : ''} ${names.join(', ')}; add ` +
      'witan.dev/calls to the callers, or start with --application-calls ' +
      'and run witan calls tighten',
  ];
}
