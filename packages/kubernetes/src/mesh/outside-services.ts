/** Services whose names a pod needs although no call in the mesh leads to them. */
import { egressCovers, endpointText, type MeshEndpoint } from '@witan/manifest';
import { asFields, optionalList } from '../fields.ts';
import { mapIn, textIn } from '../objects/pods.ts';
import { numberIn } from '../policy/container/security.ts';
import { serviceOf, type Services } from './proposals.ts';
import { SERVED_BY } from './selection.ts';
import type { FoundService, PlannedService } from './services.ts';

/** The target of an ExternalName Service; undefined for any other. */
export function externalNameOf({ spec }: FoundService): string | undefined {
  if (textIn(spec, 'type') !== 'ExternalName') return undefined;
  return textIn(spec, 'externalName')?.toLowerCase().replace(/\.$/, '');
}

/** An ExternalName for a Service or member in the mesh leads to the same workloads. */
export function aliasOf(service: FoundService, services: Services): PlannedService | undefined {
  const pattern = /^(?:([^.]+)\.)?([^.]+\.[^.]+)\.svc\./;
  const [, host, name = ''] = pattern.exec(externalNameOf(service) ?? '') ?? [];
  const target = services.get(name);
  const member = target?.members.find((one) => one.name === host);
  if (target === undefined || (host !== undefined && member === undefined)) return undefined;
  const isBehind = (to: MeshEndpoint): boolean => to.name === (member?.workload ?? to.name);
  const ports = target.ports
    .map((port) => ({ ...port, targets: port.targets.filter(isBehind) }))
    .filter(({ targets }) => targets.length > 0);
  const ordinal = member?.ordinal ?? target.ordinal;
  const own = `${service.name}.${service.namespace}`;
  return { ...target, name: own, headless: undefined, ordinal, ports, members: [] };
}

/** Whether the cluster sends a Service's traffic to something else than pods that it selects. */
export function leadsOutside(service: FoundService): boolean {
  const hasSelector = Object.keys(mapIn(service.spec, 'selector').value).length > 0;
  return externalNameOf(service) !== undefined || !hasSelector;
}

/** Adds the ExternalName Services of each destination, because programs use their names. */
export function withExternalNames(
  egress: readonly MeshEndpoint[],
  outside: readonly FoundService[],
): readonly MeshEndpoint[] {
  const aliases = outside.flatMap((service) =>
    egress
      .filter(({ name }) => egressCovers(name, externalNameOf(service) ?? ''))
      .map(({ port }) => ({ name: fullName(service), port })),
  );
  return [...new Map([...egress, ...aliases].map((one) => [endpointText(one), one])).values()];
}

/** How to let a pod reach a port of a Service that leads outside. */
export function outsideAdvice(service: FoundService, port: number | undefined): string {
  const external = externalNameOf(service);
  const entry = `${external ?? fullName(service)}:${port ?? portsOf(service, 'TCP')[0] ?? 'PORT'}`;
  const egress = `"witan.dev/egress: ${entry}"`;
  if (external !== undefined) return `${egress}, because it is an ExternalName`;
  return `${egress}, or ${SERVED_BY} on that Service if it leads to workloads in the mesh`;
}

/** The Service that a host name in a namespace means. */
export function findService(
  all: readonly FoundService[],
  host: string,
  namespace: string,
): FoundService | undefined {
  const byName = new Map(all.map((one) => [`${one.name}.${one.namespace}`, one]));
  return serviceOf(byName, host, namespace);
}

/** The names of the Services that have one of these UDP ports. */
export function udpServiceNames(
  all: readonly FoundService[],
  ports: readonly number[],
): readonly string[] {
  if (ports.length === 0) return [];
  const hasPort = (one: FoundService): boolean =>
    portsOf(one, 'UDP').some((port) => ports.includes(port));
  return all.filter(hasPort).map(fullName);
}

function portsOf({ spec }: FoundService, protocol: string): readonly number[] {
  return optionalList(spec, 'ports')
    .map(asFields)
    .filter((entry) => (textIn(entry, 'protocol') || 'TCP') === protocol)
    .flatMap((entry) => numberIn(entry, 'port') ?? []);
}

function fullName({ name, namespace }: FoundService): string {
  return `${name}.${namespace}.svc`;
}
