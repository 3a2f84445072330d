/**
 * Recoveries of a cluster whose manifest lists two builds, with real processes: the second build
 * receives the seed only once owners have confirmed that this manifest is current (I12).
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import { allServe, prepareUpgrade, waitForStatuses, type Upgrade } from '@witan/devcluster';
import { PROGRAMS } from '@witan/tee-sim';
import { listCoordinators, runWitan, useDeployment } from '../../support/deployment.ts';

const OTHER = 'witan-2';

let other: Upgrade;
const test = useDeployment({
  prepare: async (cluster, directory) => {
    const program = PROGRAMS.find(({ name }) => name === 'coordinator');
    if (program === undefined) throw new Error('the Coordinator is a program');
    other = await prepareUpgrade(cluster, directory, program);
  },
});

const witan = (...argv: readonly string[]) => runWitan(...argv, ...test.current.options);
const confirm = () =>
  witan('cluster', 'confirm', '--owner-key', test.current.ownerKeyFile, '--json');

async function serves(epoch: number): Promise<void> {
  const { cluster } = test.current;
  await waitForStatuses(
    cluster,
    `all slots vote in epoch ${epoch}`,
    (all) => allServe(cluster, all) && all.every((status) => status.epoch === epoch),
    90_000,
  );
}

it('admits another build after an automatic recovery only once owners confirm it', async () => {
  const { cluster } = test.current;
  await listCoordinators(test.current, [...other.before, ...other.after]);
  expect(await confirm()).toMatchObject({ code: 2 });

  const lost = ['witan-1', OTHER];
  for (const slot of lost) await cluster.killSlot(slot);
  for (const slot of lost) await cluster.startSlot(slot);
  await serves(2);
  expect((await witan('status')).stdout).toContain('witan cluster confirm');

  await cluster.killSlot(OTHER);
  await cluster.startSlot(OTHER, { version: other });
  await vi.waitFor(
    async () => {
      expect(await readFile(cluster.layout.log(OTHER), 'utf8')).toContain('MANIFEST_UNCONFIRMED');
    },
    { timeout: 60_000, interval: 200 },
  );

  const confirmed = await confirm();
  expect(confirmed, confirmed.stderr).toMatchObject({ code: 0 });
  expect(JSON.parse(confirmed.stdout)).toMatchObject({ kind: 'ClusterConfirm', ok: true });
  await serves(2);
  expect((await witan('status')).stdout).not.toContain('witan cluster confirm');
  expect(await witan('verify')).toMatchObject({ code: 0 });
});

it('recovers two builds together from one witan recover', async () => {
  const { cluster, ownerKeyFile } = test.current;
  await witan('share', 'get', '--owner', 'alice', '--out', test.directory);
  for (const { slot } of cluster.slots) await cluster.killSlot(slot);
  for (const { slot } of cluster.slots) {
    await cluster.startSlot(slot, slot === OTHER ? { version: other } : {});
  }
  await waitForStatuses(
    cluster,
    'all wait for owners',
    (all) => all.filter(({ phase }) => phase === 'sealed').length === cluster.slots.length,
  );
  const share = join(test.directory, 'alice.share.jwe');
  const recovered = await witan('recover', '--share', share, '--key', ownerKeyFile, '--wait', '60');
  expect(recovered, recovered.stderr).toMatchObject({ code: 0 });
  await serves(3);
  expect(await confirm()).toMatchObject({ code: 2 });
});
