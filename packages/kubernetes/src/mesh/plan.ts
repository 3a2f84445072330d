/** Derives the manifest's `mesh` section from a deployment's Services and annotations. */
import { coveredServices, DEFAULT_CLUSTER_DOMAIN, endpointText } from '@witan/manifest';
import type { Mesh, MeshEndpoint, MeshService, MeshWorkload } from '@witan/manifest';
import { objectDraftOf, type Drafts } from '../drafts.ts';
import { invalid, type Fields, type Located } from '../fields.ts';
import type { KubernetesObject } from '../objects.ts';
import { isBuiltIn } from '../pods.ts';
import type { FindContents } from '../policy/contents.ts';
import { attempt, type Report } from '../report.ts';
import type { SourceDocument } from '../yaml-source.ts';
import { addressAllocator, type AddressOf } from './addresses.ts';
import { checkPort, type MeshWishes } from './annotations.ts';
import { applicationRule, withApplicationCalls } from './application-calls.ts';
import type { ApplicationCallInputs } from './application-calls.ts';
import { proposeCalls, serviceOf, serviceVariables, type Services } from './proposals.ts';
import { isBehind, planService, readService, twinOf } from './services.ts';
import type { FoundService, NamedPod, PlannedService } from './services.ts';

/** A confidential pod, with its settings if it is in the mesh. */
export interface Candidate extends NamedPod {
  readonly wishes: MeshWishes | undefined;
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

type Member = Candidate & { readonly wishes: MeshWishes };

/** Updates the drafts of the twin Services that an earlier run added. */
export function planMesh(candidates: readonly Candidate[], inputs: MeshInputs): MeshPlan {
  const { former, report } = inputs;
  const members = candidates.filter((one): one is Member => one.wishes !== undefined);
  const warnings = candidates
    .filter(({ name, wishes }) => wishes === undefined && former?.workloads.has(name) === true)
    .map(({ name }) => `workload ${name} leaves the mesh; its running pods lose all connections`);
  if (members.length === 0) return { mesh: undefined, twins: [], warnings };
  const { services, twins } = planServices(candidates, members, inputs, warnings);
  const addressOf = addressAllocator(former);
  const names = new Set(members.map(({ name }) => name));
  const mesh = attempt(report, (): Mesh => {
    const known = {
      clusterDomain: former?.clusterDomain ?? DEFAULT_CLUSTER_DOMAIN,
      services: new Map([...services].map(([name, one]) => [name, withAddresses(one, addressOf)])),
    };
    const findCovered = coveredServices(known);
    const context = { ...inputs, services, names, addressOf, findCovered, warnings };
    const workloads = new Map(members.map((one) => [one.name, workloadOf(one, context)]));
    return withApplicationCalls({ ...known, workloads }, inputs, warnings);
  });
  return { mesh, twins, warnings };
}

function planServices(
  candidates: readonly Candidate[],
  members: readonly Member[],
  { objects, namespace, drafts, report }: MeshInputs,
  warnings: string[],
): { readonly services: Services; readonly twins: MeshPlan['twins'] } {
  const found = objects
    .filter(({ kind, apiVersion }) => kind === 'Service' && isBuiltIn(apiVersion))
    .flatMap((object) => attempt(report, () => readService(object, namespace)) ?? []);
  const byName = new Map(found.map((one) => [`${one.name}.${one.namespace}`, one]));
  const services = new Map<string, PlannedService>();
  const twins: MeshPlan['twins'][number][] = [];
  const plan = (service: FoundService): void => {
    const behind = members.filter(({ pod }) => isBehind(service, pod));
    if (service.isTwin || behind.length === 0) return;
    const planned = planService(service, behind);
    services.set(planned.name, planned);
    warnings.push(...warningsOf(service, candidates));
    if (planned.headless === undefined || planned.headless === service.name) return;
    const existing = byName.get(`${planned.headless}.${service.namespace}`);
    const fields = twinOf(service, existing);
    if (existing === undefined) twins.push({ beside: service.object.document, fields });
    else Object.assign(objectDraftOf(existing.object, drafts).value, { spec: fields['spec'] });
  };
  for (const service of byName.values()) attempt(report, () => plan(service));
  return { services, twins };
}

function warningsOf(service: FoundService, candidates: readonly Candidate[]): readonly string[] {
  const title = `Service ${service.namespace}/${service.name}`;
  const outside = candidates.filter(({ wishes, pod }) => !wishes && isBehind(service, pod));
  return outside.map(({ name }) => `${title} also selects ${name}, which the mesh cannot call`);
}

interface Context extends MeshInputs {
  readonly services: Services;
  readonly names: ReadonlySet<string>;
  readonly addressOf: AddressOf;
  readonly findCovered: ReturnType<typeof coveredServices>;
  readonly warnings: string[];
}

function workloadOf(member: Member, context: Context): MeshWorkload {
  const { name, pod, wishes } = member;
  const { services, names, report } = context;
  const { namespace } = pod;
  const listed = wishes.calls.flatMap(
    (call) => attempt(report, () => resolveCall(call, namespace, services)) ?? [],
  );
  const calls = new Map(listed.map((call) => [endpointText(call), call]));
  const proposed = proposeCalls(member, services, context.contentsIn(namespace)).filter(
    (call) => !calls.has(endpointText(call)),
  );
  if (wishes.allowsProposals) for (const call of proposed) calls.set(endpointText(call), call);
  else if (proposed.length > 0 && applicationRule(context) !== 'any') {
    const list = proposed.map((call) => endpointText(call).replace(`.${namespace}:`, ':'));
    context.warnings.push(
      `workload ${name} names Services that it may not call; to allow them, add ` +
        `"${list.join(', ')}" to its annotation witan.dev/calls`,
    );
  }
  const callsPods = wishes.callsPods.flatMap(
    (call) => attempt(report, () => resolvePodCall(call, names)) ?? [],
  );
  const egress = wishes.egress.flatMap(
    (entry) => attempt(report, () => checkEgress(entry, namespace, context)) ?? [],
  );
  context.warnings.push(...missingVariables(member, context));
  const { ingress, firewall } = wishes;
  const rules = { calls: [...calls.values()], callsPods, ingress, egress, ...firewall };
  const unset = { application: undefined, applicationCalls: undefined, observed: [] };
  return { name, namespace, address: context.addressOf(name), ...rules, ...unset };
}

function checkEgress(
  { value, path }: Located<MeshEndpoint>,
  namespace: string,
  { findCovered }: Context,
): MeshEndpoint {
  const covered = findCovered(value, namespace);
  if (covered === undefined) return value;
  const expected = `a destination outside the mesh; the Service ${covered} needs witan.dev/calls`;
  throw invalid({ path, value: endpointText(value) }, expected);
}

/** The mesh turns service links off, and sets their variables only for the template's calls. */
function missingVariables({ name, pod, wishes }: Member, context: Context): readonly string[] {
  return [...serviceVariables(pod, context.contentsIn(pod.namespace))]
    .filter(([, host]) => context.services.has(`${host}.${pod.namespace}`))
    .filter(([, host]) => !wishes.templateCalls.some((call) => call.name === host))
    .map(
      ([variable, host]) =>
        `workload ${name} uses ${variable}, which the mesh sets only if witan.dev/calls on the ` +
        `pod template lists ${host}:PORT`,
    );
}

function resolveCall(
  { value, path }: Located<MeshEndpoint>,
  namespace: string,
  services: Services,
): MeshEndpoint {
  const given = { path, value: endpointText(value) };
  const service = serviceOf(services, value.name, namespace);
  if (service === undefined) {
    const expected = 'a Service in the files that selects pods in the mesh, or witan.dev/egress';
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
