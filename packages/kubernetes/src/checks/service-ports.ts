/** Finds annotations that have a Service's port where they need the pod's. */
import { keyPath } from '../fields.ts';
import { MESH_ANNOTATIONS } from '../mesh/annotations.ts';
import type { Warning } from '../report.ts';
import { fromEach } from '../objects/named.ts';
import type { CheckedDeployment, CheckedPod } from './deployment.ts';
import { containerPorts, portsOf, protocolOf, targetsOf, type PodPort } from './ports.ts';

/** A port in an annotation. */
interface Listed extends PodPort {
  readonly owner: CheckedPod;
  /** The annotation, with another port in place of this one. */
  readonly written: (port: number) => string;
}

/** @param named the pods' ports that another warning has named already */
export function mistakenPorts(
  deployment: CheckedDeployment,
  named: readonly PodPort[],
): readonly Warning[] {
  const listed = deployment.pods.flatMap((owner) => listedBy(owner, deployment.pods));
  return fromEach(listed, ({ owner, target, port, protocol, written }) => {
    if (containerPorts(target).some(({ value }) => value['containerPort'] === port)) return [];
    return fromEach(deployment.find('Service', target.pod.namespace), (service) => {
      const entries = portsOf(service).filter((entry) => protocolOf(entry) === protocol);
      const reached = (some: typeof entries): readonly number[] =>
        targetsOf(deployment, service, some).flatMap((one) =>
          one.target === target ? one.port : [],
        );
      const [meant] = reached(entries.filter(({ value }) => value['port'] === port));
      if (meant === undefined || reached(entries).includes(port)) return [];
      const isKnown = [...named, ...listed.filter((one) => one.owner === owner)].some(
        (one) => one.target === target && one.port === meant && one.protocol === protocol,
      );
      const text =
        `${owner.title} lists ${port}, which is a port of the Service ${service.name} and not of ` +
        `its pods; write "${written(meant)}" instead`;
      return isKnown ? [] : [{ path: keyPath(owner.pod.template.path, 'metadata'), text }];
    });
  });
}

function listedBy(owner: CheckedPod, pods: readonly CheckedPod[]): readonly Listed[] {
  if (owner.mesh === undefined) return [];
  const { ingress, callsPods, firewall } = owner.mesh;
  const own = { owner, target: owner, protocol: 'TCP' };
  return [
    ...ingress.map(({ port, mode }): Listed => ({
      ...own,
      port,
      written: (other) => `${MESH_ANNOTATIONS.ingress}: ${other}/${mode}`,
    })),
    ...firewall.udpIn.map((port): Listed => ({
      ...own,
      port,
      protocol: 'UDP',
      written: (other) => `${MESH_ANNOTATIONS.udpIn}: ${other}`,
    })),
    ...callsPods.flatMap(({ value: { name, port } }): readonly Listed[] => {
      const target = pods.find(({ workload }) => workload.name === name);
      const written = (other: number): string => `${MESH_ANNOTATIONS.callsPods}: ${name}:${other}`;
      return target === undefined ? [] : [{ ...own, target, port, written }];
    }),
  ];
}
