/** Finds settings that keep Witan's containers from resolving or reaching the Coordinators. */
import type { Warning } from '../report.ts';
import { keyPath, optionalList, type Fields, type Located } from '../fields.ts';
import { KEY_BROKER_PORT } from '../install/key-broker.ts';
import { GRPC_PORT } from '../install/settings.ts';
import { mapIn, textIn } from '../objects/pods.ts';
import { fromEach, mapsAt } from '../objects/named.ts';
import { isSelected, type CheckedDeployment, type CheckedPod } from './deployment.ts';
import { protocolOf } from './ports.ts';

/** A destination that a pod needs in order to start. */
interface Need {
  readonly protocol: 'TCP' | 'UDP';
  readonly port: number;
  /** The name of the port in the destination's pods. */
  readonly name?: string;
  readonly purpose: string;
}

const COORDINATORS: Need = {
  protocol: 'TCP',
  port: GRPC_PORT,
  name: 'grpc',
  purpose: 'the Coordinators',
};
const KEY_BROKER: Need = {
  protocol: 'TCP',
  port: KEY_BROKER_PORT,
  purpose: 'the key broker',
};
const DNS: Need = { protocol: 'UDP', port: 53, name: 'dns', purpose: 'DNS' };
/** The mesh's firewall lets Witan's containers use only TCP. */
const MESH_DNS: Need = { protocol: 'TCP', port: 53, name: 'dns-tcp', purpose: 'DNS in the mesh' };

/** One warning for each pod, with every port that it lacks. */
export function blockedEgress({ pods, find }: CheckedDeployment): readonly Warning[] {
  return fromEach(pods, (checked) => {
    const { pod, title } = checked;
    if (textIn(pod.spec, 'dnsPolicy') === 'Default') {
      const text =
        `${title} uses the node's DNS, which cannot resolve the Coordinators' Service; remove ` +
        'dnsPolicy, or pass --coordinator-endpoint';
      return [{ path: keyPath(pod.spec.path, 'dnsPolicy'), text }];
    }
    const policies = fromEach(find('NetworkPolicy', pod.namespace), ({ top }) => {
      const spec = mapIn(top, 'spec');
      const applies = restrictsEgress(spec) && isSelected(mapIn(spec, 'podSelector'), pod.labels);
      return applies ? [spec] : [];
    });
    const [first] = policies;
    const rules = policies.flatMap((spec) => mapsAt(spec, 'egress[]'));
    const missing = needsOf(checked).filter((need) => !rules.some((rule) => allows(rule, need)));
    if (first === undefined || missing.length === 0) return [];
    const ports = missing.map((one) => `${one.protocol} port ${one.port} (${one.purpose})`);
    const text = `this NetworkPolicy keeps ${title} from starting; allow egress to `;
    return [{ path: first.path, text: text + ports.join(' and ') }];
  });
}

function needsOf({ mesh, workload }: CheckedPod): readonly Need[] {
  const usesBroker = workload.brokerSecrets.length > 0;
  return [
    COORDINATORS,
    ...(usesBroker ? [KEY_BROKER] : []),
    // The guest components resolve the key broker's name over UDP.
    ...(mesh === undefined || usesBroker ? [DNS] : []),
    ...(mesh === undefined ? [] : [MESH_DNS]),
  ];
}

function restrictsEgress(spec: Located<Fields>): boolean {
  const types = optionalList(spec, 'policyTypes').map(({ value }) => value);
  return types.length === 0 ? optionalList(spec, 'egress').length > 0 : types.includes('Egress');
}

/**
 * The destinations need not be in the files, so only ports are compared. A rule without ports
 * counts unless it is limited to selected pods of the policy's own namespace.
 */
function allows(rule: Located<Fields>, need: Need): boolean {
  const ports = mapsAt(rule, 'ports[]');
  if (ports.length === 0) {
    const peers = mapsAt(rule, 'to[]');
    return peers.length === 0 || !peers.every(isSibling);
  }
  return ports.some((entry) => {
    const { port = need.port, endPort = port } = entry.value;
    const isInRange = Number(port) <= need.port && need.port <= Number(endPort);
    return protocolOf(entry) === need.protocol && (port === need.name || isInRange);
  });
}

function isSibling(peer: Located<Fields>): boolean {
  const labels = Object.values(mapIn(mapIn(peer, 'podSelector'), 'matchLabels').value);
  const isOfOthers = labels.length > 0 && !labels.some((one) => /witan|dns/.test(String(one)));
  return isOfOthers && !('namespaceSelector' in peer.value);
}
