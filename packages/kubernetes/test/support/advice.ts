/** Objects for the checks' tests, and a user who follows the advice in a message to the letter. */
import { inspectDeployment, readSources, type TransformSettings } from '../../src/index.ts';
import { BOUND, IMAGE, transform } from './deployments.ts';

export type Annotations = Readonly<Record<string, string>>;

/** @param type `Kind` or `Kind.group` */
export function object(type: string, name: string, more: object, metadata: object = {}): object {
  const [kind, ...group] = type.split('.');
  const apiVersion = group.length === 0 ? 'v1' : `${group.join('.')}/v1`;
  return { apiVersion, kind, metadata: { name, ...metadata }, ...more };
}

/** A confidential Deployment with the label `app: NAME`, and the ports `http` and `metrics`. */
export function workload(
  name: string,
  annotations: Annotations = {},
  container: object = {},
  spec: object = {},
): object {
  const ports = [
    { name: 'http', containerPort: 8080 },
    { name: 'metrics', containerPort: 9102 },
  ];
  const containers = [{ name: 'app', image: IMAGE, ports, ...container }];
  const template = {
    metadata: { labels: { app: name }, annotations },
    spec: { runtimeClassName: 'kata-qemu-snp', containers, ...spec },
  };
  return object('Deployment', name, { spec: { template } });
}

/** The warnings about other objects. @throws KubernetesError if `generate` would refuse them */
export function warningsOf(
  objects: readonly object[],
  settings: Partial<TransformSettings> = { mesh: true },
): readonly string[] {
  const text = objects.map((one) => JSON.stringify(one)).join('\n---\n');
  const { workloads } = transform(text, { ...BOUND, ...settings });
  const sources = readSources([{ name: 'a.yaml', text }]);
  return inspectDeployment(sources, 'default', workloads).warnings.map((one) => one.text);
}

/** Every `"witan.dev/NAME: VALUE"` in a message, each as the annotation that it stands for. */
export function adviceIn(message: string): readonly Annotations[] {
  const found = message.matchAll(/"(witan\.dev\/[\w-]+): ([^"]+)"/g);
  return [...found].map(([, key = '', value = '']) => ({ [key]: value }));
}
