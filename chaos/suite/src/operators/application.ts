/** The Kubernetes objects that the operators deploy. */
import { SECRET } from './model.ts';

/** The encrypted volume. No pod opens it. */
export const VOLUME = 'db/data/0';

const CONTAINER = { name: 'main', image: `registry.example.com/app@sha256:${'7'.repeat(64)}` };

function pod(name: string, annotations: object = {}, spec: object = {}): string {
  return JSON.stringify({
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name, annotations },
    spec: { runtimeClassName: 'kata-qemu-snp', containers: [CONTAINER], ...spec },
  });
}

/** The running pod, a database with an encrypted volume, and pods with these names, as YAML. */
export function application(jobs: readonly string[]): string {
  const storage = {
    containers: [{ ...CONTAINER, volumeMounts: [{ name: 'data', mountPath: '/data' }] }],
    volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }],
  };
  return [
    pod('app', { 'witan.dev/secrets': 'token', 'witan.dev/imported-secrets': SECRET }),
    pod('db', { 'witan.dev/encrypted-volumes': 'data' }, storage),
    ...jobs.map((name) => pod(name)),
  ].join('\n---\n');
}

/** Options of every `witan generate`. */
export const GENERATE: readonly string[] = ['generate', '--no-policy', '--kubernetes', '1.31'];
