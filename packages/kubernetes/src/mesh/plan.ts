/** Derives the manifest's `mesh` section from a deployment's Services and annotations. */
import {
  addressRangeOf,
  coveredServices,
  DEFAULT_CLUSTER_DOMAIN,
  endpointText,
} from '@witan/manifest';
import type {
  Mesh,
  MeshEndpoint,
  MeshService,
  MeshServicePort,
  MeshWorkload,
} from '@witan/manifest';
import { objectDraftOf, type Drafts } from '../objects/drafts.ts';
import { invalid, type Fields, type Located } from '../fields.ts';
import { fromEach, named as withMetadata } from '../objects/named.ts';
import type { KubernetesObject } from '../objects/objects.ts';
import { isBuiltIn } from '../objects/pods.ts';
import type { FindContents } from '../policy/contents.ts';
import { attempt, type Report } from '../report.ts';
import type { SourceDocument } from '../yaml/source.ts';
import { addressAllocator, type AddressOf } from './addresses.ts';
import { checkPort, type MeshAnnotations } from './annotations.ts';
import { withApplicationCalls } from './application-calls.ts';
import type { ApplicationCallInputs } from './application-calls.ts';
import { withProposedCalls } from './missing-calls.ts';
import { callersOf, externalCall } from './other-applications.ts';
import { aliasOf, findService, leadsOutside, outsideAdvice } from './outside-services.ts';
import { udpServiceNames, withExternalNames } from './outside-services.ts';
import { serviceOf, servicesNamed, type Services } from './proposals.ts';
import type { ExceptionInputs } from './missing-exceptions.ts';
import { selectorOf, SERVED_BY, type Selection } from './selection.ts';
import { planService, readService, twinOf, udpPortsOf } from './services.ts';
import type { FoundService, NamedPod, PlannedService } from './services.ts';

/** A confidential pod, with its settings if it is in the mesh. */
export interface Candidate extends NamedPod {
  readonly requested: MeshAnnotations | undefined;
}

/** The deployment around the pods. */
export interface MeshInputs extends ApplicationCallInputs {
  readonly objects: readonly KubernetesObject[];
  readonly namespace: string;
  readonly contentsIn: (namespace: string) => FindContents;
  readonly drafts: Drafts;
  readonly report: Report;
}

/** The mesh of a deployment. */
export interface MeshPlan {
  /** Undefined if no pod is in the mesh. */
  readonly mesh: Mesh | undefined;
  /** Services to add, each in the file of a document. */
  readonly twins: readonly { readonly beside: SourceDocument; readonly fields: Fields }[];
  readonly warnings: readonly string[];
}

interface PlannedServices extends Pick<ExceptionInputs, 'byName' | 'udpPorts'> {
  readonly services: Services;
  /** All Services in the files. */
  readonly found: readonly FoundService[];
  /** Those that lead to something else than pods. */
  readonly outside: readonly FoundService[];
}

type Member = Candidate & { readonly requested: MeshAnnotations };

/** Updates the drafts of the twin Services that an earlier run added. */
export function planMesh(candidates: readonly Candidate[], inputs: MeshInputs): MeshPlan {
  const { former, report } = inputs;
  const members = candidates.filter((one): one is Member => one.requested !== undefined);
  const warnings = candidates
    .filter(
      ({ name, requested }) => requested === undefined && former?.workloads.has(name) === true,
    )
    .map(({ name }) => `workload ${name} leaves the mesh; its running pods lose all connections`);
  if (members.length === 0) return { mesh: undefined, twins: [], warnings };
  const { twins, ...planned } = planServices(candidates, members, inputs, warnings);
  const { services } = planned;
  const addressOf = addressAllocator(former);
  const names = new Set(members.map(({ name }) => name));
  const mesh = attempt(report, (): Mesh => {
    const known = {
      clusterDomain: former?.clusterDomain ?? DEFAULT_CLUSTER_DOMAIN,
      services: new Map([...services].map(([name, one]) => [name, withAddresses(one, addressOf)])),
    };
    const findCovered = coveredServices(known);
    const context = { ...inputs, ...planned, names, addressOf, findCovered, warnings };
    const workloads = new Map(members.map((one) => [one.name, workloadOf(one, context)]));
    const listed = withApplicationCalls({ ...known, workloads }, inputs, warnings);
    return withProposedCalls(listed, { ...context, members });
  });
  return { mesh, twins, warnings };
}

function planServices(
  candidates: readonly Candidate[],
  members: readonly Member[],
  { objects, namespace, contentsIn, drafts, report }: MeshInputs,
  warnings: string[],
): PlannedServices & Pick<MeshPlan, 'twins'> {
  const found = objects
    .filter(({ kind, apiVersion }) => kind === 'Service' && isBuiltIn(apiVersion))
    .flatMap((object) => attempt(report, () => readService(object, namespace)) ?? []);
  const byName = new Map(found.map((one) => [`${one.name}.${one.namespace}`, one]));
  const services = new Map<string, PlannedService>();
  const twins: MeshPlan['twins'][number][] = [];
  const select = selectorOf(candidates, objects, namespace);
  const called = Map.groupBy(
    members.flatMap((one) => attempt(report, () => portsCalled(one, byName, contentsIn)) ?? []),
    ({ service }) => service,
  );
  const udpPorts = new Map<FoundService, readonly MeshServicePort[]>();
  const plan = (service: FoundService): void => {
    const selection = select(service);
    udpPorts.set(service, attempt(ignore, () => udpPortsOf(service, selection.behind)) ?? []);
    const behind = selection.behind.filter(({ requested }) => requested !== undefined);
    if (selection.isUnmatched && !service.isTwin) warnings.push(unmatched(service));
    if (service.isTwin || behind.length === 0) return;
    const ports = (called.get(service) ?? []).map(({ port }) => port);
    const planned = planService(service, { ...selection, behind }, ports);
    const callers = callersOf(service);
    services.set(planned.name, { ...planned, ...(callers.length > 0 && { callers }) });
    warnings.push(...warningsOf(service, selection));
    if (planned.headless === undefined || planned.headless === service.name) return;
    const existing = byName.get(`${planned.headless}.${service.namespace}`);
    const fields = twinOf(service, existing);
    if (existing === undefined) twins.push({ beside: service.object.document, fields });
    else Object.assign(objectDraftOf(existing.object, drafts).value, { spec: fields['spec'] });
  };
  for (const service of byName.values()) attempt(report, () => plan(service));
  const outside = found.filter((service) => {
    const name = `${service.name}.${service.namespace}`;
    if (services.has(name) || !attempt(report, () => leadsOutside(service))) return false;
    const alias = aliasOf(service, services);
    if (alias !== undefined) services.set(name, alias);
    return alias === undefined;
  });
  return { services, found, byName, udpPorts, outside, twins };
}

/** A UDP port that the mesh reserves is no obstacle to the TCP ports beside it. */
function ignore(): void {}

function unmatched({ name, namespace }: FoundService): string {
  return (
    `Service ${namespace}/${name} selects no pod in the files, so it is not in the mesh; if pods ` +
    `get its labels at run time, name their workloads in its annotation ${SERVED_BY}`
  );
}

/** A headless Service gets every port at which it is called, even if no pod declares it. */
function portsCalled(
  member: Member,
  services: ReadonlyMap<string, FoundService>,
  contentsIn: MeshInputs['contentsIn'],
): readonly { readonly service: FoundService | undefined; readonly port: number }[] {
  const { pod, requested } = member;
  const named = requested.allowsProposals
    ? servicesNamed(member, services, contentsIn(pod.namespace))
    : [];
  return [
    ...requested.calls.map(({ value: { name, port } }) => ({
      service: serviceOf(services, name, pod.namespace),
      port,
    })),
    ...named.flatMap(({ found, port }) =>
      port === undefined ? [] : { service: found.service, port },
    ),
  ];
}

function warningsOf(
  { name, namespace }: FoundService,
  { behind, roles }: Selection<Candidate>,
): readonly string[] {
  const title = `Service ${namespace}/${name}`;
  const namesOf = (isMeshed: boolean): readonly string[] =>
    behind.filter(({ requested }) => (requested !== undefined) === isMeshed).map((one) => one.name);
  const byRole =
    `${title} selects the label ${roles.join(', ')}, which is not attested; ` +
    `the host can choose any pod of ${namesOf(true).join(', ')} for it`;
  return [
    ...(roles.length > 0 ? [byRole] : []),
    ...namesOf(false).map((other) => `${title} also selects ${other}, which the mesh cannot call`),
  ];
}

interface Context extends MeshInputs, PlannedServices {
  readonly names: ReadonlySet<string>;
  readonly addressOf: AddressOf;
  readonly findCovered: ReturnType<typeof coveredServices>;
  readonly warnings: string[];
}

function workloadOf(member: Member, context: Context): MeshWorkload {
  const { name, pod, requested } = member;
  const { names, report } = context;
  const { namespace } = pod;
  const external = requested.calls.flatMap(({ value }) => externalCall(value, context) ?? []);
  const externalCalls = [...new Map(external.map((call) => [endpointText(call), call])).values()];
  const listed = requested.calls
    .filter(({ value }) => externalCall(value, context) === undefined)
    .flatMap((call) => attempt(report, () => resolveCall(call, namespace, context)) ?? []);
  const calls = new Map(listed.map((call) => [endpointText(call), call]));
  const callsPods = requested.callsPods.flatMap(
    (call) => attempt(report, () => resolvePodCall(call, names)) ?? [],
  );
  const egress = withExternalNames(
    requested.egress.flatMap(
      (one) => attempt(report, () => checkEgress(one, member, context)) ?? [],
    ),
    context.outside,
  );
  // The name of a Service that the pod calls resolves anyway.
  const byPort = attempt(report, () => udpServiceNames(context.found, requested.firewall.udpOut));
  const udpNames = [...new Set([...requested.udpNames, ...(byPort ?? [])])].filter(
    (host) => !listed.some((call) => `${call.name}.svc` === host),
  );
  const certificates = requested.certificates.flatMap(
    (one) => attempt(report, () => checkCertificate(one, context)) ?? [],
  );
  const { ingress, firewall } = requested;
  const rules = { calls: [...calls.values()], callsPods, ingress, egress, udpNames, ...firewall };
  const unset = { application: undefined, applicationCalls: undefined, observed: [] };
  return {
    name,
    namespace,
    address: context.addressOf(name),
    ...rules,
    ...unset,
    ...(certificates.length > 0 && { certificates }),
    ...(externalCalls.length > 0 && { externalCalls }),
  };
}

/** The values of a Secret in the files belong to a revision, so a rollback would undo a renewal. */
function checkCertificate(name: Located<string>, { objects, namespace }: Context): string {
  const isDefined = fromEach(objects, (one) => [withMetadata(one, namespace)]).some(
    (one) => one.type === 'Secret' && `${one.namespace}/${one.name}` === name.value,
  );
  if (!isDefined) return name.value;
  throw invalid(name, 'a name that no Secret in the files has; use witan certificate set');
}

function checkEgress(
  { value, path }: Located<MeshEndpoint>,
  { pod: { namespace }, requested }: Member,
  { findCovered }: Context,
): MeshEndpoint {
  if (
    addressRangeOf(value.name) &&
    requested.callsPods.some((one) => one.value.port === value.port)
  ) {
    const expected =
      'a host name, because witan.dev/calls-pods has ' + `port ${value.port} of every address`;
    throw invalid({ path, value: endpointText(value) }, expected);
  }
  const covered = findCovered(value, namespace);
  if (covered === undefined) return value;
  const expected = `a destination outside the mesh; the Service ${covered} needs witan.dev/calls`;
  throw invalid({ path, value: endpointText(value) }, expected);
}

function resolveCall(
  { value, path }: Located<MeshEndpoint>,
  namespace: string,
  { services, outside }: Context,
): MeshEndpoint {
  const given = { path, value: endpointText(value) };
  const other = findService(outside, value.name, namespace);
  if (other !== undefined) throw invalid(given, outsideAdvice(other, value.port));
  const service = serviceOf(services, value.name, namespace);
  if (service === undefined) {
    const expected =
      'a Service in the files that selects pods in the mesh, or witan.dev/egress; with ' +
      '--application, also SERVICE.NAMESPACE:PORT of another application';
    throw invalid(given, expected);
  }
  const ports = service.ports.map(({ port }) => port);
  if (ports.includes(value.port)) return { name: service.name, port: value.port };
  throw invalid(given, `a TCP port of the Service ${service.name}: ${ports.join(', ') || 'none'}`);
}

function resolvePodCall(
  { value, path }: Located<MeshEndpoint>,
  names: ReadonlySet<string>,
): MeshEndpoint {
  const given = { path, value: endpointText(value) };
  if (!names.has(value.name)) throw invalid(given, 'a workload in the mesh');
  return { name: value.name, port: checkPort(given, value.port) };
}

function withAddresses(service: PlannedService, addressOf: AddressOf): MeshService {
  const members = service.members.map((member) => ({
    ...member,
    address: addressOf(`${member.name}.${service.name}`),
  }));
  return { ...service, address: addressOf(service.name), members };
}
