/** Leave to stop goes to one replica at a time, whoever leads and whatever gets lost. */
import { expect, it } from 'vitest';
import { slotName } from '@witan/core';
import type { PeerIdentity, StopVerdict } from '@witan/replica';
import { seededRandom } from '@witan/testkit';
import { World, type Node, type Surroundings } from '../../testing/world.ts';

const THREE = ['witan-0', 'witan-1', 'witan-2'];
const HELD_MS = 30_000;
const SEEDS = Number(process.env['WITAN_STOP_SEEDS'] ?? 4);

async function founded(
  surroundings: Surroundings = {},
  slots: readonly string[] = THREE,
  seed = 3,
): Promise<World> {
  const world = new World(slots, seed, surroundings);
  for (const slot of slots) world.start(slot);
  await until(world, 10_000, () => world.leader() !== undefined);
  await world.scheduler.run(1_500);
  return world;
}

async function until(world: World, withinMs: number, holds: () => boolean): Promise<void> {
  if (!(await world.scheduler.run(withinMs, holds))) throw new Error('it did not happen in time');
}

/** What came of a question: the verdict, or the code of the error. */
type Outcome = Pick<StopVerdict, 'safe' | 'code' | 'holder' | 'reservedMs'> | { code: string };

function ask(node: Node, slot: string): Promise<Outcome> {
  const { cluster } = node.replica;
  if (cluster === undefined) throw new Error('no cluster');
  return cluster.leaderQueries
    .canStop(slotName(slot), 5_000)
    .catch((error: unknown) => ({ code: String((error as { code?: unknown }).code) }));
}

async function settled<Value>(world: World, promise: Promise<Value>): Promise<Value> {
  let isDone = false;
  void promise.then(() => {
    isDone = true;
  });
  await until(world, 30_000, () => isDone);
  return promise;
}

const isYes = (outcome: Outcome): boolean => 'safe' in outcome && outcome.safe;

function followersOf(world: World): readonly [Node, Node] {
  const [one, two] = world.live().filter((node) => node !== world.leader());
  if (one === undefined || two === undefined) throw new Error('two followers');
  return [one, two];
}

it('gives one yes to three that ask at once, and names who has it', async () => {
  const world = await founded();
  const leader = world.requireLeader();
  const outcomes = await settled(world, Promise.all(THREE.map((slot) => ask(leader, slot))));
  expect(outcomes.map(isYes)).toEqual([true, false, false]);
  expect(outcomes[0]).toMatchObject({ reservedMs: HELD_MS });
  for (const refused of outcomes.slice(1)) {
    expect(refused).toMatchObject({ code: 'STOP_RESERVED', holder: 'witan-0' });
    expect((refused as StopVerdict).reservedMs).toBeGreaterThan(HELD_MS - 2_000);
  }
});

it('says yes again to the slot that has it', async () => {
  const world = await founded();
  const leader = world.requireLeader();
  const twice = Promise.all([ask(leader, 'witan-1'), ask(leader, 'witan-1')]);
  expect((await settled(world, twice)).every(isYes)).toBe(true);
  expect(await settled(world, ask(leader, 'witan-1'))).toMatchObject({ safe: true });
});

it('keeps it over the leader that asked for itself and handed over', async () => {
  const world = await founded();
  const former = world.requireLeader();
  expect(await settled(world, ask(former, former.slot))).toMatchObject({ safe: true });
  former.replica.cluster?.leaderQueries.handOver();
  await until(world, 5_000, () => world.leader() !== undefined && world.leader() !== former);
  const leader = world.requireLeader();
  const [other = ''] = THREE.filter((slot) => slot !== former.slot && slot !== leader.slot);
  expect(await settled(world, ask(leader, other))).toMatchObject({
    code: 'STOP_RESERVED',
    holder: former.slot,
  });
  // Its process ends: nobody holds it, and one fewer is there.
  world.kill(former);
  const without = await settled(world, ask(leader, other));
  expect(without).toMatchObject({ safe: false, code: 'QUORUM_WOULD_BE_LOST' });
  const reborn = world.start(former.slot);
  await until(world, 15_000, () => reborn.replica.cluster?.isVoter() === true);
  await world.scheduler.run(500);
  expect(await settled(world, ask(world.requireLeader(), other))).toMatchObject({ safe: true });
});

it('ends after its time, and when the process says that it stays', async () => {
  const world = await founded();
  const [one, two] = followersOf(world);
  expect(await settled(world, ask(world.requireLeader(), one.slot))).toMatchObject({ safe: true });
  await world.scheduler.run(HELD_MS);
  expect(await settled(world, ask(world.requireLeader(), two.slot))).toMatchObject({ safe: true });
  const { leaderQueries } = world.requireLeader().replica.cluster ?? {};
  await settled(world, Promise.resolve(leaderQueries?.releaseStop(two.slot, 5_000)));
  expect(await settled(world, ask(world.requireLeader(), one.slot))).toMatchObject({ safe: true });
});

it('says no yes where the leader is deposed between the hold and its confirmation', async () => {
  const holds: string[] = [];
  let cutOff = (_from: PeerIdentity): void => undefined;
  const world = await founded({
    onHoldStop: async (from, to, forMs) => {
      if (forMs === 0) return undefined;
      holds.push(to.slot);
      cutOff(from);
      return undefined;
    },
  });
  const former = world.requireLeader();
  const [one, two] = followersOf(world);
  cutOff = (from) => {
    for (const slot of THREE) if (slot !== from.slot) world.cut.add(`${from.slot}>${slot}`);
    cutOff = () => undefined;
  };
  const outcome = ask(former, one.slot);
  const hasNewLeader = (): boolean =>
    [one, two].some((node) => node.replica.cluster?.status().role === 'leader');
  await until(world, 10_000, hasNewLeader);
  expect(holds).toEqual([one.slot]);
  expect(isYes(await settled(world, outcome))).toBe(false);
  // What is left of the short hold keeps others waiting for no more than its time.
  world.cut.clear();
  await world.scheduler.run(6_000);
  expect(await settled(world, ask(world.requireLeader(), two.slot))).toMatchObject({ safe: true });
});

it('says no yes where the short hold ran out before it was confirmed', async () => {
  let lateMs = 0;
  const world = await founded({
    onHoldStop: async (_from, _to, forMs) => {
      // Between the two holds the process stands still for longer than the first one lasts.
      if (forMs === HELD_MS) await new Promise<void>((run) => world.scheduler.after(lateMs, run));
      return undefined;
    },
  });
  const [one] = followersOf(world);
  lateMs = 5_500;
  expect(await settled(world, ask(world.requireLeader(), one.slot))).toEqual({
    code: 'REPLICA_BUSY',
  });
});

it('counts a voter that does not say whether it stops as gone', async () => {
  let silent = '';
  const world = await founded({
    onHoldStop: (_from, to) =>
      to.slot === silent ? Promise.reject(new Error('lost')) : Promise.resolve(undefined),
  });
  const [one, two] = followersOf(world);
  silent = two.slot;
  expect(await settled(world, ask(world.requireLeader(), one.slot))).toMatchObject({
    safe: false,
    code: 'QUORUM_WOULD_BE_LOST',
    missing: [two.slot],
  });
  // Nor is anything reserved for a live process that does not answer.
  silent = one.slot;
  expect(await settled(world, ask(world.requireLeader(), one.slot))).toEqual({
    code: 'REPLICA_BUSY',
  });
});

it('asks builds that do not know the question, and reserves nothing with them', async () => {
  const world = await founded({ onHoldStop: () => Promise.resolve('unknown') });
  const [one, two] = followersOf(world);
  for (const { slot } of [one, two]) {
    const outcome = await settled(world, ask(world.requireLeader(), slot));
    expect(outcome).toMatchObject({ safe: true });
    expect(outcome).not.toHaveProperty('reservedMs');
  }
});

it('never costs the quorum, under losses, cuts and changes of the leader (I3, I14)', async () => {
  let yeses = 0;
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    const random = seededRandom(seed);
    const below = (bound: number): number => (random.bytes(1)[0] ?? 0) % bound;
    const world = await founded(
      {
        onHoldStop: async () => {
          await new Promise<void>((run) => world.scheduler.after(below(200), run));
          if (below(6) === 0) throw new Error('lost');
          return undefined;
        },
      },
      seed % 2 === 0 ? THREE : [...THREE, 'witan-3', 'witan-4'],
      seed,
    );
    const given = new Map<string, number>();
    const spare = Math.floor((world.slotNames.length - 1) / 2);
    const tooMany: string[] = [];
    const now = (): number => world.scheduler.monotonicMs();
    const note = (slot: string, outcome: Outcome): void => {
      if (!isYes(outcome) || !('reservedMs' in outcome)) return;
      yeses += 1;
      given.set(slot, now() + HELD_MS - 1_000);
      const holders = [...given].filter(([, untilMs]) => untilMs > now());
      if (holders.length > spare) tooMany.push(`seed ${seed}: ${holders.join(' ')}`);
    };
    for (let step = 0; step < 40; step += 1) {
      // Whoever takes itself for the leader may be asked, also one that was deposed.
      for (const node of world.live()) {
        if (node.replica.cluster?.status().role !== 'leader') continue;
        const slot = world.slotNames[below(world.slotNames.length)] ?? '';
        void ask(node, slot).then((outcome) => {
          note(slot, outcome);
        });
      }
      if (below(4) === 0) world.leader()?.replica.cluster?.leaderQueries.handOver();
      if (below(5) === 0) {
        const [from, to] = [below(3), below(3)];
        if (from !== to) world.cut.add(`witan-${from}>witan-${to}`);
      }
      if (below(3) === 0) world.cut.clear();
      await world.scheduler.run(100 + below(200) * 20);
    }
    expect(tooMany).toEqual([]);
    expect(world.fatal).toEqual([]);
  }
  expect(yeses).toBeGreaterThan(2 * SEEDS);
});

it('is not renewed for anybody else while a replica waits to shut down (I14)', async () => {
  const world = await founded();
  const [taken, stopping] = followersOf(world);
  expect(await settled(world, ask(world.requireLeader(), taken.slot))).toMatchObject({
    safe: true,
  });
  stopping.replica.cluster?.stopMark.leave();
  await world.scheduler.run(HELD_MS / 2);
  const renewed = await settled(world, ask(world.requireLeader(), taken.slot));
  expect(renewed).toMatchObject({ code: 'STOP_RESERVED', holder: stopping.slot });
  await world.scheduler.run(HELD_MS / 2);
  expect(await settled(world, ask(world.requireLeader(), stopping.slot))).toMatchObject({
    safe: true,
  });
});
