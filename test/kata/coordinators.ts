/** Coordinators in native guests, installed as for SEV-SNP hardware or for Azure. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import { COORDINATORS, Kubernetes, Owner } from '@witan/suite';
import { simulatedAzureValues } from '@witan/tee-sim';
import { clusterOf, WAIT_MS } from './cluster.ts';
import { DIST, REGISTRY_URL } from './registry.ts';
import { step, type Rig } from './rig.ts';

/** The reference values, in the owner's directory. */
export const VALUES = 'witan-reference-values.json';
const DEVICE = '"/dev/witan-data"';

const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex');

/**
 * The remote hypervisor cannot attach a block device. This removes the Coordinators' device from
 * their pods and their policy, so that they keep their journal in the container's /dev.
 */
function withoutBlockDevice(owner: Owner, yaml: string): string {
  const [annotation = ''] = /H4sI[\w+/=]+/.exec(yaml) ?? [];
  const initdata = gunzipSync(Buffer.from(annotation, 'base64')).toString();
  const changed = initdata.replace(new RegExp(`("devices":\\s*\\[)\\s*${DEVICE}\\s*`), '$1');
  assert.notEqual(changed, initdata, 'the policy lists the block device');
  owner.write(VALUES, owner.read(VALUES).replaceAll(sha256(initdata), sha256(changed)));
  owner.write(`coordinator-initdata/${sha256(changed)}.toml`, changed);
  return yaml
    .replace(annotation, gzipSync(changed).toString('base64'))
    .replaceAll(/^( +)(volumeDevices|volumeClaimTemplates):\n(\1 .*\n)+/gm, '');
}

/** Installs a cluster in a new namespace, and returns its owner. */
export async function installCoordinators(
  rig: Rig,
  namespace: string,
  replicas: number,
  tee: 'snp' | 'az-snp' = 'snp',
  options: readonly string[] = [],
): Promise<Owner> {
  const { registry } = await clusterOf(rig);
  process.env['WITAN_IMAGE_MIRROR'] = `registry.example.com=${REGISTRY_URL}`;
  process.env['WITAN_IMAGE_CACHE'] = process.env['WITAN_IMAGE_PROXY'] = 'none';
  // An earlier installation in this namespace has other keys and pins.
  const directory = mkdtempSync(join(rig.directory, `owner-${namespace}-`));
  const owner = new Owner(new Kubernetes(namespace), directory, DIST);
  const { cluster } = owner;
  await step(`started ${replicas} Coordinator${replicas === 1 ? '' : 's'}`, async () => {
    const { coordinatorValues: coordinators, workloadValues: workload } = registry.hardware;
    const values = owner.write('guest-image.json', JSON.stringify({ coordinators, workload }));
    await owner.witan(['owner', 'create', '--name', owner.name, '--out', 'witan-deployment/keys']);
    // On simulated hardware, each program has a measurement of its own.
    const image = [...coordinators, ...workload]
      .filter((one) => one['tee'] === 'snp')
      .map((one) => simulatedAzureValues(one));
    const azure = [
      `--azure-values=${owner.write('azure.json', JSON.stringify(image))}`,
      '--hardened-image',
    ];
    const yaml = await owner.witan([
      'install',
      `--tee=${tee}`,
      ...(tee === 'snp' ? [] : azure),
      `--namespace=${namespace}`,
      `--replicas=${replicas}`,
      `--reference-values-from=${values}`,
      `--owner=${owner.keyFile.replace('.key.', '.pub.')}`,
      ...options,
    ]);
    await cluster.create();
    await cluster.apply(tee === 'snp' ? withoutBlockDevice(owner, yaml) : yaml);
    await cluster.ready(COORDINATORS, replicas, WAIT_MS);
  });
  return owner;
}
