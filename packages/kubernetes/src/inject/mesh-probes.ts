/**
 * Points probes and HTTP hooks at the sidecar, which makes the measured request on their behalf.
 * The kubelet has no certificate, so it cannot reach the application itself.
 */
import { isObject } from '@witan/core';
import { MESH_LIST_MAX, MESH_PORTS, type MeshProbe } from '@witan/manifest';
import { asFields, asText, field, invalid, optionalList, requiredField } from '../fields.ts';
import type { Fields, Located } from '../fields.ts';
import { checkPort } from '../mesh/annotations.ts';
import { namedPort } from '../mesh/services.ts';
import { mapIn, textIn } from '../objects/pods.ts';
import { numberIn } from '../policy/container/security.ts';
import type { PodDraft } from './injector.ts';

const PROBES: readonly string[] = ['startupProbe', 'readinessProbe', 'livenessProbe'];
const HOOKS: readonly string[] = ['postStart', 'preStop'];
const ACTIONS: readonly string[] = ['httpGet', 'tcpSocket', 'grpc'];
/** Kubernetes' defaults. */
const DEFAULTS = { timeoutSeconds: 1, failureThreshold: 3, gracePeriodSeconds: 30 };

/**
 * @param earlier the `probes` in the initdata of an earlier run, which alone has the originals
 * @returns the requests, in the order of their paths `/probes/INDEX`
 */
export function rewriteProbes(pod: PodDraft, earlier: unknown): readonly MeshProbe[] {
  const probes: MeshProbe[] = [];
  const rewrite = (container: Located<Fields>, handler: Located<Fields>, timing: object): void => {
    const request = requestOf(container, handler, earlier);
    if (request === undefined) return;
    if (probes.length === MESH_LIST_MAX) throw invalid(handler, `at most ${MESH_LIST_MAX} probes`);
    for (const action of ACTIONS) {
      if (action !== 'httpGet') Reflect.deleteProperty(handler.value, action);
    }
    const httpGet = { port: MESH_PORTS.status, path: `/probes/${probes.length}` };
    Object.assign(handler.value, { httpGet });
    probes.push({ ...request, ...timing } as MeshProbe);
  };
  const grace = numberIn(pod.spec, 'terminationGracePeriodSeconds') || DEFAULTS.gracePeriodSeconds;
  for (const container of pod.applications) {
    for (const key of PROBES) {
      const probe = mapIn(container, key);
      const failureThreshold = numberIn(probe, 'failureThreshold') || DEFAULTS.failureThreshold;
      rewrite(container, probe, {
        timeoutSeconds: numberIn(probe, 'timeoutSeconds') || DEFAULTS.timeoutSeconds,
        ...(key === 'readinessProbe' && { failureThreshold }),
      });
    }
    const hooks = mapIn(container, 'lifecycle');
    for (const key of HOOKS) rewrite(container, mapIn(hooks, key), { timeoutSeconds: grace });
  }
  return probes;
}

/** Undefined for a handler that does not use the network. */
function requestOf(
  container: Located<Fields>,
  handler: Located<Fields>,
  earlier: unknown,
): object | undefined {
  const [kind, second] = ACTIONS.filter((key) => field(handler, key) !== undefined);
  if (kind === undefined) return undefined;
  if (second !== undefined) throw invalid(handler, `only one of ${kind} and ${second}`);
  const action = mapIn(handler, kind);
  const given = requiredField(action, 'port');
  const index = /^\/probes\/([0-9]+)$/.exec(textIn(action, 'path') ?? '')?.[1];
  const known: unknown = Array.isArray(earlier) ? earlier[Number(index)] : undefined;
  if (given.value === MESH_PORTS.status && isObject(known)) {
    return { ...known, failureThreshold: undefined };
  }
  if (textIn(action, 'host')) {
    throw invalid(requiredField(action, 'host'), 'no host: the mesh probes only the pod itself');
  }
  const port = checkPort(given, portOf(container, given));
  if (kind === 'tcpSocket') return { kind: 'tcp', port };
  if (kind === 'grpc') {
    const mode = choiceIn(action, 'mode', 'Plaintext', 'TLS');
    const service = textIn(action, 'service') ?? '';
    return { kind: 'grpc', port, service, ...(mode === 'TLS' && { mode }) };
  }
  const scheme = choiceIn(action, 'scheme', 'HTTP', 'HTTPS');
  const protocol = choiceIn(action, 'protocol', 'HTTP1', 'HTTP2');
  if (protocol === 'HTTP2' && scheme !== 'HTTP') {
    throw invalid(requiredField(action, 'scheme'), 'HTTP, as Kubernetes requires for HTTP2');
  }
  const headers = optionalList(action, 'httpHeaders')
    .map(asFields)
    .map((one) => ({
      name: asText(requiredField(one, 'name')),
      value: textIn(one, 'value') ?? '',
    }));
  const path = (textIn(action, 'path') ?? '').replace(/^\/?/, '/');
  return { kind: 'http', port, path, scheme, headers, ...(protocol === 'HTTP2' && { protocol }) };
}

function choiceIn(action: Located<Fields>, key: string, usual: string, other: string): string {
  const value = textIn(action, key) || usual;
  if (value === usual || value === other) return value;
  throw invalid(requiredField(action, key), `${usual} or ${other}`);
}

function portOf(container: Located<Fields>, given: Located): number {
  if (typeof given.value === 'number') return given.value;
  const port = namedPort([container], asText(given));
  if (port === undefined) throw invalid(given, "a number, or the name of the container's port");
  return port;
}
