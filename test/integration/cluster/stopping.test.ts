/**
 * Replicas that are told to stop together, as Kubernetes may do, and wait for their turn: one stops
 * at a time, its successor votes, the next one stops. Clients get certificates all the time (I3),
 * and no new epoch begins (I7).
 */
import { beforeAll, expect, it } from 'vitest';
import { allServe, startLoad, waitForStatuses } from '@witan/devcluster';
import { countLost, useDeployment } from '../../support/deployment.ts';

const test = useDeployment();
const ENV = { WITAN_STOP_WAIT: '240' };

async function allVote(): Promise<void> {
  const { cluster } = test.current;
  const all = await waitForStatuses(cluster, 'all vote', (statuses) => {
    return allServe(cluster, statuses) && new Set(statuses.map(({ leader }) => leader)).size === 1;
  });
  expect(all.map(({ epoch }) => epoch)).toEqual([1, 1, 1]);
}

beforeAll(async () => {
  const { cluster } = test.current;
  for (const { slot } of cluster.slots) {
    await cluster.killSlot(slot);
    await cluster.startSlot(slot, { env: ENV });
    await allVote();
  }
});

interface Restart {
  readonly slot: string;
  readonly exitCode: number | undefined;
  readonly endedMs: number;
  readonly startedMs: number;
}

/** Tells the processes of these slots to stop at once, and starts each anew when it has ended. */
async function restartTogether(slots: readonly string[]): Promise<readonly Restart[]> {
  const { cluster } = test.current;
  const ended = slots.map((slot) => cluster.tee.wait(cluster.slot(slot).guestId));
  await Promise.all(slots.map((slot) => cluster.signalSlot(slot, 'SIGTERM')));
  // One after the other writes the cluster's file.
  let last: Promise<unknown> = Promise.resolve();
  const restarts = slots.map(async (slot, at): Promise<Restart> => {
    const exit = await ended[at];
    const endedMs = Date.now();
    last = last.then(() => cluster.startSlot(slot, { env: ENV }));
    await last;
    return { slot, exitCode: exit?.exitCode ?? undefined, endedMs, startedMs: Date.now() };
  });
  const all = await Promise.all(restarts);
  return all.toSorted((left, right) => left.endedMs - right.endedMs);
}

for (const count of [3, 2]) {
  it(`restarts ${count} that are told to stop together, one after the other (I3)`, async () => {
    const { current } = test;
    const load = await startLoad(current.cluster, await current.initdata('orders'), {
      workload: 'orders',
      channel: 'fresh',
      concurrency: 1,
      durationMs: 300_000,
      pauseMs: 50,
    });
    await load.reach(5);
    const slots = current.cluster.slots.map(({ slot }) => slot).slice(0, count);
    const restarts = await restartTogether(slots);
    expect(restarts.map(({ exitCode }) => exitCode)).toEqual(slots.map(() => 0));
    for (const [at, { endedMs }] of restarts.entries()) {
      const before = restarts[at - 1];
      // The one before was started again, and had to vote, before this one could go.
      if (before !== undefined) expect(endedMs).toBeGreaterThan(before.startedMs);
    }
    await allVote();
    await load.reach((await load.acknowledged()).length + 5);
    const acknowledged = await load.stop();
    expect((await load.lines()).filter(({ kind }) => kind === 'failed')).toEqual([]);
    expect(await countLost(current, acknowledged)).toBe(0);
  });
}
