/**
 * Lists what a manifest allows an application, with one line for each pod, name, secret and rule.
 * Fields are included unless they are named here, so a new one is compared by default.
 */
import { hash } from 'node:crypto';
import { inKeyOrder } from '@witan/core';
import { endpointText, targetsOfCall } from '@witan/manifest';
import type { Mesh, MeshService, MeshWorkload, ValidatedManifest, Workload } from '@witan/manifest';

/** The lines that must stay, and those that owners may drop to retire pods or tighten rules. */
export interface Rules {
  readonly fixed: readonly string[];
  readonly droppable: readonly string[];
}

/** Which parts of a manifest are listed. */
export interface Scope {
  readonly has: (entry: Workload | MeshService) => boolean;
  /** Whether calls between two workloads are accepted at any port, and so need no line. */
  readonly mayCall: (from: string, to: string) => boolean;
}

export function rulesOf({ workloads, mesh, textBeside }: ValidatedManifest, scope: Scope): Rules {
  const own = [...workloads.values()].filter(scope.has);
  const meshed = own.flatMap(({ name }) => mesh?.workloads.get(name) ?? []);
  const pods = own.flatMap(({ name, referenceTexts }) =>
    referenceTexts.map((text) => `workload ${name} referenceValues ${hash('sha256', text)}`),
  );
  const open = meshed
    .filter(({ applicationCalls }) => applicationCalls === 'any')
    .map(({ name }) => `workload ${name} applicationCalls any`);
  const exceptions = meshed.flatMap(({ name, egress, ingress }) => [
    ...linesOf(`workload ${name} egress`, egress.map(endpointText)),
    ...ingress.flatMap(({ port, ...entry }) => linesOf(`workload ${name} ingress ${port}`, entry)),
  ]);
  // A Coordinator can vouch for any pod.
  const { coordinators } = JSON.parse(textBeside) as { readonly coordinators: readonly unknown[] };
  const builds = coordinators.map(
    (one) => `coordinators ${hash('sha256', JSON.stringify(one, inKeyOrder))}`,
  );
  const inMesh = mesh && [
    ...meshed.flatMap((one) => meshLines(mesh, one, scope)),
    ...[...mesh.services.values()].filter(scope.has).flatMap(serviceLines),
  ];
  return {
    fixed: [...own.flatMap(workloadLines), ...(inMesh ?? [])],
    droppable: [...builds, ...pods, ...open, ...exceptions],
  };
}

function workloadLines(workload: Workload): readonly string[] {
  const { name, text: _text, referenceValues: _values, referenceTexts: _texts, ...rest } = workload;
  // Owners rotate a secret by raising its version.
  const secrets = workload.secrets.map((one) => `${one.name} (${one.kind})`);
  return linesOf(`workload ${name}`, { ...rest, secrets });
}

function meshLines(mesh: Mesh, workload: MeshWorkload, { mayCall }: Scope): readonly string[] {
  const { name, address: _address, observed: _seen, applicationCalls: _rule, ...rest } = workload;
  const externalCalls = (workload.externalCalls ?? []).map(endpointText);
  const calls = workload.calls.filter((call) => !externalCalls.includes(endpointText(call)));
  return linesOf(`workload ${name}`, {
    ...rest,
    externalCalls,
    calls: calls.flatMap((call) =>
      targetsOfCall(mesh, call)
        .filter((to) => !mayCall(name, to.name))
        .map((to) => `${endpointText(call)} at ${endpointText(to)}`),
    ),
    callsPods: workload.callsPods.filter((to) => !mayCall(name, to.name)).map(endpointText),
    // These are droppable.
    egress: [],
    ingress: [],
  });
}

function serviceLines({ name, address: _address, ...rest }: MeshService): readonly string[] {
  return linesOf(`Service ${name}`, {
    ...rest,
    callers: rest.callers ?? [],
    ports: rest.ports.flatMap(({ port, targets }) =>
      targets.map((to) => `${port} at ${endpointText(to)}`),
    ),
    members: rest.members.map(({ address: _own, ...member }) => member),
  });
}

function linesOf(path: string, value: unknown): readonly string[] {
  const line = (one: unknown): string =>
    `${path} ${typeof one === 'string' ? one : JSON.stringify(one)}`;
  if (Array.isArray(value)) return value.map(line);
  if (typeof value !== 'object' || value === null) return [line(value ?? null)];
  return Object.entries(value).flatMap(([key, one]) => linesOf(`${path} ${key}`, one));
}
