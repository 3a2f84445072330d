/** A cluster behind proxies, on machines whose disks, clocks and processors are played. */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { ReplicaStatus } from '@witan/client';
import { sleepMs } from '@witan/devcluster';
import { skipUnless } from '@witan/testkit/needs';
import { clockObstacle } from '../src/fixture/processes/clock.ts';
import { startProcessFixture, type ProcessFixture } from '../src/fixture/processes/fixture.ts';
import { ABILITIES } from '../src/fixture/fixture.ts';
import { untilStatuses } from '../testing/until.ts';

const HOUR_MS = 3_600_000;
const SAMPLES = 100;
let directory = '';
let fixture: ProcessFixture;
let updates = 0;

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'witan-proxies-'));
  fixture = await startProcessFixture({ directory, network: 'proxies', needs: ABILITIES });
}, 300_000);
afterAll(async () => {
  await fixture.close();
  await rm(directory, { recursive: true, force: true });
}, 60_000);

const isWhole = (all: readonly ReplicaStatus[]): boolean =>
  all.length === 3 && all.every(({ phase, leader }) => phase === 'serving' && leader !== '');

const leaderOf = (all: readonly ReplicaStatus[]): string =>
  all.find(({ role }) => role === 'leader')?.slot ?? '';

/** Lines that a replica has logged since `from`. */
async function logged(slot: string, from = 0): Promise<string> {
  const path = (await fixture.logs()).get(slot) ?? '';
  return (await readFile(path, 'utf8')).slice(from);
}

/** The owner changes something, which every replica writes down. */
async function update(): Promise<void> {
  updates += 1;
  const manifest = JSON.parse(await readFile(fixture.manifestFile, 'utf8')) as {
    readonly workloads: Readonly<Record<string, { certificateLifetimeSeconds: number }>>;
  };
  for (const workload of Object.values(manifest.workloads)) {
    workload.certificateLifetimeSeconds = 43_200 - updates;
  }
  const file = join(directory, `manifest-${updates}.json`);
  await writeFile(file, JSON.stringify(manifest));
  const argv = ['set', '--manifest', file, '--owner-key', fixture.ownerKeyFile];
  expect(await fixture.witan(argv)).toMatchObject({ code: 0 });
}

async function untilLogged(slot: string, from: number, text: string): Promise<void> {
  await expect.poll(() => logged(slot, from), { timeout: 60_000 }).toContain(text);
}

it('cuts a leader off in one direction, and lets it hear the others', async () => {
  const leader = leaderOf(await untilStatuses(fixture, isWhole));
  const others = fixture.slots.filter((slot) => slot !== leader);
  await fixture.setLinks(others.map((to) => ({ from: leader, to, loss: 1 })));
  const apart = await untilStatuses(fixture, (all) => others.includes(leaderOf(all)));
  expect(apart).toHaveLength(3);
  await fixture.setLinks([]);
  await untilStatuses(fixture, isWhole);
}, 120_000);

it('keeps a cluster together over links that are slow and lossy', async () => {
  const { slots } = fixture;
  const links = slots.flatMap((from) => slots.map((to) => ({ from, to, loss: 0.05, delayMs: 10 })));
  await fixture.setLinks(links);
  const { code } = await fixture.witan(['history']);
  expect(code).toBe(0);
  await fixture.setLinks([]);
  await untilStatuses(fixture, isWhole);
}, 120_000);

it('gives a replica the errors of a disk that fails, and of one that is full', async () => {
  const [, slot = ''] = fixture.slots;
  const from = (await logged(slot)).length;
  for (const [kind, error] of [
    ['failing', 'EIO'],
    ['full', 'ENOSPC'],
  ] as const) {
    await fixture.setDisk(slot, { kind });
    if (!(await fixture.isRunning(slot))) await fixture.start(slot);
    await update();
    await untilLogged(slot, from, error);
    await expect.poll(() => fixture.isRunning(slot), { timeout: 60_000 }).toBe(false);
  }
  await fixture.setDisk(slot, { kind: 'none' });
  await fixture.start(slot);
  await untilStatuses(fixture, isWhole);
}, 240_000);

it('brings a replica back after a power cut, while its vendor is unreachable', async () => {
  const [slot = ''] = fixture.slots;
  const { directory: cluster } = fixture.deployment.cluster.layout;
  await fixture.setLinks([{ from: 'vendor', to: slot, loss: 1 }]);
  await fixture.losePower([slot]);
  await rm(join(cluster, 'machines', slot, 'endorsements'), { recursive: true });
  await fixture.start(slot);
  expect(await untilStatuses(fixture, isWhole)).toHaveLength(3);
  await fixture.setLinks([]);
}, 240_000);

const needsFaketime = skipUnless(clockObstacle() === undefined, 'libfaketime is not installed');

it('moves one clock forth and back', { ...needsFaketime, timeout: 240_000 }, async () => {
  // By the leader's clock, an owner's approval would have expired.
  const leader = leaderOf(await untilStatuses(fixture, isWhole));
  const slot = fixture.slots.find((one) => one !== leader) ?? '';
  for (const offsetMs of [HOUR_MS, -HOUR_MS]) {
    await fixture.setClock(slot, offsetMs);
    await update();
    // Lines from before the change can still arrive, so only the newest update counts.
    const deviationMs = async (): Promise<number> => {
      const line = (await logged(slot)).split('\n').findLast((one) => one.includes('"generation"'));
      const { time } = JSON.parse(line ?? '') as { readonly time: string };
      return Math.abs(Date.parse(time) - Date.now() - offsetMs);
    };
    await expect.poll(deviationMs, { timeout: 60_000 }).toBeLessThan(HOUR_MS / 2);
  }
  await fixture.setClock(slot, 0);
  await untilStatuses(fixture, isWhole);
});

it('starves a process and lets it go again', async () => {
  const [slot = ''] = fixture.slots;
  /** Part of the time in which it stands still. */
  const stopped = async (): Promise<number> => {
    const { pid } = fixture.deployment.cluster.slot(slot);
    let count = 0;
    for (let sample = 0; sample < SAMPLES; sample += 1) {
      await sleepMs(7);
      if ((await readFile(`/proc/${pid}/stat`, 'utf8')).includes(') T ')) count += 1;
    }
    return count / SAMPLES;
  };
  await fixture.setCpu(slot, 0.2);
  const starved = await stopped();
  await fixture.setCpu(slot, 1);
  expect(starved).toBeGreaterThan(0.4);
  expect(starved).toBeLessThan(1);
  expect(await stopped()).toBe(0);
}, 120_000);
