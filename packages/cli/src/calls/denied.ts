/** Explains denied calls. Advice comes from the manifest, because a pod's report is untrusted. */
import { BlockList, isIP } from 'node:net';
import { addressRangeOf, endpointText, isDnsName, isReservedMeshPort } from '@witan/manifest';
import { egressCovers, egressSynonyms, meshViewOf, workloadsBehind } from '@witan/manifest';
import type { Mesh, MeshEndpoint, MeshService, MeshView, ObservedCall } from '@witan/manifest';

/** A call that the mesh denied, and still would. Its texts are safe to print. */
export interface DeniedCall {
  readonly workload: string;
  readonly application: string | undefined;
  readonly kind: 'connection' | 'lookup' | 'ingress';
  /** `NAME:PORT`, a name that did not resolve, or the workload's own port. */
  readonly target: string;
  /** When it was last reported, in Unix milliseconds. */
  readonly timeMs: number;
  /** What happened, as a sentence without a full stop. */
  readonly text: string;
  /** What would allow it. */
  readonly fix: string;
}

const DNS_PORT = 53;
const API_SERVER = 'kubernetes.default.svc';
/** A program keeps such an address after its name has stopped resolving. */
const VIRTUAL_ADDRESS = /^(?:198\.1[89]\.\d+\.\d+|fd77:6974:616e:[0-9a-f:]+)$/;

export function deniedCalls(mesh: Mesh, calls: readonly ObservedCall[]): readonly DeniedCall[] {
  return [...Map.groupBy(calls, ({ workload }) => workload)].flatMap(([workload, own]) => {
    if (!mesh.workloads.has(workload)) return [];
    const { application } = mesh.workloads.get(workload) ?? {};
    const view = meshViewOf(mesh, workload);
    return own.flatMap((call): DeniedCall[] => {
      const { kind, name, port, timeMs } = call;
      const denied = (target: string, what: string, fix: string | undefined): DeniedCall[] =>
        fix === undefined || (kind !== 'connection' && kind !== 'lookup' && kind !== 'ingress')
          ? []
          : [{ workload, application, kind, target, timeMs, text: `${workload} ${what}`, fix }];
      if (kind === 'lookup') {
        return denied(name, `could not resolve ${name}`, lookupFix(mesh, view, name));
      }
      if (kind === 'ingress') {
        const what = `refused a caller from outside the mesh at port ${port}`;
        return denied(String(port), what, ingressFix(view, port));
      }
      const target = endpointText({ name: isIP(name) === 6 ? `[${name}]` : name, port });
      return denied(
        target,
        `may not connect to ${target}`,
        connectionFix(mesh, view, call, target),
      );
    });
  });
}

function annotate(key: string, value: string, { workload }: MeshView): string {
  return `add "witan.dev/${key}: ${value}" to ${workload}`;
}

function ingressFix(view: MeshView, port: number): string | undefined {
  if (isReservedMeshPort(port) || view.ingress.some((one) => one.port === port)) return undefined;
  const open = annotate('ingress', `${port}/open`, view);
  return `put the caller in the mesh, or, to let anyone connect, ${open}`;
}

function lookupFix(mesh: Mesh, view: MeshView, name: string): string | undefined {
  const resolves =
    view.destinations.some(({ names }) => names.includes(name)) ||
    [...view.egress.map((entry) => entry.name), ...view.udpNames].some((one) =>
      covers(one, name, view),
    );
  if (resolves) return undefined;
  if (egressSynonyms(API_SERVER, view).includes(name)) {
    return annotate('egress', `${API_SERVER}:443`, view);
  }
  const labels = name.replace(/\.svc(\..*)?$/, '').split('.');
  // With or without a namespace, and a member's name before it.
  const service = [labels.slice(-2).join('.'), `${labels.at(-1) ?? ''}.${view.namespace}`]
    .slice(0, labels.length > 2 ? 1 : 2)
    .map((one) => mesh.services.get(one))
    .find((one) => one !== undefined);
  if (service === undefined) {
    if (!isHostName(name)) return 'correct the name in the program; it is not a host name';
    return `if the name is outside the mesh, ${annotate('egress', `${name}:PORT`, view)}`;
  }
  if (view.destinations.some((one) => one.service === service.name)) {
    return `correct the name in the program; the Service ${service.name} has no such member`;
  }
  const [only, other] = service.ports;
  if (only === undefined && service.members.length === 0) {
    return `${annotate('udp-out', `${service.name}.svc:PORT`, view)}, in its pod template`;
  }
  return serviceFix(mesh, view, service, other === undefined && only ? only.port : 'PORT');
}

function connectionFix(
  mesh: Mesh,
  view: MeshView,
  { name, port }: MeshEndpoint,
  target: string,
): string | undefined {
  if (isReservedMeshPort(port) || port === DNS_PORT)
    return 'use another port; the mesh reserves it';
  if (VIRTUAL_ADDRESS.test(name)) return 'restore the rule for the name that had this address';
  // A Service that resolves only for UDP is reported under the name that the program used.
  const service = [name, ...egressSynonyms(name, view)]
    .map((one) => mesh.services.get(one))
    .find((one) => one !== undefined);
  const destination = view.destinations.find((one) => one.service === service?.name);
  const pods = [
    ...view.applicationPeers,
    ...view.callsPods.filter((one) => one.port === port).map((one) => one.name),
  ];
  if (service !== undefined) {
    const isAllowed =
      destination?.ports.some((one) => one.port === port && one.isAllowed) === true ||
      (destination?.isHeadless === true && destination.workloads.some((one) => pods.includes(one)));
    if (isAllowed) return undefined;
    const ports = service.ports.map((one) => one.port);
    if (ports.includes(port) || destination?.isHeadless)
      return serviceFix(mesh, view, service, port);
    return `use a TCP port that the Service has: ${ports.join(', ') || 'none'}`;
  }
  const atPort = view.egress.filter((entry) => entry.port === port);
  if (atPort.some((entry) => covers(entry.name, name, view))) return undefined;
  const egress = annotate('egress', target, view);
  if (!isIP(name)) return isHostName(name) ? egress : 'correct the name in the program';
  if (view.callsPods.some((one) => one.port === port)) return undefined;
  // One port cannot lead both to pods and to addresses.
  if (atPort.some((entry) => addressRangeOf(entry.name))) return egress;
  const callsPods = annotate('calls-pods', `WORKLOAD:${port}`, view);
  return `for a pod in the mesh, ${callsPods}; for another server, ${egress}`;
}

function serviceFix(
  mesh: Mesh,
  view: MeshView,
  service: MeshService,
  port: number | 'PORT',
): string {
  const { application, applicationCalls } = mesh.workloads.get(view.workload) ?? {};
  const fix = annotate('calls', `${service.name}:${port}`, view);
  if (mesh.workloads.get(workloadsBehind(service)[0] ?? '')?.application !== application) {
    return `${fix}, and "witan.dev/callers: ${application ?? '*'}" to the Service`;
  }
  if (applicationCalls !== 'listed') return fix;
  const option = application === undefined ? '' : ` --application ${application}`;
  return `${fix}, or run witan calls tighten${option} --add-denied`;
}

/** A pod must not be able to suggest a wildcard or a range. */
function isHostName(name: string): boolean {
  return isDnsName(name) && !name.startsWith('*');
}

/** Whether the name in an egress entry includes a name or an address. */
function covers(entry: string, name: string, view: MeshView): boolean {
  const range = addressRangeOf(entry);
  if (range === undefined) {
    return egressCovers(entry, name) || egressSynonyms(entry, view).includes(name);
  }
  const family = isIP(name) === 6 ? 'ipv6' : 'ipv4';
  if (isIP(name) === 0 || isIP(name) !== isIP(range.address)) return false;
  const addresses = new BlockList();
  addresses.addSubnet(range.address, range.bits, family);
  return addresses.check(name, family);
}
