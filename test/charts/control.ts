/** The control: with plain Helm, the checks pass too, and the scan finds every secret. */
import assert from 'node:assert/strict';
import { Kubernetes, run } from '@witan/suite';
import { step } from '../kata/rig.ts';
import { IN_GUEST, placeOf, Release, type Site } from './release.ts';

const HELM_MS = 960_000;
/** Only a hook's pod has this secret, and the node removes that pod's files. */
const OF_HOOK = 'miniflux-admin';

/** Installs the release without Witan, and removes it again. */
export async function runControl(site: Site): Promise<void> {
  const cluster = new Kubernetes('control');
  await cluster.create();
  const release = new Release(site, cluster);
  const install = await release.prepare();
  const helm = (...args: readonly string[]): Promise<string> =>
    run('helm', args, { timeoutMs: HELM_MS });
  await step('installed the charts with plain Helm', () => helm(...install, '--wait'));
  await release.check();
  await step(`the scan found all ${release.secrets.size} secrets`, () => {
    const findings = release.scan(IN_GUEST);
    for (const name of release.secrets.keys()) {
      const places = findings.filter(({ secret }) => secret === name).map(placeOf);
      for (const place of ['etcd plain', 'etcd gzip', ...(name === OF_HOOK ? [] : ['node'])]) {
        assert.ok(places.includes(place), `the scan finds ${name} in: ${place}`);
      }
    }
    return Promise.resolve();
  });
  await helm('uninstall', 'shop', `--namespace=${cluster.namespace}`);
  await cluster.kubectl('delete', 'customresourcedefinitions', '--all');
  await cluster.remove(false);
}
