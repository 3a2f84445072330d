/** Names the ports to which outside traffic is sent, but which the mesh keeps closed. */
import { isReservedMeshPort, MESH_PORTS } from '@witan/manifest';
import type { Warning } from '../report.ts';
import { MESH_ANNOTATIONS } from '../mesh/annotations.ts';
import { exposedTraffic, routedTraffic } from './backends.ts';
import type { CheckedDeployment } from './deployment.ts';
import type { Inflow } from './ports.ts';
import { scrapeTraffic } from './scrapes.ts';
import { mistakenPorts } from './service-ports.ts';

const DNS_PORT = 53;
const OR_TLS = 'or /tls instead of /open to terminate TLS';

/** One warning for each sender and workload, with the annotation that opens the ports. */
export function closedPorts(deployment: CheckedDeployment): readonly Warning[] {
  const closed = [routedTraffic, exposedTraffic, scrapeTraffic]
    .flatMap((find) => find(deployment))
    .filter((inflow) => isClosed(inflow, deployment));
  const groups = Map.groupBy(closed, (one) =>
    JSON.stringify([one.sender, one.target.workload.name, one.protocol, obstacleOf(one)]),
  );
  const warnings = [...groups.values()].flatMap((group) => {
    const [first] = group;
    if (first === undefined) return [];
    const ports = [...new Set(group.map(({ port }) => port))];
    const { sender, protocol, target, path } = first;
    const noun = `${protocol === 'TCP' ? '' : `${protocol} `}port${ports.length > 1 ? 's' : ''}`;
    const text =
      `${sender} needs ${noun} ${ports.join(', ')} of ${target.title}, which the mesh closes to ` +
      `outside callers; ${obstacleOf(first) ?? remedyOf(first, ports)}`;
    return [{ path, text }];
  });
  return [...warnings, ...mistakenPorts(deployment, closed)];
}

function isClosed(inflow: Inflow, { pods }: CheckedDeployment): boolean {
  const { target, port, protocol, program } = inflow;
  const { mesh, workload } = target;
  if (mesh === undefined) return false;
  if (protocol !== 'TCP') return protocol !== 'UDP' || !mesh.firewall.udpIn.includes(port);
  if (port === MESH_PORTS.metrics) return !mesh.firewall.metrics;
  if (mesh.ingress.some((one) => one.port === port)) return false;
  const isCalled = pods.some((caller) =>
    caller.mesh?.callsPods.some(({ value }) => value.name === workload.name && value.port === port),
  );
  return !(program === 'scraper' && isCalled);
}

/** The remedy for a port that `witan.dev/ingress` and `witan.dev/udp-in` cannot open. */
function obstacleOf({ port, protocol }: Inflow): string | undefined {
  if (protocol === 'TCP' && port === MESH_PORTS.metrics) {
    return `add "${MESH_ANNOTATIONS.metrics}: true" to its pod template`;
  }
  if (protocol !== 'TCP' && protocol !== 'UDP') return 'the mesh carries only TCP and UDP';
  const isReserved = isReservedMeshPort(port) || (protocol === 'UDP' && port === DNS_PORT);
  return isReserved ? 'the mesh reserves this port, so listen on another one' : undefined;
}

function remedyOf({ protocol, target, program }: Inflow, ports: readonly number[]): string {
  const { ingress, udpIn, callsPods } = MESH_ANNOTATIONS;
  if (protocol === 'UDP') {
    return `to let anyone send to it, add "${udpIn}: ${ports.join(', ')}" to its pod template`;
  }
  const open = `"${ingress}: ${ports.map((port) => `${port}/open`).join(', ')}"`;
  const anyone = `to let anyone connect, add ${open} to it, ${OR_TLS}`;
  if (program !== undefined && target.workload.hasApplicationCalls === true) {
    return `a ${program} in this application needs no setting; otherwise, ${anyone}`;
  }
  if (program !== 'scraper') return anyone;
  const calls = ports.map((port) => `${target.workload.name}:${port}`).join(', ');
  return (
    `allow a scraper in the mesh with "${callsPods}: ${calls}" on the scraper, or let anyone ` +
    `connect with ${open} on ${target.title}`
  );
}
