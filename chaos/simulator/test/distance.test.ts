/** Failover between replicas that are far apart. */
import { expect, it } from 'vitest';
import type { SimProcess } from '../src/cluster/process.ts';
import { World } from '../src/cluster/world.ts';
import { SimRandom } from '../src/random.ts';
import { Workload } from '../src/workload.ts';

const SEEDS = 20;

function findLeader(world: World): SimProcess | undefined {
  return world.live().find(({ replica }) => replica.cluster?.status().role === 'leader');
}

/** Kills a leader under load. @returns the terms and the time until another one leads */
async function failOver(seed: number, slots: number, roundTripMs: number) {
  const violations: unknown[] = [];
  const world = new World({
    seed,
    slots,
    noise: { loss: 0, duplicate: 0, delayMs: 1 },
    tuning: {},
    costs: { applyMs: 0, snapshotMs: 0, isLarge: false, isBursty: false, inSlices: true },
    seals: false,
    reuses: false,
    onViolation: (error) => violations.push(error),
  });
  const { timeline, network } = world;
  const awaitLeader = async () => {
    await timeline.run(() => findLeader(world) !== undefined || timeline.nowMs > 30_000);
    const leader = findLeader(world) ?? expect.unreachable(`seed ${seed} has no leader`);
    return { leader, term: leader.replica.cluster?.status().term ?? 0, atMs: timeline.nowMs };
  };
  network.roundTripMs = roundTripMs;
  for (let slot = 0; slot < slots; slot += 1) world.start(slot);
  const { atMs } = await awaitLeader();
  const workload = new Workload(world, new SimRandom(seed, 5), world.options.costs);
  await timeline.run(() => workload.acknowledged >= 5 || timeline.nowMs > atMs + 30_000);
  const before = await awaitLeader();
  world.kill(before.leader, false, 'kept');
  const after = await awaitLeader();
  expect(violations).toEqual([]);
  return { terms: after.term - before.term, ms: after.atMs - before.atMs };
}

it.each([
  [3, 0, 620],
  [3, 150, 1_000],
  [5, 150, 1_000],
])(
  '%i replicas, %i ms apart: 19 of 20 failovers take one term and %i ms',
  async (slots, roundTripMs, withinMs) => {
    const slow: object[] = [];
    for (let seed = 1; seed <= SEEDS; seed += 1) {
      const { terms, ms } = await failOver(seed, slots, roundTripMs);
      if (terms > 1 || ms > withinMs) slow.push({ seed, terms, ms });
    }
    expect(slow.length, JSON.stringify(slow)).toBeLessThanOrEqual(1);
  },
  120_000,
);
