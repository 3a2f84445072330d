/** Finds requests to known webhooks and controllers, whose additions a guest policy refuses. */
import { keyPath, type Fields, type Located } from '../fields.ts';
import { mapIn, type ConfidentialPod } from '../objects/pods.ts';
import type { Related } from './related.ts';
import type { Warning } from './warnings.ts';

/** Labels and annotations of a pod, its ServiceAccount or its Namespace that start an injection. */
const REQUESTS = new RegExp(
  `^(?:${[
    'sidecar.istio.io/inject',
    'istio-injection',
    'istio.io/rev',
    'linkerd.io/inject',
    'consul.hashicorp.com/connect-inject',
    'vault.hashicorp.com/agent-inject',
    'vault.security.banzaicloud.io/vault-(?:addr|role)',
    'dapr.io/enabled',
    'sidecar.opentelemetry.io/inject',
    'instrumentation.opentelemetry.io/inject-.*',
    'eks.amazonaws.com/role-arn',
    'azure.workload.identity/use',
  ].join('|')})$`,
);
const RELOADER = /^(?:(?:secret|configmap)\.)?reloader\.stakater\.com\/(?:auto|search|reload)$/;
const OFF: ReadonlySet<unknown> = new Set(['false', 'disabled', '', null]);

/** One warning for each request. The webhook may not be installed, so this is no error. */
export function injectionRequests(pod: ConfidentialPod, related: Related): readonly Warning[] {
  const { serviceAccountName, serviceAccount = 'default' } = pod.spec.value;
  const owners = [
    pod.template,
    ...related('ServiceAccount', pod.namespace, serviceAccountName ?? serviceAccount),
    ...related('Namespace', '', pod.namespace),
  ];
  const entries = owners.flatMap(requestsIn);
  // A pod can opt out of an injection that its namespace turns on.
  const declined = entries.filter(({ value }) => OFF.has(value)).map(({ key }) => projectOf(key));
  return entries
    .filter(({ key }) => !declined.includes(projectOf(key)))
    .map(({ key, path }) => ({
      path,
      text:
        `${key} makes an admission webhook change ${pod.object.kind} ${pod.name}, and ` +
        'the guest policy refuses added containers, mounts and environment variables; turn the ' +
        'injection off, and write its additions into the pod',
    }));
}

/** By default, Reloader restarts a workload by adding an environment variable to it. */
export function reloaderRequests({ object, template, name }: ConfidentialPod): readonly Warning[] {
  const paths = [object.top, template].flatMap((owner) => {
    const { value, path } = mapIn(mapIn(owner, 'metadata'), 'annotations');
    const keys = Object.keys(value).filter((key) => RELOADER.test(key) && !OFF.has(value[key]));
    return keys.map((key) => keyPath(path, key));
  });
  const text =
    `Reloader adds an environment variable to ${object.kind} ${name}, which the guest policy ` +
    'refuses; remove the annotation, or run Reloader with --reload-strategy=annotations';
  return paths.slice(0, 1).map((path) => ({ path, text }));
}

function requestsIn(owner: Located<Fields>): readonly (Located & { readonly key: string })[] {
  return ['labels', 'annotations'].flatMap((name) => {
    const map = mapIn(mapIn(owner, 'metadata'), name);
    return Object.entries(map.value)
      .filter(([key]) => REQUESTS.test(key))
      .map(([key, value]) => ({ key, value, path: keyPath(map.path, key) }));
  });
}

function projectOf(key: string): string {
  return key.includes('istio') ? 'istio' : key;
}
