/** A replica without a manifest connects to peers on any firmware, and must not follow them. */
import { expect, it } from 'vitest';
import { incarnationId, Secret, slotName } from '@witan/core';
import { nodeIdOf } from '@witan/state-machine';
import { encodeMessage, makeMessage, nodeId as raftId } from 'raft-ts';
import { World } from '../../testing/world.ts';

const SLOTS = ['witan-0', 'witan-1', 'witan-2'];
const incarnation = incarnationId('ab'.repeat(32));
const nodeId = nodeIdOf(incarnation);
const stranger = { slot: slotName('witan-0'), incarnation, nodeId, address: '' };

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
  expect(cluster.expectsSnapshot(leader.self, [])).toBe(true);
  expect(cluster.expectsSnapshot(stranger, [])).toBe(false);
  cluster.receive(stranger, [], cluster.seedDigests);
  expect(cluster.peer(nodeId)).toBeUndefined();
  expect(cluster.admittedAgain([stranger], new Secret(new Uint8Array(32)))).toBe(false);
  expect(cluster.expectsSnapshot(stranger, [])).toBe(false);
  expect(cluster.admittedAgain([stranger], cluster.seeds.encode())).toBe(true);
  expect(cluster.expectsSnapshot(stranger, [])).toBe(true);
});

it('follows a peer outside the configuration only if its rules accept it now (I12)', async () => {
  const refused = new Set([incarnation]);
  const world = new World(SLOTS, 3, {
    appraisalOf: () => ({ isTwin: () => true, isAccepted: (peer) => !refused.has(peer) }),
  });
  for (const slot of SLOTS) world.start(slot);
  await world.scheduler.run(10_000, () => world.leader() !== undefined);
  const founder = world.live().find((node) => node !== world.leader());
  const cluster = founder?.replica.cluster;
  const leader = world.leader()?.self;
  if (!founder || !cluster || !leader) throw new Error('no cluster');
  const ids = { from: raftId(nodeId), to: raftId(founder.self.nodeId) };
  const append = encodeMessage(makeMessage({ type: 'MsgApp', ...ids, term: 99 }));

  // Membership entries are not sealed, so this needs no seed.
  cluster.receive(stranger, [append], []);
  expect(cluster.status().term).toBeLessThan(99);
  expect(cluster.expectsSnapshot(stranger, [])).toBe(false);
  // A member may be on older firmware than this replica.
  refused.add(leader.incarnation);
  expect(cluster.expectsSnapshot(leader, [])).toBe(true);
  // A leader that joined while this replica was cut off.
  refused.clear();
  cluster.receive(stranger, [append], []);
  expect(cluster.status().term).toBe(99);
});
