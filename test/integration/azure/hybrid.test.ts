/** A cluster that spans bare metal and Azure, at the pace of Azure's vTPM. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { allServe, runInitializer, waitForStatuses } from '@witan/devcluster';
import { expect, it, onTestFinished } from 'vitest';
import { deploy } from '../../support/deployment.ts';

it('moves a replica to Azure, where it serves a pod', { timeout: 300_000 }, async () => {
  const directory = await mkdtemp(join(tmpdir(), 'witan-azure-'));
  const deployment = await deploy(directory, { tee: 'hybrid' });
  const { cluster } = deployment;
  onTestFinished(async () => {
    await cluster.shutdown();
    await rm(directory, { recursive: true, force: true });
  });
  await cluster.killSlot('witan-0');
  const { address, tee } = await cluster.startSlot('witan-0', { tee: 'az-tdx' });
  expect(tee).toBe('az-tdx');
  const [{ exit, log }] = await Promise.all([
    runInitializer(cluster, {
      name: 'orders',
      initdata: await deployment.initdata('orders'),
      endpoints: [address],
      output: join(directory, 'orders'),
      args: ['--timeout', '120'],
      hardware: { tee: 'az-tdx' },
    }),
    waitForStatuses(cluster, 'three voters', (all) => allServe(cluster, all), 120_000),
  ]);
  expect(exit.exitCode, log).toBe(0);
});
