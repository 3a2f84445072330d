/**
 * Scenarios share one node. The pods of an earlier one would use up its memory, and its unused
 * volumes would be bound to another scenario's claims.
 */
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Kubernetes, run } from '@witan/suite';
import { WAIT_MS } from './cluster.ts';
import type { Rig, Scenario } from './rig.ts';

const SYSTEM_NAMESPACE = /^(?:default|kube-.*)$/;

const hasNode = ({ directory }: Rig): boolean => existsSync(join(directory, 'node/kubeconfig'));
const kubectl = (...args: readonly string[]): Promise<string> =>
  run('kubectl', args, { timeoutMs: WAIT_MS });

async function emptyNode(): Promise<void> {
  const names = await kubectl('get', 'namespaces', '-o=jsonpath={.items[*].metadata.name}');
  const others = names.split(' ').filter((name) => !SYSTEM_NAMESPACE.test(name));
  await Promise.all(others.map((name) => new Kubernetes(name).remove()));
  await kubectl('delete', 'persistentvolumes', '--all');
}

/** The kubelet deletes the logs of removed pods, so a failed scenario saves them first. */
async function saveState({ directory }: Rig, name: string): Promise<void> {
  const out = join(directory, `failed-${name}`);
  await run('cp', ['-a', '/var/log/pods', out]);
  writeFileSync(join(out, 'pods.txt'), await kubectl('describe', 'pods', '--all-namespaces'));
}

/** These continue with the pods of the scenario `shop`. */
const NEEDS_SHOP: readonly string[] = ['redirected-pull', 'killed-initializer'];

/** Removes what earlier scenarios have deployed, and then runs this one. */
export function onEmptyNode(name: string, scenario: Scenario): Scenario {
  return async (rig) => {
    if (hasNode(rig) && !NEEDS_SHOP.includes(name)) await emptyNode();
    try {
      return await scenario(rig);
    } catch (error) {
      // The scenario's error matters more than one from a node that has stopped.
      if (hasNode(rig)) await saveState(rig, name).catch(() => undefined);
      throw error;
    }
  };
}
