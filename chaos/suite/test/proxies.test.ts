/** A cluster behind proxies, on machines whose disks, clocks and processors are played. */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { ReplicaStatus } from '@witan/client';
import { sleepMs } from '@witan/devcluster';
import { skipUnless } from '@witan/testkit/needs';
import { clockObstacle } from '../src/fixture/processes/clock.ts';
import { startProcessStage, type ProcessStage } from '../src/fixture/processes/fixture.ts';
import { ABILITIES } from '../src/fixture/fixture.ts';
import { untilStatuses } from '../testing/until.ts';

const HOUR_MS = 3_600_000;
const SAMPLES = 100;
let directory = '';
let stage: ProcessStage;
let updates = 0;

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'witan-proxies-'));
  stage = await startProcessStage({ directory, network: 'proxies', needs: ABILITIES });
}, 300_000);
afterAll(async () => {
  await stage.close();
  await rm(directory, { recursive: true, force: true });
}, 60_000);

const isWhole = (all: readonly ReplicaStatus[]): boolean =>
  all.length === 3 && all.every(({ phase, leader }) => phase === 'serving' && leader !== '');

const leaderOf = (all: readonly ReplicaStatus[]): string =>
  all.find(({ role }) => role === 'leader')?.slot ?? '';

/** Lines that a replica has logged since `from`. */
async function logged(slot: string, from = 0): Promise<string> {
  const path = (await stage.logs()).get(slot) ?? '';
  return (await readFile(path, 'utf8')).slice(from);
}

/** The owner changes something, which every replica writes down. */
async function update(): Promise<void> {
  updates += 1;
  const manifest = JSON.parse(await readFile(stage.manifestFile, 'utf8')) as {
    readonly workloads: Readonly<Record<string, { certificateLifetimeSeconds: number }>>;
  };
  for (const workload of Object.values(manifest.workloads)) {
    workload.certificateLifetimeSeconds = 43_200 - updates;
  }
  const file = join(directory, `manifest-${updates}.json`);
  await writeFile(file, JSON.stringify(manifest));
  const argv = ['set', '--manifest', file, '--owner-key', stage.ownerKeyFile];
  expect(await stage.witan(argv)).toMatchObject({ code: 0 });
}

async function untilLogged(slot: string, from: number, text: string): Promise<void> {
  await expect.poll(() => logged(slot, from), { timeout: 60_000 }).toContain(text);
}

it('cuts a leader off in one direction, and lets it hear the others', async () => {
  const leader = leaderOf(await untilStatuses(stage, isWhole));
  const others = stage.slots.filter((slot) => slot !== leader);
  await stage.setLinks(others.map((to) => ({ from: leader, to, loss: 1 })));
  const apart = await untilStatuses(stage, (all) => others.includes(leaderOf(all)));
  expect(apart).toHaveLength(3);
  await stage.setLinks([]);
  await untilStatuses(stage, isWhole);
}, 120_000);

it('keeps a cluster together over links that are slow and lossy', async () => {
  const { slots } = stage;
  const links = slots.flatMap((from) => slots.map((to) => ({ from, to, loss: 0.05, delayMs: 10 })));
  await stage.setLinks(links);
  const { code } = await stage.witan(['history']);
  expect(code).toBe(0);
  await stage.setLinks([]);
  await untilStatuses(stage, isWhole);
}, 120_000);

it('gives a replica the errors of a disk that fails, and of one that is full', async () => {
  const [, slot = ''] = stage.slots;
  const from = (await logged(slot)).length;
  for (const [kind, error] of [
    ['failing', 'EIO'],
    ['full', 'ENOSPC'],
  ] as const) {
    await stage.setDisk(slot, { kind });
    if (!(await stage.isRunning(slot))) await stage.start(slot);
    await update();
    await untilLogged(slot, from, error);
    await expect.poll(() => stage.isRunning(slot), { timeout: 60_000 }).toBe(false);
  }
  await stage.setDisk(slot, { kind: 'none' });
  await stage.start(slot);
  await untilStatuses(stage, isWhole);
}, 240_000);

it('brings a replica back after a power cut, once its vendor can be asked', async () => {
  const [slot = ''] = stage.slots;
  const { directory: cluster } = stage.deployment.cluster.layout;
  const from = (await logged(slot)).length;
  await stage.setLinks([{ from: 'vendor', to: slot, loss: 1 }]);
  await stage.losePower([slot]);
  await rm(join(cluster, 'machines', slot, 'endorsements'), { recursive: true });
  await stage.start(slot);
  await untilLogged(slot, from, 'COORDINATOR_EVIDENCE_UNUSABLE');
  await expect.poll(() => stage.isRunning(slot), { timeout: 60_000 }).toBe(false);
  await stage.setLinks([]);
  await stage.start(slot);
  await untilStatuses(stage, isWhole);
}, 240_000);

const needsFaketime = skipUnless(clockObstacle() === undefined, 'libfaketime is not installed');

it('moves one clock forth and back', { ...needsFaketime, timeout: 240_000 }, async () => {
  // By the leader's clock, an owner's approval would have expired.
  const leader = leaderOf(await untilStatuses(stage, isWhole));
  const slot = stage.slots.find((one) => one !== leader) ?? '';
  for (const offsetMs of [HOUR_MS, -HOUR_MS]) {
    const from = (await logged(slot)).length;
    await stage.setClock(slot, offsetMs);
    await update();
    await untilLogged(slot, from, '"generation"');
    const [line = ''] = (await logged(slot, from)).split('\n');
    const { time } = JSON.parse(line) as { readonly time: string };
    expect(Math.abs(Date.parse(time) - Date.now() - offsetMs)).toBeLessThan(HOUR_MS / 2);
  }
  await stage.setClock(slot, 0);
  await untilStatuses(stage, isWhole);
});

it('starves a process and lets it go again', async () => {
  const [slot = ''] = stage.slots;
  /** Part of the time in which it stands still. */
  const stopped = async (): Promise<number> => {
    const { pid } = stage.deployment.cluster.slot(slot);
    let count = 0;
    for (let sample = 0; sample < SAMPLES; sample += 1) {
      await sleepMs(7);
      if ((await readFile(`/proc/${pid}/stat`, 'utf8')).includes(') T ')) count += 1;
    }
    return count / SAMPLES;
  };
  await stage.setCpu(slot, 0.2);
  const starved = await stopped();
  await stage.setCpu(slot, 1);
  expect(starved).toBeGreaterThan(0.4);
  expect(starved).toBeLessThan(1);
  expect(await stopped()).toBe(0);
}, 120_000);
