/** Elections after the leader's process has died, with the real engine in virtual time. */
import { RaftEngine } from '@witan/replica';
import { messageSink, RecordingDisk, seededRandom, VirtualScheduler } from '@witan/testkit';
import { expect, it } from 'vitest';
import { rankAfter } from '../src/engine/leader-watch.ts';
import { startEngines } from './engines.ts';

const RUNS = 100;
const random = seededRandom(1);
const randomInt = (bound: number): number => Buffer.from(random.bytes(2)).readUInt16BE() % bound;
const leads = (engine: Pick<RaftEngine, 'status'>): boolean => engine.status().role === 'leader';

/**
 * A group that node 1 leads in term 2.
 *
 * @param behind a follower that misses the last entry, or 0
 */
async function startGroup(size: number, delayMs: number, behind: number) {
  const voters = Array.from({ length: size }, (_, index) => index + 1);
  const snapshot = new Uint8Array(10);
  const ignore = (): undefined => undefined;
  const scheduler = new VirtualScheduler();
  let cut = 0;
  let last: readonly Uint8Array[] = [];
  const engines: readonly RaftEngine<undefined>[] = voters.map(
    (nodeId) =>
      new RaftEngine({
        nodeId,
        scheduler,
        randomInt,
        tuning: {},
        durable: new RecordingDisk(),
        subscriber: {
          apply: ignore,
          advance: ignore,
          applyMembership: ignore,
          restore: ignore,
          snapshot: () => snapshot,
        },
        bootstrap: { configuration: { voters, votersOutgoing: [], learners: [] }, snapshot },
        snapshotOpensJournal: () => true,
        fatal: (error) => {
          throw error;
        },
        sink: messageSink(
          (to, messages) => {
            if (nodeId === cut || to === cut) return false;
            scheduler.after(delayMs, () => {
              if (nodeId === cut) return;
              if (nodeId === 1 && to === 3) last = messages;
              for (const message of messages) engines[to - 1]?.receive(nodeId, message);
            });
            return true;
          },
          async () => false,
        ),
      }),
  );
  const [first, ...others] = engines;
  // The leader's first entry does not reach the follower that is cut off.
  cut = behind;
  first?.campaign();
  await scheduler.run(300 + randomInt(50));
  expect(first !== undefined && leads(first)).toBe(true);
  return {
    scheduler,
    others,
    cutOff: (nodeId: number): void => {
      cut = nodeId;
    },
    /** Delivers the leader's last messages to node 3 again. */
    deliverLate: (): void => {
      for (const message of last) engines[2]?.receive(1, message);
    },
    elects: (withinMs: number) => scheduler.run(withinMs, () => others.some(leads)),
  };
}

async function failsOver(size: number, delayMs: number, behind: number): Promise<boolean> {
  const { others, cutOff, elects } = await startGroup(size, delayMs, behind);
  cutOff(1);
  for (const engine of others) engine.reportUnreachable(1);
  return await elects(1_000);
}

it.each([
  [3, 30, 0],
  [3, 45, 0],
  [3, 30, 2],
  [5, 30, 0],
])(
  'of %i replicas with messages of %i ms (behind: %i), one leads within a second',
  async (size, delayMs, behind) => {
    let slow = 0;
    for (let run = 0; run < RUNS; run += 1)
      if (!(await failsOver(size, delayMs, behind))) slow += 1;
    expect(slow).toBeLessThanOrEqual(1);
  },
  120_000,
);

it.each([
  ['refuses connections', 'refused', 0, 30],
  ['refuses connections, and the first candidate lacks an entry', 'refused', 2, 180],
  ['is silent', undefined, 0, 620],
  ['is silent, and the first candidate lacks an entry', undefined, 2, 770],
] as const)('replaces a leader that %s, in one term', async (_, loss, behind, withinMs) => {
  for (let run = 0; run < 20; run += 1) {
    const { others, cutOff, elects } = await startGroup(3, 2, behind);
    cutOff(1);
    if (loss !== undefined) for (const engine of others) engine.reportUnreachable(1, loss);
    expect(await elects(withinMs)).toBe(true);
    expect(others.find(leads)?.status().term).toBe(3);
  }
});

it.each([
  ['closed', 5],
  ['refused', 5],
  ['refused', 11],
] as const)('%s: a message of a dead leader that is %i ms late', async (loss, lateMs) => {
  const { scheduler, others, cutOff, deliverLate, elects } = await startGroup(3, 2, 0);
  cutOff(1);
  for (const engine of others) engine.reportUnreachable(1, loss);
  scheduler.after(lateMs, deliverLate);
  expect(await elects(380)).toBe(true);
});

it('keeps a leader whose connection only one follower cannot reopen', async () => {
  const { others, elects } = await startGroup(3, 2, 0);
  for (const engine of others) {
    engine.reportUnreachable(1, 'refused');
    expect(await elects(1_000)).toBe(false);
    expect(engine.status()).toMatchObject({ leaderId: 1, term: 2 });
  }
});

it('keeps a leader that stalls for 400 ms, between two heartbeats', async () => {
  for (let run = 0; run < 20; run += 1) {
    const { scheduler, others, cutOff } = await startGroup(3, 2, 0);
    cutOff(1);
    await scheduler.run(400);
    expect(others.map((engine) => engine.status().leaderId)).toEqual([1, 1]);
  }
});

it('waits longer in each term for votes that a slow disk delays', async () => {
  const scheduler = new VirtualScheduler();
  class SlowDisk extends RecordingDisk {
    override async append(records: readonly Uint8Array[]): Promise<void> {
      await new Promise<void>((resolve) => scheduler.after(260, resolve));
      await super.append(records);
    }
  }
  const cut = new Set<number>();
  const partOf = () => ({ scheduler, durable: new SlowDisk() });
  const [first, ...others] = startEngines([1, 2, 3], partOf, { tuning: {}, cut }).values();
  await scheduler.run(100);
  // Nothing is written until a command opens the journal.
  const written = first?.propose(new Uint8Array(1), { opensJournal: true, timeoutMs: 1_900 });
  await Promise.all([written, scheduler.run(1_900)]);
  expect(first?.status()).toMatchObject({ role: 'leader', term: 2 });
  cut.add(1);
  for (const engine of others) engine.reportUnreachable(1, 'refused');
  expect(await scheduler.run(20_000, () => others.some(leads))).toBe(true);
  expect(others.find(leads)?.status().term).toBeLessThanOrEqual(5);
});

it('orders successors in a ring that starts after the leader', () => {
  const ranks = (leader: number, followers: readonly number[]) =>
    followers.map((nodeId) => rankAfter(leader, nodeId, [7, 3, 9, 1]));
  expect(ranks(1, [3, 7, 9])).toEqual([0, 1, 2]);
  expect(ranks(7, [9, 1, 3])).toEqual([0, 1, 2]);
  expect(ranks(9, [1, 3, 7])).toEqual([0, 1, 2]);
});
