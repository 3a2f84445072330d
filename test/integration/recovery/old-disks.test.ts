/** Recovery from old copies of the disks, which two of three owners must consent to. */
import assert from 'node:assert/strict';
import { cp } from 'node:fs/promises';
import { beforeAll, expect, it } from 'vitest';
import { copyInUse } from '@witan/devcluster';
import { useDeployment } from '../../support/deployment.ts';
import { recoverySteps } from '../../support/recovery.ts';

const test = useDeployment({ recoveryOwners: { bob: 'p384', carol: 'p256' } });
const { path, key, witan, pod, setManifestAgain, phase } = recoverySteps(test);
const LOSS = /--accept-missing (after-1-\d+-[0-9a-f]{32})\./;

function recover(owner: string, ...argv: readonly string[]): ReturnType<typeof witan> {
  const share = ['--share', path('shares', `${owner}.share.jwe`)];
  return witan('config', 'recover', ...share, ...key(owner), ...argv);
}

async function restartOnOldDisks(): Promise<void> {
  const { cluster } = test.current;
  for (const { slot } of cluster.slots) await cluster.killSlot(slot);
  for (const { slot } of cluster.slots) {
    await cluster.replaceDisk(slot, path('old', slot));
    await cluster.startSlot(slot);
  }
  await phase('sealed');
}

let before: readonly string[];
let loss = '';

beforeAll(async () => {
  const { cluster } = test.current;
  const shares = await witan('config', 'share', 'get', '--all', '--out', path('shares'));
  assert.equal(shares.code, 0, shares.stderr);
  // The copies are not simultaneous: the last one has a certificate that the others lack.
  for (const [at, { slot }] of cluster.slots.entries()) {
    if (at === 2) await pod('early');
    await copyInUse(cluster.layout.data(slot), path('old', slot));
  }
  // The owners, an auditor and the pod then see more than the copies have.
  await setManifestAgain();
  ({ files: before } = await pod('before'));
  assert.equal((await witan('config', 'verify')).code, 0);
  await cp(path('config'), path('auditor'), { recursive: true });
});

it('stays sealed until a threshold gives up the changes after that very state (I6)', async () => {
  await restartOnOldDisks();
  expect((await recover('bob')).code).toBe(6);
  const refused = await recover('carol');
  loss = LOSS.exec(refused.stdout)?.[1] ?? '';
  expect([refused.code, loss === ''], refused.stdout).toEqual([6, false]);
  const other = loss.replace(/-1-\d+-/, '-1-1-');
  await recover('bob', '--accept-missing', other);
  const partly = await recover('carol', '--accept-missing', other, loss);
  expect([partly.code, LOSS.exec(partly.stdout)?.[1]], partly.stdout).toEqual([6, loss]);
  await phase('sealed');
});

it('then serves with the same root CA and secrets, and clients follow (I7, I8)', async () => {
  const done = await recover('bob', '--accept-missing', loss, '--json');
  expect(done.code, done.stdout + done.stderr).toBe(0);
  expect(JSON.parse(done.stdout)).toMatchObject({ epoch: 2, generation: 1 });
  await phase('serving');
  const verified = await witan('auditor', 'verify');
  expect(verified.code, verified.stdout).toBe(0);
  expect(verified.stdout).toContain('OWNERS GAVE UP ALL CHANGES after generation 1');
  expect(before.length).toBeGreaterThan(1);
  expect(await pod('after')).toEqual({ code: 0, files: before });
  await setManifestAgain();
  expect((await witan('auditor', 'verify')).code).toBe(0);
});

it('needs new consent and starts a new epoch if the same disks return again (I6, I7)', async () => {
  await restartOnOldDisks();
  await recover('bob');
  expect((await recover('carol')).code).toBe(6);
  await recover('bob', '--accept-missing', loss);
  const done = await recover('carol', '--accept-missing', loss, '--json');
  expect(done.code, done.stdout + done.stderr).toBe(0);
  expect(JSON.parse(done.stdout)).toMatchObject({ epoch: 3, generation: 1 });
  await phase('serving');
  const verified = await witan('auditor', 'verify');
  expect(verified.code, verified.stdout).toBe(0);
  expect(await pod('again')).toEqual({ code: 0, files: before });
});
