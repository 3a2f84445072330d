/** Installations without the load, under a Pod Security Standard. */
import assert from 'node:assert/strict';
import { Kubernetes, Owner } from '@witan/suite';
import type { KubernetesFixture } from './fixture.ts';

/** Runs `body` in a new namespace that enforces a Pod Security Standard. */
export async function inOtherNamespace(
  { owner }: KubernetesFixture,
  suffix: string,
  body: (owner: Owner) => Promise<void>,
  level: 'privileged' | 'restricted' = 'restricted',
): Promise<void> {
  const cluster = new Kubernetes(`${owner.cluster.namespace}-${suffix}`);
  await cluster.create();
  try {
    const label = `pod-security.kubernetes.io/enforce=${level}`;
    await cluster.kubectl('label', 'namespace', cluster.namespace, label);
    await body(new Owner(cluster, owner.path(suffix), owner.dist));
  } finally {
    await cluster.remove(false);
  }
}

/** `witan install` for the owner's namespace. @returns its standard output and error */
export async function install(
  owner: Owner,
  ...more: readonly string[]
): Promise<{ readonly stdout: string; readonly stderr: string }> {
  const namespace = ['--namespace', owner.cluster.namespace];
  const result = await owner.tryWitan(['install', '--simulated', ...namespace, ...more]);
  assert.equal(result.code, 0, result.stderr);
  return result;
}
