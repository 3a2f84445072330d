/** A joining replica has no manifest yet, so the leader that admitted it vouches for its peers. */
import { expect, it } from 'vitest';
import { incarnationId, Secret, slotName } from '@witan/core';
import { nodeIdOf } from '@witan/state-machine';
import { World } from '../testing/world.ts';

const SLOTS = ['witan-0', 'witan-1', 'witan-2'];

it('takes its log only from members named by a holder of the current seed (I12)', async () => {
  let deaf = '';
  const world = new World(SLOTS, 3, {
    isLost: (_from, to) => to.incarnation === deaf,
  });
  for (const slot of SLOTS) world.start(slot);
  await world.scheduler.run(10_000, () => world.leader() !== undefined);
  const leader = world.leader();
  const victim = world.live().find((node) => node !== leader);
  if (leader === undefined || victim === undefined) throw new Error('no cluster');
  world.kill(victim);
  const joiner = world.start(victim.slot);
  deaf = joiner.self.incarnation;
  await world.scheduler.run(10_000, () => joiner.replica.cluster !== undefined);
  const { cluster } = joiner.replica;
  if (cluster === undefined) throw new Error('not admitted');

  // Even a twin: a build on broken firmware may have given it a forged state.
  const incarnation = incarnationId('ab'.repeat(32));
  const nodeId = nodeIdOf(incarnation);
  const stranger = { slot: slotName('witan-0'), incarnation, nodeId, address: '' };
  expect(cluster.expectsSnapshot(leader.self)).toBe(true);
  expect(cluster.expectsSnapshot(stranger)).toBe(false);
  cluster.receive(stranger, [], cluster.seedDigests);
  expect(cluster.peer(nodeId)).toBeUndefined();
  expect(cluster.admittedAgain([stranger], new Secret(new Uint8Array(32)))).toBe(false);
  expect(cluster.expectsSnapshot(stranger)).toBe(false);
  expect(cluster.admittedAgain([stranger], cluster.seeds.encode())).toBe(true);
  expect(cluster.expectsSnapshot(stranger)).toBe(true);
});
