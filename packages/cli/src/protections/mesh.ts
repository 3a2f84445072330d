/** The service mesh as signers and verifiers see it: every call, and every exception. */
import { fieldsOf, isObject } from '@witan/core';
import { isLocalhostFixed, isOwnContainer, SANDBOX, type Rules } from '@witan/kubernetes';
import {
  endpointText,
  targetsOfCall,
  type Mesh,
  type MeshIngress,
  type MeshWorkload,
} from '@witan/manifest';
import type { GraphEdge } from '@witan/telemetry';
import { isInPlace, unmetIn } from './conditions.ts';
import type { Initdata } from './documents.ts';
import { missingFor, when, type Statement } from './items.ts';

/** A call that a manifest allows, or that an update no longer allows. */
export interface MeshCall {
  readonly from: string;
  /** `SERVICE.NAMESPACE:PORT`, `*:PORT` for any pod address, or `*:*` for any port too. */
  readonly name: string;
  /** `WORKLOAD:PORT` of each workload that can answer. */
  readonly to: readonly string[];
  /** Set if only the member with this ordinal can answer. */
  readonly ordinal?: number;
  readonly change: 'none' | 'added' | 'removed';
}

const SIGNS = { none: ' ', added: '+', removed: '-' } as const;
const ANY_PORT = '*:*';
const OUTSIDE = '(outside the mesh)';
const API_SERVER = /^kubernetes\.default(\.|$)/;
const OBEYS_THE_HOST =
  'serves outside callers and may read the Kubernetes API; an ingress controller that takes its ' +
  'routes or certificates from there obeys the host';
const IN_MESH: Statement = [
  'ok',
  'in the mesh: traffic is mutual TLS between attested pods, but for its exceptions',
];
const NOT_ENFORCED: Statement = [
  'missing',
  'in the mesh, but no current guest policy keeps the host from bypassing it',
];

/** The calls of a manifest. */
export function callsOf(mesh: Mesh | undefined): readonly MeshCall[] {
  if (mesh === undefined) return [];
  const listed = [...mesh.workloads.values()].flatMap(({ name: from, calls, callsPods }) =>
    [
      ...calls.map((call) => {
        const { ordinal } = mesh.services.get(call.name) ?? {};
        const to = targetsOfCall(mesh, call);
        return { name: endpointText(call), to, ...(ordinal !== undefined && { ordinal }) };
      }),
      ...callsPods.map((call) => ({ name: `*:${call.port}`, to: [call] })),
    ].map((one): MeshCall => ({ from, ...one, to: one.to.map(endpointText), change: 'none' })),
  );
  const open = [...openApplications(mesh)].map(([from, names]): MeshCall => ({
    from,
    name: ANY_PORT,
    to: names.map((name) => `${name}:*`),
    change: 'none',
  }));
  return [...open, ...listed];
}

/** The workloads that may call each other at any port, by a description of their application. */
function openApplications({ workloads }: Mesh): ReadonlyMap<string, readonly string[]> {
  const open = [...workloads.values()].filter(({ applicationCalls }) => applicationCalls === 'any');
  const groups = Map.groupBy(open, ({ application }) =>
    application === undefined ? 'the unnamed application' : `application ${application}`,
  );
  return new Map(
    [...groups].map(([title, all]) => [title, all.map(({ name }) => name).toSorted()]),
  );
}

/** The calls of an update. A call that reaches other workloads or ports counts as replaced. */
export function changedCalls(
  before: Mesh | undefined,
  after: Mesh | undefined,
): readonly MeshCall[] {
  const [old, now] = [callsOf(before), callsOf(after)];
  const [oldKeys, keys] = [new Set(old.map(callText)), new Set(now.map(callText))];
  return [
    ...now.map((call): MeshCall =>
      oldKeys.has(callText(call)) ? call : { ...call, change: 'added' },
    ),
    ...old.flatMap((call): MeshCall[] =>
      keys.has(callText(call)) ? [] : [{ ...call, change: 'removed' }],
    ),
  ];
}

/** For the terminal. The manifest parser allows only DNS names, so no name can forge a line. */
export function describeCalls(calls: readonly MeshCall[]): string {
  if (calls.length === 0) return '';
  const lines = calls.map((call) => `  ${SIGNS[call.change]} ${callText(call)}\n`);
  return `Calls in the mesh (all others are denied)\n${lines.join('')}`;
}

function callText({ from, name, to, ordinal }: MeshCall): string {
  if (name === ANY_PORT) {
    const workloads = to.map((one) => one.slice(0, -':*'.length)).join(', ');
    return `in ${from}, these may call each other at any port: ${workloads}`;
  }
  const member = ordinal === undefined ? '' : ` (only ordinal ${ordinal})`;
  return `${from} may call ${name}, served by ${to.join(', ')}${member}`;
}

/** Every way in or out of a workload's pods that is not mutual TLS between attested pods. */
export function exceptionsOf(workload: MeshWorkload | undefined): readonly Statement[] {
  if (workload === undefined) return [];
  const { ingress, egress, udpIn, udpOut, udpNames, metrics, evidence } = workload;
  return [
    ...ingress.flatMap(ingressTexts),
    ...(workload.certificates ?? []).map(
      (name) =>
        `presents the public certificate ${name}; browsers verify no attestation, and only a ` +
        'CAA record keeps the host from getting its own',
    ),
    ...egress.map(
      (to) => `may connect to ${endpointText(to)}; the host can answer unless the program uses TLS`,
    ),
    ...(ingress.some(({ mode }) => mode !== 'clients') &&
    egress.some(({ name }) => API_SERVER.test(name))
      ? [OBEYS_THE_HOST]
      : []),
    ...udpIn.map((port) => `anyone can send unprotected UDP to port ${port}`),
    ...udpOut.map((port) => `may send unprotected UDP to port ${port} of any address`),
    ...udpNames.map((name) => `may look up ${name} at the host, to send it unprotected UDP`),
    ...(metrics ? ["anyone can read the proxy's metrics, which name its peers"] : []),
    ...(evidence ? ['application containers can request evidence of the pod on port 8006'] : []),
  ].map((text) => ['host', text]);
}

function ingressTexts({ port, mode, clients }: MeshIngress): readonly string[] {
  if (clients) return clients.map((key) => `the holder of key ${key} can connect to port ${port}`);
  return [
    mode === 'tls'
      ? `anyone can connect to port ${port}, over TLS without a client certificate`
      : `anyone can connect to port ${port}, and the mesh does not encrypt those connections`,
  ];
}

/** Whether the pods of one initdata document enforce what the manifest says of their workload. */
export function membershipOf(isListed: boolean, initdata: Initdata): readonly Statement[] {
  const { settings, rules } = initdata;
  if (!isObject(settings['mesh'])) {
    return isListed
      ? [['missing', 'pods without the mesh hold this identity, and accept and send plaintext']]
      : namesOutside(rules);
  }
  if (!isListed)
    return [['missing', 'the manifest has no mesh rules for these pods to start with']];
  const probes = [settings['mesh']['probes']].flat().filter(isObject).map(probeText);
  const problems = unmetIn(initdata)?.mesh ?? [];
  return [
    ...(problems.length > 0
      ? missingFor(problems, 'the mesh can be bypassed')
      : [isInPlace(initdata, 'mesh') ? IN_MESH : NOT_ENFORCED]),
    ...when(probes.length > 0, 'host', `anyone can trigger ${[...new Set(probes)].join(', ')}`),
  ];
}

function namesOutside(rules: Rules | undefined): readonly Statement[] {
  if (rules === undefined) return [];
  const pod = rules.state === 'current' ? rules.pod : undefined;
  const isFixed =
    pod !== undefined &&
    Object.keys(pod.containers).every(
      (name) => name === SANDBOX || isOwnContainer({ name }) || isLocalhostFixed(pod, name),
    );
  const extent = isFixed
    ? 'except localhost unless resolved with c-ares or DNS'
    : 'including localhost';
  return [['host', `not in the mesh: the host can redirect every name, ${extent}`]];
}

function probeText(probe: unknown): string {
  const { kind, port, path } = fieldsOf(probe);
  const request = kind === 'http' ? `GET ${String(path)}` : `a ${String(kind)} probe`;
  return `${request} on port ${String(port)}`;
}

/** One edge for each pair of workloads, and for each exception that leads in or out. */
export function graphOf(mesh: Mesh | undefined): readonly GraphEdge[] {
  if (mesh === undefined) return [];
  // A node for the application avoids an edge for every pair of its workloads.
  const open = [...openApplications(mesh)].flatMap(([title, names]) =>
    names.map((from) => ({ from, to: `(all of ${title})`, isException: false })),
  );
  const listed = [...mesh.workloads.values()].flatMap((workload) => {
    const { name, calls, callsPods, ingress, egress, udpIn, udpOut } = workload;
    const targets = [...calls.flatMap((call) => targetsOfCall(mesh, call)), ...callsPods];
    const outside = [...egress.map(endpointText), ...udpOut.map((port) => `UDP port ${port}`)];
    const isOpen = ingress.length + udpIn.length > 0;
    return [
      ...(isOpen ? [{ from: OUTSIDE, to: name, isException: true }] : []),
      ...[...new Set(targets.map((one) => one.name))].map((to) => ({
        from: name,
        to,
        isException: false,
      })),
      ...outside.map((to) => ({ from: name, to, isException: true })),
    ];
  });
  return [...open, ...listed];
}
