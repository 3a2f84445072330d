/**
 * Scenarios share one node. The pods of an earlier one would use up its memory, and its unused
 * volumes would be bound to another scenario's claims.
 */
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Kubernetes, run } from '@witan/suite';
import { clusterOf, WAIT_MS } from './cluster.ts';
import type { Rig, Scenario } from './rig.ts';

const SYSTEM_NAMESPACE = /^(?:default|kube-.*)$/;

const hasNode = ({ directory }: Rig): boolean => existsSync(join(directory, 'node/kubeconfig'));
const kubectl = (...args: readonly string[]): Promise<string> =>
  run('kubectl', args, { timeoutMs: WAIT_MS });

/** Ends the attacks and faults that an earlier scenario has set up. */
async function resetHost(rig: Rig): Promise<void> {
  const { hypervisor, registry } = await clusterOf(rig);
  hypervisor.interceptor = () => undefined;
  hypervisor.launch = () => ({});
  registry.redirect = undefined;
}

/** The nydus snapshotter leaves images without layers, which other classes cannot unpack. */
async function removeIncompleteImages(): Promise<void> {
  const images = (...args: readonly string[]): Promise<string> =>
    run('ctr', ['--namespace=k8s.io', 'images', ...args], { timeoutMs: WAIT_MS });
  const names = (await images('check')).match(/^\S+(?=.* incomplete )/gm);
  if (names !== null) await images('remove', '--sync', ...names);
}

async function emptyNode(): Promise<void> {
  const names = await kubectl('get', 'namespaces', '-o=jsonpath={.items[*].metadata.name}');
  const others = names.split(' ').filter((name) => !SYSTEM_NAMESPACE.test(name));
  await Promise.all(others.map((name) => new Kubernetes(name).remove()));
  await kubectl('delete', 'persistentvolumes', '--all');
  await removeIncompleteImages();
}

/** The kubelet deletes the logs of removed pods, so a failed scenario saves them first. */
async function saveState({ directory }: Rig, name: string): Promise<void> {
  const out = join(directory, `failed-${name}`);
  await run('cp', ['-a', '/var/log/pods', out]);
  writeFileSync(join(out, 'pods.txt'), await kubectl('describe', 'pods', '--all-namespaces'));
}

/** These leave a working shop if they pass. */
const LEAVES_SHOP: readonly string[] = ['shop', 'redirected-pull'];
/** These save time by continuing with such a shop. On an empty node, they deploy their own. */
const REUSES_SHOP: readonly string[] = ['redirected-pull', 'killed-initializer'];

let hasWorkingShop = false;

/** Removes what earlier scenarios have deployed, and then runs this one. */
export function onEmptyNode(name: string, scenario: Scenario): Scenario {
  return async (rig) => {
    const keepsShop = hasWorkingShop && REUSES_SHOP.includes(name);
    hasWorkingShop = false;
    try {
      if (hasNode(rig) && !keepsShop) await emptyNode();
      if (hasNode(rig)) await resetHost(rig);
      const skipped = await scenario(rig);
      hasWorkingShop = LEAVES_SHOP.includes(name);
      return skipped;
    } catch (error) {
      // The scenario's error matters more than one from a node that has stopped.
      if (hasNode(rig)) await saveState(rig, name).catch(() => undefined);
      throw error;
    }
  };
}
