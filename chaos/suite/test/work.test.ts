/** Clients at work on a real cluster, whose leader dies meanwhile; every check looks at it. */
import { createPrivateKey } from 'node:crypto';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { ReplicaStatus } from '@witan/client';
import { allServe, coordinatorValues, startDeployment, waitForStatuses } from '@witan/devcluster';
import type { Deployment, DevCluster } from '@witan/devcluster';
import { checkAll } from '../src/checks/check-all.ts';
import { gather } from '../src/checks/gather.ts';
import { ProcessWatch } from '../src/checks/processes.ts';
import type { ActionName } from '../src/operation.ts';
import { importedValue } from '../src/work/imported.ts';
import { startWork } from '../src/work/start.ts';

/** For machines that do much else. */
const START_MS = 240_000;
const WHOLE_MS = 150_000;
const KINDS: readonly ActionName[] = [
  'approve',
  'issue',
  'lookUp',
  'readHistory',
  'receipt',
  'renew',
  'talk',
  'update',
];

let directory = '';
let deployment: Deployment;

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'witan-work-'));
  deployment = await startDeployment(directory);
}, START_MS);

afterAll(async () => {
  await deployment.cluster.shutdown();
  await rm(directory, { recursive: true, force: true });
});

async function whole(cluster: DevCluster): Promise<readonly ReplicaStatus[]> {
  const votes = (all: readonly ReplicaStatus[]): boolean => allServe(cluster, all);
  return await waitForStatuses(cluster, 'all slots to vote', votes, WHOLE_MS);
}

it('goes on while a leader dies, and every claim holds', { timeout: START_MS }, async () => {
  const { cluster, ownerKeyFile } = deployment;
  const watch = new ProcessWatch(() => Promise.resolve(cluster.slots));
  const work = await startWork({ deployment, directory: join(directory, 'clients') });
  try {
    await work.more(100);
    const [status] = await whole(cluster);
    const leader = status?.leader ?? '';
    await cluster.killSlot(leader);
    await work.more(50);
    await cluster.startSlot(leader);
    await whole(cluster);
    const verified = await work.whileOwnersRest((manifestFile) =>
      deployment.witan(['verify', '--manifest', manifestFile, ...deployment.options]),
    );
    expect(verified).toMatchObject({ ok: true });
    await work.more(100);
  } finally {
    await work.stop();
  }
  const operations = await work.operations();
  expect([...new Set(operations.map(({ name }) => name))].toSorted()).toEqual(KINDS);
  const finalState = await gather({
    places: cluster.slots,
    coordinators: await coordinatorValues(cluster),
    operations,
    usage: await watch.stop(),
    hostFiles: cluster.slots.flatMap(({ slot }) => [
      cluster.layout.data(slot),
      cluster.layout.log(slot),
    ]),
    ownerKeyFile,
  });
  const results = await checkAll(finalState);
  expect(results.filter(({ holds }) => holds === false)).toEqual([]);
  const looked = results.flatMap(({ check, holds }) => (holds === true ? [check] : []));
  expect(looked).toEqual(expect.arrayContaining(['history', 'nothing-lost', 'mesh', 'secrets']));
});

it('finds an imported value that has leaked into a log (I1)', async () => {
  const { cluster, ownerKeyFile } = deployment;
  const value = Buffer.from(importedValue(createPrivateKey(await readFile(ownerKeyFile))));
  const log = join(directory, 'leaking.log');
  await writeFile(log, `released ${value.toString('base64')}\n`);
  const { found } = await gather({
    places: cluster.slots,
    coordinators: await coordinatorValues(cluster),
    operations: [],
    hostFiles: [log],
    ownerKeyFile,
  });
  expect(found?.leaks).toEqual([`the imported secret in ${log}`]);
});
