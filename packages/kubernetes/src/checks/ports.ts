/** Resolves a reference to a Service or a container port to the ports of pods in the mesh. */
import { containersOf, type Fields, type Located } from '../fields.ts';
import { selectorOf } from '../mesh/selection.ts';
import { readService } from '../mesh/services.ts';
import { mapIn } from '../objects/pods.ts';
import { mapsAt, type NamedObject } from '../objects/named.ts';
import type { CheckedDeployment, CheckedPod } from './deployment.ts';

/** A port of a pod. */
export interface PodPort {
  readonly target: CheckedPod;
  readonly port: number;
  /** `TCP`, `UDP` or `SCTP`. */
  readonly protocol: string;
}

/** Traffic that an object sends to a pod from outside the mesh. */
export interface Inflow extends PodPort {
  /** The field that causes it. */
  readonly path: string;
  /** Who sends it, such as `Ingress shop`. */
  readonly sender: string;
  /** Set if the traffic comes from pods, which may run in the mesh. */
  readonly program?: 'controller' | 'scraper';
}

/** The entries of a Service's `ports`. */
export function portsOf(service: NamedObject): readonly Located<Fields>[] {
  return mapsAt(service.top, 'spec.ports[]');
}

/** The protocol of a Service port or a container port. */
export function protocolOf({ value }: Located<Fields>): string {
  return typeof value['protocol'] === 'string' ? value['protocol'] || 'TCP' : 'TCP';
}

/** The declared ports of a pod's containers. */
export function containerPorts({ pod }: CheckedPod): readonly Located<Fields>[] {
  return containersOf(pod.spec, 'init-last').flatMap((container) => mapsAt(container, 'ports[]'));
}

/** @param port a number, also as text, or the name of a container port */
export function podPort(target: CheckedPod, port: unknown, protocol = 'TCP'): readonly PodPort[] {
  const named = containerPorts(target).find(({ value }) => value['name'] === port);
  const number = Number(typeof port === 'string' && named ? named.value['containerPort'] : port);
  const isPort = Number.isInteger(number) && number >= 1 && number <= 65_535;
  return isPort ? [{ target, port: number, protocol }] : [];
}

/** The pods in the mesh that a Service selects. */
export function podsBehind(
  { pods, objects }: CheckedDeployment,
  service: NamedObject,
): readonly CheckedPod[] {
  const named = pods.map((one) => ({ name: one.workload.name, pod: one.pod, one }));
  const near = objects.filter(({ namespace }) => namespace === service.namespace);
  const select = selectorOf(named, near, service.namespace);
  const { behind } = select(readService(service, service.namespace));
  return behind.map(({ one }) => one).filter(({ mesh }) => mesh !== undefined);
}

/** The pods' ports behind some entries of a Service's `ports`. */
export function targetsOf(
  deployment: CheckedDeployment,
  service: NamedObject,
  entries: readonly Located<Fields>[],
): readonly PodPort[] {
  if (entries.length === 0) return [];
  return podsBehind(deployment, service).flatMap((target) =>
    entries.flatMap((entry) => {
      // Kubernetes takes 0 and the empty string as unset.
      const port = entry.value['targetPort'] || entry.value['port'];
      return podPort(target, port, protocolOf(entry));
    }),
  );
}

/** Whether a Service is reachable from outside the cluster, and through which field. */
export function exposureOf({ top }: NamedObject): string | undefined {
  const { type, externalIPs } = mapIn(top, 'spec').value;
  if (type === 'NodePort' || type === 'LoadBalancer') return type;
  return Array.isArray(externalIPs) && externalIPs.length > 0 ? 'externalIPs' : undefined;
}
