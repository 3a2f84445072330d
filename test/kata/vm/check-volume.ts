/** The kernel probe of `witan check` with a block device, which native guests do not have. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { probePod } from '@witan/kubernetes';
import { Kubernetes, until } from '@witan/suite';
import { readImages } from '../../../packages/cli/src/images-file.ts';
import { clusterOf } from '../cluster.ts';
import { step, type Rig } from '../rig.ts';
import { missingFor } from './classes.ts';
import { bootClass, EMULATED_MS } from './deployment.ts';
import { withVolume } from './volume.ts';

const CLASS = 'kata-qemu-tdx';

export async function checkVolumeScenario(rig: Rig): Promise<string | void> {
  const missing = missingFor(rig, CLASS);
  if (missing !== undefined) return missing;
  await bootClass(rig, CLASS);
  const image = (await readImages({}))?.get('initializer')?.reference ?? '';
  (await clusterOf(rig)).registry.layersOf(image);
  // The pod's limits would also confine the emulator, which needs more than its guest.
  const limits = { cpuMillis: 0, memoryBytes: 0 };
  const machine = {
    image,
    limits,
    runtimeClass: CLASS,
    commandLine: '',
    network: {},
    allowOldTdxKernel: false,
  };
  const { annotations, spec } = probePod(
    { ...machine, containerRuntime: 'containerd' },
    { kind: 'kernel', claim: 'disk' },
  );
  const claim = {
    volumeMode: 'Block',
    accessModes: ['ReadWriteOnce'],
    resources: { requests: { storage: '1Gi' } },
  };
  const items = [
    { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name: 'disk' }, spec: claim },
    { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'probe', annotations }, spec },
  ];
  const cluster = new Kubernetes('check-volume');
  await cluster.create();
  await cluster.kubectl('wait', '--for=create', 'serviceaccount/default');
  const file = join(rig.directory, 'check-volume');
  await withVolume(file, () =>
    step('the probe loaded the firewall, and mounted an encrypted volume', async () => {
      await cluster.apply(JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
      const ended = async (): Promise<string | undefined> => {
        const status = await cluster.kubectl('get', 'pod', 'probe', '-o=jsonpath={.status}');
        return /"phase":"(?:Succeeded|Failed)"/.test(status) ? status : undefined;
      };
      const status = await until('the end of the probe', EMULATED_MS, ended, 5_000);
      const log = await cluster.kubectl('logs', 'probe', '--all-containers', '--ignore-errors');
      await cluster.remove(false);
      assert.match(`${log} ${status}`, /"phase":"Succeeded"/);
      assert.ok(
        readFileSync(file).includes('integrt'),
        'the disk has a superblock of dm-integrity',
      );
    }),
  );
}
