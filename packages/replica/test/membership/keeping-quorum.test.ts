/** The leader commits a manifest update or a slot change only if a live quorum remains. */
import { expect, it } from 'vitest';
import { slotName } from '@witan/core';
import type { Cluster, PeerIdentity } from '@witan/replica';
import { quorumLossOf } from '../../src/membership/judge-change.ts';
import { World } from '../../testing/world.ts';

const FIVE = ['witan-0', 'witan-1', 'witan-2', 'witan-3', 'witan-4'];

interface Fixture {
  readonly world: World;
  readonly cluster: Cluster;
  /** The leader's slot, then the others. */
  readonly slots: readonly string[];
}

async function founded(count: number): Promise<Fixture> {
  const world = new World(FIVE.slice(0, count), 3);
  for (const slot of world.slotNames) world.start(slot);
  await world.scheduler.run(10_000, () => world.leader() !== undefined);
  await world.scheduler.run(1_500);
  const leader = world.leader();
  const cluster = leader?.replica.cluster;
  if (leader === undefined || cluster === undefined) throw new Error('no leader');
  const slots = [leader.slot, ...world.slotNames.filter((slot) => slot !== leader.slot)];
  return { world, cluster, slots };
}

function propose(
  { cluster, slots }: Fixture,
  change: { readonly excluded?: readonly string[]; readonly slots?: readonly string[] },
  commit: () => Promise<string> = () => Promise.resolve('done'),
): Promise<unknown> {
  const effect = {
    slots: (change.slots ?? slots).map((slot) => slotName(slot)),
    accepts: ({ slot }: PeerIdentity) => change.excluded?.includes(slot) !== true,
  };
  return cluster.leaderQueries
    .keepingQuorum(() => effect, 2_000, commit)
    .catch((error: unknown) => error);
}

async function outcome({ world }: Fixture, pending: Promise<unknown>): Promise<unknown> {
  await world.scheduler.run(3_000);
  return await pending;
}

it('lets a manifest exclude a minority, but not a majority (I14)', async () => {
  const fixture = await founded(3);
  const [leader = '', ...others] = fixture.slots;
  const one = await outcome(fixture, propose(fixture, { excluded: [leader] }));
  expect(one).toEqual({ committed: 'done' });
  const two = await outcome(fixture, propose(fixture, { excluded: others }));
  expect(two).toEqual({ loss: { needed: 2, ready: [leader], excluded: others, down: [] } });
});

it('does not count on a member that has just died (I14)', async () => {
  const fixture = await founded(3);
  const [, dead = '', old = ''] = fixture.slots;
  fixture.world.kill(fixture.world.at(dead));
  const refused = await outcome(fixture, propose(fixture, { excluded: [old] }));
  expect(refused).toMatchObject({ loss: { excluded: [old], down: [dead] } });
  expect(await outcome(fixture, propose(fixture, { excluded: [dead] }))).toEqual({
    committed: 'done',
  });
});

it('does not count on a member that is given permission to stop meanwhile (I14)', async () => {
  const fixture = await founded(3);
  const [, stopping = '', old = ''] = fixture.slots;
  const stop = fixture.cluster.leaderQueries.canStop(slotName(stopping), 2_000);
  const refused = await outcome(fixture, propose(fixture, { excluded: [old] }));
  expect(await stop).toMatchObject({ safe: true });
  expect(refused).toMatchObject({ loss: { down: [stopping] } });
});

it('refuses to shrink to slots whose majority is down (I14)', async () => {
  const fixture = await founded(5);
  const dead = fixture.slots.slice(1, 3);
  for (const slot of dead) fixture.world.kill(fixture.world.at(slot));
  const refused = await outcome(fixture, propose(fixture, { slots: fixture.slots.slice(0, 3) }));
  expect(refused).toMatchObject({ loss: { needed: 2, down: dead } });
  const slots = fixture.slots.filter((slot) => !dead.includes(slot));
  expect(await outcome(fixture, propose(fixture, { slots }))).toEqual({ committed: 'done' });
});

it('checks no change while another is being committed (I14)', async () => {
  const fixture = await founded(3);
  void propose(fixture, {}, () => new Promise(() => undefined));
  const second = await outcome(fixture, propose(fixture, { excluded: fixture.slots.slice(2) }));
  expect(second).toMatchObject({ code: 'REPLICA_BUSY' });
});

it.each([
  ['the outgoing voters of a swap', { voters: [1, 2, 4], votersOutgoing: [1, 3, 5], learners: [] }],
  ['a learner in a vacant slot', { voters: [1, 2, 3], votersOutgoing: [], learners: [5] }],
])('also counts %s (I14)', (_name, configuration) => {
  const ids = Object.values(configuration).flat();
  const all = FIVE.map((slot, at) => ({ slot: slotName(slot), nodeId: at + 1 }) as PeerIdentity);
  const slots = all.map(({ slot }) => slot);
  const members = all.filter(({ nodeId }) => ids.includes(nodeId));
  const answers = { isReady: () => true, heldMs: () => 0, isLeaving: () => false };
  const excluding = (...excluded: readonly number[]) =>
    quorumLossOf(
      { slots, accepts: ({ nodeId }) => !excluded.includes(nodeId) },
      { slots, members, configuration, ...answers },
    );
  expect(excluding(3)).toBeUndefined();
  expect(excluding(3, 5)).toMatchObject({ excluded: ['witan-2', 'witan-4'] });
});
