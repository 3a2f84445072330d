/** Firmware is updated node by node, and owners raise the minimum: too early, and then in time. */
import { expect, it } from 'vitest';
import { waitForStatuses, waitUntilServing } from '@witan/devcluster';
import { useDeployment } from '../../support/deployment.ts';
import { createOwner, ownerEntry, witanAt, writeManifest } from '../../support/owners.ts';

const test = useDeployment({ allowOverrides: true });
const TCB = { bootloader: 10, tee: 0, snp: 23, microcode: 85 };
const LOST = /QUORUM_WOULD_BE_LOST.*not accepted by the manifest: witan-1, witan-2/;
let bobKey = '';

async function update(slot: string, tcb: typeof TCB = TCB): Promise<void> {
  const { cluster } = test.current;
  await cluster.killSlot(slot);
  await cluster.startSlot(slot, { hardware: { overrides: { tcb } } });
  await waitUntilServing(cluster);
}

/** A manifest of two owners; with `minimumTcb`, its Coordinators need that level. */
async function manifestWith(name: string, minimumTcb?: object, more = {}): Promise<string> {
  const bob = await ownerEntry(test, 'bob', 'update');
  return await writeManifest(test, name, (document) => ({
    ...document,
    coordinators: (document['coordinators'] as object[]).map((entry) => ({
      ...entry,
      ...(minimumTcb && { minimumTcb }),
    })),
    owners: [...(document['owners'] as object[]), bob],
    updateThreshold: 2,
    ...more,
  }));
}

function set(manifest: string, ...more: readonly string[]): ReturnType<typeof witanAt> {
  const keys = [test.current.ownerKeyFile, bobKey].flatMap((key) => ['--owner-key', key]);
  return witanAt(test, 0, 'set', '--manifest', manifest, ...keys, ...more);
}

it('lets a replica on an updated node rejoin, and shows each level (I14)', async () => {
  bobKey = await createOwner(test, 'bob', 'p256');
  const shared = ['--manifest', await manifestWith('shared')];
  await witanAt(test, 0, 'set', ...shared, '--owner-key', test.current.ownerKeyFile);
  await update('witan-0');
  const now = await witanAt(test, 1, 'doctor');
  expect(now.json['firmware']).toMatchObject([
    { slot: 'witan-0', accepted: true, tcb: TCB },
    { slot: 'witan-1', accepted: true, tcb: { microcode: 84 } },
    { slot: 'witan-2', accepted: true, tcb: { microcode: 84 } },
  ]);
  const next = await witanAt(test, 1, 'doctor', '--manifest', await manifestWith('raised', TCB));
  expect(next.code).toBe(1);
  expect(next.json['firmware']).toMatchObject(
    [true, false, false].map((accepted) => ({ accepted })),
  );
});

it('refuses a minimum that most replicas do not meet, however it is approved (I14)', async () => {
  const raised = await manifestWith('raised', TCB);
  const preview = await set(raised, '--dry-run');
  expect(preview.json).toMatchObject({ error: { code: 'CLI_QUORUM_WOULD_BE_LOST' } });
  expect(await set(raised)).toMatchObject({
    code: 3,
    stderr: expect.stringMatching(LOST) as string,
  });
  const approve = (key: string) => witanAt(test, 0, 'approve', '--manifest', raised, '--key', key);
  expect(await approve(test.current.ownerKeyFile)).toMatchObject({ code: 0 });
  expect((await approve(bobKey)).stderr).toMatch(LOST);
  const stale = await manifestWith('stale', TCB, { allowQuorumLossAtGeneration: 2 });
  expect((await set(stale)).stderr).toMatch(LOST);

  await update('witan-1');
  await update('witan-2');
  expect((await approve(bobKey)).json).toMatchObject({ ok: true, inEffect: true });
});

it('lets owners override the check for one generation, and warns them (I13, I14)', async () => {
  const newest = { ...TCB, snp: 24 };
  await update('witan-0', newest);
  const manifest = await manifestWith('forced', newest, { allowQuorumLossAtGeneration: 4 });
  // The quorum can be gone before the response arrives, so the command may time out.
  const { stderr } = await set(manifest, '--timeout', '10');
  expect(stderr).toContain('WARNING: this manifest overrides the quorum check');
  await waitForStatuses(test.current.cluster, 'generation 4 without a leader', (all) =>
    all.some(
      ({ slot, generation, leader }) => slot === 'witan-0' && generation === 4 && leader === '',
    ),
  );
});
