/** What a thief of a former seed can do with forged disks, shares and messages (I12). */
import { Readable } from 'node:stream';
import { create } from '@bufbuild/protobuf';
import { describe, expect, it } from 'vitest';
import {
  Secret,
  concatBytes,
  epoch,
  fromUtf8,
  incarnationId,
  sha256Hex,
  slotName,
  unixMillis,
  utf8,
} from '@witan/core';
import { FLOOR_KEEPER_GIVEN_UP, NO_TRANSITION, approvalBytes } from '@witan/manifest';
import { testKey } from '@witan/manifest/testing';
import { SendSnapshotRequestSchema } from '@witan/protocol';
import { SeedRing, replayDurableLog } from '@witan/replica';
import { STATE_VERSION, StateMachine, nodeIdOf } from '@witan/state-machine';
import {
  applyNext,
  approvalOf,
  manifestBytes,
  nodeCrypto,
  owner,
  parse,
  useVersion,
} from '@witan/state-machine/testing';
import type { CallContext } from '@witan/transport';
import { encodeMessage, makeMessage, nodeId } from 'raft-ts';
import { originOf } from '../src/peers/lanes.ts';
import { clusterOf, type ServiceContext } from '../src/services/context.ts';
import { raftStreams } from '../src/services/peer/raft-streams.ts';
import {
  SLOTS,
  StolenSeedWorld,
  copyOf,
  manifestCommand,
  sealedSnapshot,
  seedCommand,
} from './support/stolen-seed.ts';

const slots = SLOTS.map(slotName);
const incarnation = incarnationId('77'.repeat(32));
const thiefAt = (slot: string) => ({
  slot: slotName(slot),
  incarnation,
  nodeId: nodeIdOf(incarnation),
  address: 'thief:1',
  version: STATE_VERSION,
});
const parsing = { parseManifest: parse, crypto: nodeCrypto };

/** Two manifests, and a second seed that every member holds. */
async function prepared() {
  const world = new StolenSeedWorld();
  for (const slot of SLOTS) world.start(slot);
  await world.scheduler.run(20_000, () => world.leader() !== undefined);
  const state = () => world.leading().state.machine;
  await world.order(manifestCommand(state(), manifestBytes(), 1));
  const { clusterId } = world.leading();
  const first = copyOf(world.leading().seed);
  world.stolen = { seed: first, clusterId };
  const { self, disk } = world.at('witan-1');
  const { snapshot, records } = disk.kept;
  const log = replayDurableLog(snapshot, records, (...parts) =>
    nodeCrypto.hash('sha256', ...parts),
  );
  const old = { disk: { incarnation: self.incarnation, state: log }, floor: state().floor() };
  await world.order(manifestCommand(state(), manifestBytes(), 2));
  const required = world.leading().versions.require(STATE_VERSION);
  await world.scheduler.run(2_000);
  await required;
  await world.order(seedCommand(state()));
  const { candidate } = state().rotations.seeds;
  if (candidate === undefined) throw new Error('no next seed');
  return { world, clusterId, first, candidate, old };
}

/** The same, with the second seed active. */
async function rotated() {
  const before = await prepared();
  const { world } = before;
  const state = () => world.leading().state.machine;
  await world.order(seedCommand(state()));
  expect(state().rotations.seeds.number).toBe(2);
  const second = copyOf(world.leading().seeds.current.seed);
  return { ...before, second, newest: state() };
}

/** A history with the thief as its owner, which ends in a link to the real second seed. */
function forgedDisk({ clusterId, first, candidate }: Awaited<ReturnType<typeof rotated>>) {
  const thief = testKey();
  const members = [thiefAt('witan-1')];
  const founded = { clusterId, epoch: epoch(1), slots, members, appliedIndex: 1_000 };
  const machine = StateMachine.genesis(founded, parsing);
  const document = JSON.parse(fromUtf8(manifestBytes())) as { owners: object[] };
  const owners = [{ ...document.owners[0], publicKey: thief.pem }];
  applyNext(
    machine,
    manifestCommand(machine, utf8(JSON.stringify({ ...document, owners })), 1, thief),
  );
  useVersion(machine);
  applyNext(machine, seedCommand(machine, thief));
  applyNext(machine, {
    kind: 'seed-candidate',
    candidate: { ...candidate, holders: [incarnation] },
  });
  applyNext(machine, seedCommand(machine, thief));
  expect(machine.rotations.seeds.number).toBe(2);
  const mark = { term: 99, index: machine.appliedIndex };
  const voters = members.map((member) => nodeId(member.nodeId));
  const confState = {
    voters,
    votersOutgoing: [],
    learners: [],
    learnersNext: [],
    autoLeave: false,
  };
  const snapshot = {
    data: sealedSnapshot(machine, first, incarnation),
    metadata: { ...mark, confState },
  };
  const state = replayDurableLog(undefined, [], () => new Uint8Array(32));
  return {
    incarnation,
    state: { ...state, snapshot, mark: { ...mark, link: new Uint8Array(32) } },
  };
}

describe('a thief of the former seed (I12)', () => {
  it.each([
    ['a survivor', 'SHARES_MISSING'],
    ['the provider', 'SHARES_MISSING'],
    ['a survivor with a keeper', 'BELOW_KEPT_MARK'],
  ])('gets no forged history opened with the current seed of %s', async (source, code) => {
    const fixture = await rotated();
    const { world, clusterId, first, second, newest } = fixture;
    world.disks.set('witan-1', forgedDisk(fixture));
    if (source.endsWith('keeper')) {
      const mark = { ...newest.floor(), timeMs: unixMillis(1), log: newest.log.head() };
      const kept = { mark, recovery: NO_TRANSITION, writtenBy: slotName('witan-0') };
      world.keeper = { kind: 'kept', kept };
    }
    const lost = source === 'the provider' ? SLOTS : SLOTS.slice(1);
    if (lost === SLOTS) world.provider = [first, second].map((seed) => ({ seed, clusterId }));
    for (const slot of lost) world.kill(world.at(slot));
    for (const slot of SLOTS.slice(1)) world.start(slot, { holdsSealedState: true });
    await world.scheduler.run(20_000);
    expect(world.leader()).toBeUndefined();
    const progress = world.at('witan-1').replica.recoveryProgress();
    expect(progress).toMatchObject({ best: { term: 99, seedNumber: 2 }, obstacle: { code } });
  });

  it('replaces the state of no member with a snapshot under that seed', async () => {
    const fixture = await rotated();
    const { world, newest } = fixture;
    const member = world.live().find((node) => node !== world.leader());
    const cluster = member?.replica.cluster;
    if (member === undefined || cluster === undefined) throw new Error('no follower');
    const { data, metadata } = forgedDisk(fixture).state.snapshot;
    const from = thiefAt('witan-1');
    const to = nodeId(member.self.nodeId);
    const confState = { ...metadata.confState, learners: [to] };
    const snapshot = { data: new Uint8Array(), metadata: { ...metadata, confState } };
    const message = encodeMessage(
      makeMessage({ type: 'MsgSnap', from: nodeId(from.nodeId), to, term: 99, snapshot }),
    );
    const { clusterId, recoveryHash } = cluster;
    const state = concatBytes(data, new Uint8Array(32));
    cluster.receiveSnapshot({ clusterId, epoch: epoch(1), recoveryHash, from, message, state });
    await world.scheduler.run(2_000, () => world.fatal.length > 0);
    expect(cluster.state.machine.head).toBe(newest.head);
    expect(world.fatal).toMatchObject([{ fields: { expected: 2, found: 1 } }]);
  });

  it('reaches no member through a genuine replica that it has given a forged log', async () => {
    const { world, clusterId, first } = await rotated();
    const member = world.live().find((node) => node !== world.leader());
    const cluster = member?.replica.cluster;
    if (member === undefined || cluster === undefined) throw new Error('no follower');
    const from = thiefAt('witan-1');
    const ids = { from: nodeId(from.nodeId), to: nodeId(member.self.nodeId) };
    const append = encodeMessage(makeMessage({ type: 'MsgApp', ...ids, term: 99 }));
    const forged = new SeedRing(nodeCrypto, clusterId, first);
    forged.hold(new Secret(new Uint8Array(32)));
    cluster.receive(from, [append], forged.digests);
    expect(cluster.status().term).toBeLessThan(99);
    expect(world.events.at(-1)).toContain('without the active seed refused');
    cluster.receive(from, [append], cluster.seedDigests);
    expect(cluster.status().term).toBe(99);
  });

  it('stops no member with a snapshot from such a replica', async () => {
    const { world, clusterId, first } = await rotated();
    const cluster = world.leading();
    const begin = (seedDigests: typeof cluster.seedDigests) => {
      const { epoch: number, recoveryHash } = cluster;
      const sender = { clusterId, epoch: number, recoveryHash, seedDigests };
      const header = { ...originOf(thiefAt('witan-1'), sender), sizeBytes: 1n };
      const requests = Readable.from([create(SendSnapshotRequestSchema, { header })]);
      const call = { peer: { spkiSha256: incarnation } } as unknown as CallContext<unknown>;
      const streams = raftStreams(() => cluster, undefined, world.scheduler);
      return Readable.from(streams.sendSnapshot(requests, call)).toArray();
    };
    const forged = new SeedRing(nodeCrypto, clusterId, first);
    await expect(begin(forged.digests)).rejects.toMatchObject({ code: 'SNAPSHOT_UNEXPECTED' });
    expect(await begin(cluster.seedDigests)).toEqual([{ nextOffset: 0n }]);
    // From a replica of 0.2.0.
    expect(await begin([])).toEqual([{ nextOffset: 0n }]);
  });

  it('gets no next seed through a replica that has another active seed', async () => {
    const { world, clusterId } = await prepared();
    const leader = world.leading();
    const other = new SeedRing(nodeCrypto, clusterId, new Secret(new Uint8Array(32)));
    const [seed] = leader.seeds.candidates;
    const cluster = world.live().find((node) => node !== world.leader())?.replica.cluster;
    if (seed === undefined || cluster === undefined) throw new Error('no next seed');
    const deliver = ([activeDigest]: typeof leader.seedDigests) =>
      cluster.seedRotation.delivered(
        {
          clusterId,
          epoch: leader.epoch,
          recoveryHash: leader.recoveryHash,
          number: 2,
          seed,
          activeDigest,
        },
        leader.leader()?.incarnation ?? incarnation,
      );
    expect(deliver(other.digests).code).toBe('ANOTHER_SEED');
    expect(deliver(leader.seedDigests).accepted).toBe(true);
  });

  it('keeps no replica from joining before that seed is retired', async () => {
    const { world } = await rotated();
    for (const slot of SLOTS) {
      world.kill(world.at(slot));
      const { replica } = world.start(slot);
      expect(await world.scheduler.run(20_000, () => replica.phase() === 'serving')).toBe(true);
      await world.scheduler.run(2_000);
    }
    expect(world.fatal).toEqual([]);
  });

  it('confirms no old manifest with its shares, to obtain the current seed', async () => {
    const { world, clusterId, old } = await rotated();
    world.keeper = { kind: 'unreachable', reason: 'cut off' };
    world.disks.set('witan-1', old.disk);
    world.otherBuild.add('witan-2');
    for (const slot of SLOTS.slice(1)) world.kill(world.at(slot));
    const { replica } = world.start('witan-1', { holdsSealedState: true });
    const { self } = world.start('witan-2', { holdsSealedState: true });
    await world.scheduler.run(8_000);
    world.kill(world.at('witan-0'));
    expect(replica.recoveryProgress()?.seed).toBe('memory');
    const share = new Secret(utf8('of the former seed'));
    replica.submitShare({ share, floor: old.floor, acceptMissing: [FLOOR_KEEPER_GIVEN_UP] });
    const none = { held: [], headers: [], shares: [], authorisations: [], nextManifests: [] };
    const notice = { self, boundTo: clusterId, opened: false, promised: epoch(1), ...none };
    expect((await replica.recoveryNoticed(notice, self.incarnation)).seed).toBeUndefined();
  });
});

it('offers owners no new cluster whose seed its sender has chosen (I12)', async () => {
  const { clusterId, first: seed } = await rotated();
  const world = new StolenSeedWorld();
  const nodes = SLOTS.slice(0, 2).map((slot) => world.start(slot, { holdsSealedState: true }));
  const members = [...nodes.map(({ self }) => self), thiefAt('witan-2')];
  const blank = StateMachine.genesis(
    { clusterId, epoch: epoch(1), slots, members, appliedIndex: 1 },
    parsing,
  );
  const state = sealedSnapshot(blank, seed, incarnation);
  const reopening = { epoch: epoch(2), recoveryHash: sha256Hex('ab'.repeat(32)), state };
  for (const { replica } of nodes) {
    replica.genesisDelivered({ clusterId, seed, slots, members, reopening }, incarnation);
  }
  await world.scheduler.run(5_000);
  // A replica that joins later must not take it for a new cluster either.
  world.start('witan-2');
  await world.scheduler.run(10_000);
  for (const { replica } of world.live()) {
    expect(replica.cluster?.isVoter()).toBe(true);
    expect(replica.phase()).toBe('joining');
    expect(() => clusterOf({ replica } as ServiceContext)).toThrow('has no state yet');
  }
});

it('stays sealed if the recovered state cannot take the approved manifest (I13)', async () => {
  const { world, second, newest: state } = await rotated();
  const manifest = manifestBytes({ 'workloads/web/dnsNames': ['web.example'] });
  const { clusterId, head: previousTransition } = state;
  const subject = { clusterId, previousTransition, manifestDigest: parse(manifest).digest };
  const nextManifest = { manifest, approvals: [approvalOf(owner, approvalBytes(subject))] };
  world.stolen = { seed: second, clusterId };
  const survivor = world.at('witan-0');
  for (const slot of SLOTS.slice(1)) world.kill(world.at(slot));
  await world.scheduler.run(8_000);
  const share = new Secret(utf8('a share'));
  survivor.replica.submitShare({
    share,
    floor: state.floor(),
    acceptMissing: slots.slice(1),
    nextManifest,
  });
  // This world's replicas can make no command from a manifest.
  await world.scheduler.run(20_000);
  expect(survivor.replica.recoveryProgress()?.obstacle).toEqual({ code: 'MANIFEST_REFUSED' });
  // Owners compare their files with this, so it is not the approved successor.
  const recovered = survivor.replica.recoveryProgress()?.manifest ?? expect.fail();
  expect(parse(recovered).digest).toBe(state.manifest?.digest);
  expect(world.leader()).toBeUndefined();
});
