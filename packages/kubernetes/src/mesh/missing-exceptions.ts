/** Warns of traffic that a pod's settings name, and that no call within the files can carry. */
import { egressSynonyms, isLabel, isReservedMeshPort } from '@witan/manifest';
import type { Mesh, MeshServicePort, MeshWorkload } from '@witan/manifest';
import type { FindContents } from '../policy/contents.ts';
import { MESH_ANNOTATIONS } from './annotations.ts';
import { mentionsOf, UNKNOWN_VALUE, type Mention } from './mentions.ts';
import { CALLERS_ANNOTATION } from './other-applications.ts';
import { externalNameOf, outsideAdvice } from './outside-services.ts';
import { servicesNamed } from './proposals.ts';
import type { FoundService, NamedPod } from './services.ts';

/** The deployment around the mesh. */
export interface ExceptionInputs {
  /** All Services in the files, by `NAME.NAMESPACE`. */
  readonly byName: ReadonlyMap<string, FoundService>;
  readonly udpPorts: ReadonlyMap<FoundService, readonly MeshServicePort[]>;
  readonly contentsIn: (namespace: string) => FindContents;
  /** The mesh of the active manifest. */
  readonly former: Mesh | undefined;
  readonly application?: string | undefined;
}

interface Scope extends ExceptionInputs {
  readonly mesh: Mesh;
  readonly workload: MeshWorkload;
}

const DNS_PORT = 53;
const SERVICE_NAME = /^(?:[^.]+\.)?([^.]+\.[^.]+)\.svc(?:\.|$)/;
/** The sidecar resolves the DNS Services, and role bindings tell who needs the API server. */
const BUILT_IN = /^kubernetes\.default$|dns.*\.(?:kube-system|openshift-dns)$/;

export function missingExceptions(
  mesh: Mesh,
  member: NamedPod,
  inputs: ExceptionInputs,
): readonly string[] {
  const workload = mesh.workloads.get(member.name);
  if (workload === undefined) return [];
  const scope = { ...inputs, mesh, workload };
  const contents = inputs.contentsIn(member.pod.namespace);
  const inFiles = servicesNamed(member, inputs.byName, contents).flatMap((mention) => {
    const one = { ...mention, found: mention.found.service };
    return missingUdp(one, scope) ?? missingEgress(one, scope);
  });
  const elsewhere = mentionsOf(member.pod, contents, serviceNameIn)
    .filter(({ found }) => !inputs.byName.has(found) && !BUILT_IN.test(found))
    .flatMap((mention) => missingForUnknown(mention, scope));
  return [...new Set([...inFiles, ...elsewhere])].map((text) => `workload ${member.name} ${text}`);
}

/** `NAME.NAMESPACE`, if a host name is clearly that of a Service. */
function serviceNameIn(host: string): string | undefined {
  const name = SERVICE_NAME.exec(host)?.[1];
  return name?.includes(UNKNOWN_VALUE) === false && name.split('.').every(isLabel)
    ? name
    : undefined;
}

/** @returns undefined unless the pod seems to use a UDP port of the Service */
function missingUdp(
  { found: service, port, hints }: Mention<FoundService>,
  { mesh, workload, udpPorts }: Scope,
): readonly string[] | undefined {
  const all = (udpPorts.get(service) ?? []).filter((one) => one.port !== DNS_PORT);
  const hasNoTcp = mesh.services.get(`${service.name}.${service.namespace}`)?.ports.length === 0;
  const used = all.filter((one) =>
    port === undefined ? hasNoTcp || hints.includes(one.port) : one.port === port,
  );
  if (used.length === 0) return undefined;
  const { udpIn, udpOut } = MESH_ANNOTATIONS;
  return used.flatMap((one) => {
    const closed = one.targets.filter(
      (to) => mesh.workloads.get(to.name)?.udpIn.includes(to.port) === false,
    );
    const steps = [
      ...(workload.udpOut.includes(one.port)
        ? []
        : [`"${udpOut}: ${one.port}" on ${workload.name}`]),
      ...closed.map((to) => `"${udpIn}: ${to.port}" on ${to.name}`),
    ];
    if (steps.length === 0 || isReservedMeshPort(one.port)) return [];
    return (
      `names UDP port ${one.port} of the Service ${service.name}, and the mesh drops UDP; to ` +
      `allow it unprotected, set ${steps.join(' and ')}, in the pod template`
    );
  });
}

/** For a Service in the files whose pods, if any, are outside the mesh. */
function missingEgress(mention: Mention<FoundService>, scope: Scope): readonly string[] {
  const { found: service, port, hints } = mention;
  const name = `${service.name}.${service.namespace}`;
  if (scope.mesh.services.has(name) || hasEgress({ ...mention, found: name }, scope)) return [];
  const target = serviceNameIn(externalNameOf(service) ?? '');
  const call = target && callAdvice({ ...mention, found: target }, scope);
  const start = `names the Service ${service.name}`;
  if (call) return [`${start}, an ExternalName for ${target}; use that name, with ${call}`];
  return port === DNS_PORT
    ? []
    : [`${start}, which needs ${outsideAdvice(service, port ?? hints[0])}`];
}

function missingForUnknown(mention: Mention<string>, scope: Scope): readonly string[] {
  const { found: name, port = mention.hints[0] } = mention;
  const { externalCalls = [], udpNames } = scope.workload;
  const isListed =
    hasEgress(mention, scope) ||
    externalCalls.some((call) => call.name === name) ||
    udpNames.some((one) => covers(one, name, scope));
  if (isListed || port === DNS_PORT || (port ?? 1) < 1 || (port ?? 1) > 65_535) return [];
  const egress = `"${MESH_ANNOTATIONS.egress}: ${name}.svc:${port ?? 'PORT'}"`;
  const advice = callAdvice(mention, scope) ?? `${egress} if it is outside the mesh`;
  return [`names the Service ${name}, which is not in the files; it needs ${advice}`];
}

/** @returns undefined unless another application has the Service in the mesh */
function callAdvice(
  { found: name, port, hints }: Mention<string>,
  { former, application }: Scope,
): string | undefined {
  const service = former?.services.get(name);
  if (service === undefined || service.application === application) return undefined;
  const call = `${name}:${port ?? hints[0] ?? service.ports[0]?.port ?? 'PORT'}`;
  const callers = `"${CALLERS_ANNOTATION}: ${application ?? '*'}"`;
  return `"${MESH_ANNOTATIONS.calls}: ${call}", and ${callers} on that Service`;
}

function hasEgress({ found: name, port }: Mention<string>, scope: Scope): boolean {
  return scope.workload.egress.some(
    (one) => (port ?? one.port) === one.port && covers(one.name, name, scope),
  );
}

/** Whether the name in an exception is that of a Service or of its pods, or a wildcard over it. */
function covers(entry: string, service: string, { workload, mesh }: Scope): boolean {
  const { clusterDomain } = mesh;
  const [full = entry] = egressSynonyms(entry, { namespace: workload.namespace, clusterDomain });
  const own = `.${service}.svc.${clusterDomain}`;
  const isAbove = full.startsWith('*.') && `${own}.`.includes(`${full.slice(1)}.`);
  return isAbove || `.${full}`.endsWith(own);
}
