/** Coordinators on Azure's TDX VMs, at the pace of the vTPM. A restarted VM has no data. */
import { rm } from 'node:fs/promises';
import { allServe, waitForStatuses } from '@witan/devcluster';
import { skipUnless } from '@witan/testkit/needs';
import { describe, expect, it } from 'vitest';
import { useDeployment } from '../../support/deployment.ts';
import { recoverySteps } from '../../support/recovery.ts';

const LONG = skipUnless(process.env['WITAN_LONG_TESTS'] === '1', 'run npm run test:azure');
const WAIT_MS = 120_000;

describe('Coordinators on az-tdx', { ...LONG, timeout: 300_000 }, () => {
  const test = useDeployment({ tee: 'azure-tdx' });
  const { path, key, witan, pod, setManifestAgain } = recoverySteps(test);

  async function restart(slot: string): Promise<void> {
    const { cluster } = test.current;
    await rm(cluster.layout.data(slot), { recursive: true });
    expect((await cluster.startSlot(slot)).tee).toBe('az-tdx');
  }

  it('fails over, and admits the restarted leader (I2, I3)', async () => {
    const { cluster } = test.current;
    const statuses = await waitForStatuses(cluster, 'three voters', (all) =>
      allServe(cluster, all),
    );
    const leader = statuses.find(({ role }) => role === 'leader')?.slot ?? '';
    await cluster.killSlot(leader);
    await setManifestAgain();
    await restart(leader);
    const after = await waitForStatuses(
      cluster,
      'three voters',
      (all) => allServe(cluster, all),
      WAIT_MS,
    );
    expect(after.map(({ generation }) => generation)).toEqual([2, 2, 2]);
  });

  it('restores a backup after all replicas stopped (I8)', async () => {
    const { cluster } = test.current;
    const file = path('shop.backup');
    const [saved, before] = await Promise.all([
      witan('config', 'backup', 'save', file),
      pod('one'),
    ]);
    expect([saved.code, before.code], saved.stderr).toEqual([0, 0]);
    const slots = cluster.slots.map(({ slot }) => slot);
    for (const slot of slots) await cluster.killSlot(slot);
    for (const slot of slots) await restart(slot);
    await waitForStatuses(
      cluster,
      'an empty cluster',
      (all) => all.filter(({ phase }) => phase === 'founded').length === slots.length,
      WAIT_MS,
    );
    const argv = ['backup', 'restore', file, '--accept-loss', ...key('alice'), '--json'];
    const { stdout, stderr } = await witan('config', ...argv);
    expect(JSON.parse(stdout), stderr).toMatchObject({ epoch: 2, generation: 2 });
    expect(await pod('two')).toEqual(before);
  });
});
