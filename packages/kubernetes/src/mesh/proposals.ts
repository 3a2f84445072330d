/** Proposes the calls that a pod's settings name, and those between the members of a cluster. */
import { endpointText, isReservedMeshPort, type MeshEndpoint } from '@witan/manifest';
import type { FindContents } from '../policy/contents.ts';
import { linkedServices, mentionsOf, UNKNOWN_VALUE, type Mention } from './mentions.ts';
import type { NamedPod, PlannedService } from './services.ts';

/** The Services of the mesh by `NAME.NAMESPACE`. */
export type Services = ReadonlyMap<string, PlannedService>;

/** What a workload probably needs. */
export interface Proposals {
  /** Each as `NAME.NAMESPACE` and port. */
  readonly calls: readonly MeshEndpoint[];
  /** Members that find each other by name often continue by pod address. */
  readonly callsPods: readonly MeshEndpoint[];
  /** Services that it names without saying which of their ports it uses. */
  readonly unclear: readonly PlannedService[];
}

/** A Service, or one of the pods below it. */
interface Named<Service> {
  readonly service: Service;
  readonly member: string | undefined;
}

/** The Service that a name means in a namespace, with or without `.svc` and the cluster domain. */
export function serviceOf<Service>(
  services: ReadonlyMap<string, Service>,
  name: string,
  namespace: string,
): Service | undefined {
  const short = name.replace(/^([^.]+\.[^.]+)\.svc(\..+)?$/, '$1');
  return services.get(short.includes('.') ? short : `${short}.${namespace}`);
}

/** The Services that a pod's settings name. */
export function servicesNamed<Service>(
  { pod }: NamedPod,
  services: ReadonlyMap<string, Service>,
  contents: FindContents,
): readonly Mention<Named<Service>>[] {
  const find = (labels: readonly string[]): Service | undefined => {
    const [name = '', namespace = pod.namespace, ...rest] = labels;
    // A variable after a Service's name is the namespace, and perhaps the domain too.
    const known = [name, namespace === UNKNOWN_VALUE ? pod.namespace : namespace, ...rest];
    return serviceOf(services, known.join('.'), pod.namespace);
  };
  const resolve = (host: string): Named<Service> | undefined => {
    const labels = host.split('.');
    const [whole, parent] = [find(labels), find(labels.slice(1))];
    if (whole !== undefined) return { service: whole, member: undefined };
    const [member = ''] = labels;
    const isMember = /-[0-9]+$/.test(member) || member.includes(UNKNOWN_VALUE);
    return parent !== undefined && isMember ? { service: parent, member } : undefined;
  };
  const linked = linkedServices(pod, contents).flatMap((name) => resolve(name) ?? []);
  return [
    ...mentionsOf(pod, contents, resolve),
    ...linked.map((found) => ({ found, port: undefined, hints: [], isAddress: true })),
  ].filter(({ port = 1 }) => port >= 1 && port <= 65_535 && !isReservedMeshPort(port));
}

export function proposeCalls(
  workload: NamedPod,
  services: Services,
  contents: FindContents,
): Proposals {
  const serves = (to: MeshEndpoint): boolean => to.name === workload.name;
  const isOwn = ({ ports }: PlannedService): boolean =>
    ports.some((one) => one.targets.some(serves));
  const isPeers = (service: PlannedService): boolean => isHeadless(service) && isOwn(service);
  const ports = new Map<PlannedService, ReadonlySet<number>>();
  const propose = (service: PlannedService, some: readonly number[]): void => {
    ports.set(service, new Set([...(ports.get(service) ?? []), ...some]));
  };
  for (const { found, port, hints, isAddress } of servicesNamed(workload, services, contents)) {
    const { service, member } = found;
    const all = service.ports.map((one) => one.port);
    if (member !== undefined && !isHeadless(service)) continue;
    // Programs often have their own Service's name in a variable for logs or traces.
    const isShared = service.ports.some(({ targets }) => !targets.every(serves));
    if (isOwn(service) && !isAddress && member === undefined && !(isPeers(service) && isShared)) {
      continue;
    }
    const hint = hints.find((one) => all.includes(one));
    if (port !== undefined) {
      if (all.includes(port) || isHeadless(service)) propose(service, [port]);
    } else if (hint !== undefined) propose(service, [hint]);
    else propose(service, all.length === 1 || isPeers(service) ? all : []);
  }
  // The members of a StatefulSet may know each other's names and ports without any setting.
  for (const service of services.values()) {
    if (service.members.filter((one) => one.workload === workload.name).length < 2) continue;
    const own = service.ports.filter(({ targets }) => targets.some(serves));
    propose(
      service,
      own.map(({ port }) => port),
    );
  }
  const callsPods = [...ports].flatMap(([service, some]) =>
    isPeers(service) ? service.ports.flatMap((one) => (some.has(one.port) ? one.targets : [])) : [],
  );
  return {
    calls: [...ports].flatMap(([{ name }, some]) => [...some].map((port) => ({ name, port }))),
    callsPods: [...new Map(callsPods.map((one) => [endpointText(one), one])).values()],
    unclear: [...ports].flatMap(([one, some]) => (some.size === 0 && isCallable(one) ? one : [])),
  };
}

/** False for a Service that has only UDP ports. */
export function isCallable(service: PlannedService): boolean {
  return service.ports.length > 0 || isHeadless(service);
}

/** Whether the Service's name stands for the addresses of its pods. */
export function isHeadless({ name, headless }: PlannedService): boolean {
  return headless === name.split('.')[0];
}
