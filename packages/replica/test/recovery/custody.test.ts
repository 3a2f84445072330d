/** Which replicas receive shares and the seed, in a recovery and after it (I12). */
import { describe, expect, it } from 'vitest';
import { clusterId, generation, sha256Hex, slotName, utf8, Secret } from '@witan/core';
import type { Floor } from '@witan/manifest';
import { encodeCommand, STATE_VERSION } from '@witan/state-machine';
import { key, manifestBytes, rotate } from '@witan/state-machine/testing';
import type { RecoveryNotice } from '../../src/index.ts';
import { RecoveryWorld, TestKeeper, THREE, ownerOf } from '../../testing/recovery-world.ts';

const OTHER = 'witan-2';

/** A cluster with two manifests that has lost every process; its last slot runs another build. */
async function lost(keeper?: TestKeeper) {
  const world = new RecoveryWorld(THREE, 1, keeper);
  await world.found();
  await world.scheduler.run(500);
  const old = THREE.map((slot) => [slot, world.copyOf(slot)] as const);
  const oldFloor = leading(world).state.machine.floor();
  const floor = await world.update();
  await world.scheduler.run(500);
  await keeper?.claim(leading(world));
  world.killAll();
  world.otherBuild.add(OTHER);
  const rollBack = (): void => {
    for (const [slot, disk] of old) world.disks.set(slot, disk);
  };
  return { world, floor, oldFloor, rollBack };
}

function leading(world: RecoveryWorld) {
  const cluster = world.leader()?.replica.cluster;
  if (cluster === undefined) throw new Error('no leader');
  return cluster;
}

const progressAt = (world: RecoveryWorld, slot: string) =>
  world.at(slot).replica.recoveryProgress();

async function restartAll(world: RecoveryWorld): Promise<void> {
  for (const slot of THREE) world.revive(slot);
  await world.scheduler.run(5_000);
}

async function submitAt(world: RecoveryWorld, slots: readonly string[], floor?: Floor) {
  for (const slot of slots) for (const owner of [0, 1]) world.submit(slot, owner, { floor });
  await world.scheduler.run(10_000);
}

function expectNothingAt(world: RecoveryWorld, slot: string): void {
  expect(world.at(slot).replica.cluster).toBeUndefined();
  expect(progressAt(world, slot)).toMatchObject({ seed: undefined, shares: { received: 0 } });
}

describe('another build in a recovery (I12)', () => {
  it('gets no seed on the word of a disk', async () => {
    const { world } = await lost();
    world.provider = 'right';
    await restartAll(world);
    expectNothingAt(world, OTHER);
    const obstacle = { code: 'MANIFEST_UNCONFIRMED', slots: [OTHER] };
    expect(progressAt(world, 'witan-0')).toMatchObject({ seed: 'provider', obstacle });
  });

  it('gets no seed on the word of a surviving process, which may have been paused', async () => {
    const world = new RecoveryWorld();
    await world.found();
    world.otherBuild.add(OTHER);
    for (const slot of ['witan-1', OTHER]) world.kill(world.at(slot));
    for (const slot of ['witan-1', OTHER]) world.revive(slot);
    await world.scheduler.run(10_000);
    expect(progressAt(world, 'witan-1')?.seed).toBe('memory');
    expectNothingAt(world, OTHER);
  });

  it('gets the seed, and never a share, once owners confirm the manifest', async () => {
    const { world, floor } = await lost();
    await restartAll(world);
    await submitAt(world, ['witan-0'], floor);
    expect(world.epochs()).toEqual([2, 2, 2]);
    expect(leading(world).isUnconfirmed).toBe(false);

    const waiting = await lost();
    for (const slot of ['witan-0', OTHER]) waiting.world.revive(slot);
    await submitAt(waiting.world, ['witan-0'], waiting.floor);
    expect(progressAt(waiting.world, OTHER)).toMatchObject({
      seed: 'shares',
      shares: { received: 0 },
    });
  });

  it.each([
    ['the disks are older than the floor', (floor: Floor) => floor],
    ['the owners have no floor', () => undefined],
  ])('gets nothing from owners if %s', async (_, floorOf) => {
    const { world, floor, rollBack } = await lost();
    rollBack();
    await restartAll(world);
    await submitAt(world, ['witan-0'], floorOf(floor));
    expectNothingAt(world, OTHER);
  });

  it('gets the seed once the floor keeper confirms the manifest', async () => {
    const keeper = new TestKeeper();
    const { world } = await lost(keeper);
    world.provider = 'right';
    keeper.isAway = true;
    await restartAll(world);
    expectNothingAt(world, OTHER);
    keeper.isAway = false;
    await world.until(() => world.epochs().join() === '2,2,2');
  });

  it('gets nothing from old disks if the keeper knows more than the owners do', async () => {
    const { world, oldFloor, rollBack } = await lost(new TestKeeper());
    rollBack();
    await restartAll(world);
    await submitAt(world, ['witan-0'], oldFloor);
    expect(progressAt(world, 'witan-0')?.seed).toBe('shares');
    expectNothingAt(world, OTHER);
  });

  it('cannot block it with a manifest that no owner has approved', async () => {
    const { world, floor } = await lost();
    world.provider = 'right';
    await restartAll(world);
    const { self } = world.at(OTHER);
    const manifest = manifestBytes({ 'workloads/web/dnsNames': ['web.example'] });
    const none = { held: [], headers: [], shares: [], authorisations: [], opened: false };
    const notice = { ...none, self, boundTo: floor.clusterId, promised: floor.epoch };
    const answer = await world
      .at('witan-0')
      .replica.recoveryNoticed(
        { ...notice, nextManifests: [{ manifest, approvals: [] }] },
        self.incarnation,
      );
    world.kill(world.at(OTHER));
    await world.scheduler.run(1_000);
    world.otherBuild.clear();
    world.revive(OTHER);
    await world.scheduler.run(10_000);
    expect(world.epochs()).toEqual([2, 2, 2]);
    expect(answer.nextManifests).toEqual([]);
  });

  it('does not become a member by claiming that it has the seed', async () => {
    const { world } = await lost();
    world.provider = 'right';
    await restartAll(world);
    // Its own shares open its own disk, so it reports like any other replica.
    await submitAt(world, [OTHER]);
    expect(progressAt(world, OTHER)?.seed).toBe('shares');
    expect(world.epochs()).toEqual([]);
  });
});

describe('a cluster that recovered without keeper and owners (I12)', () => {
  async function unconfirmed(): Promise<RecoveryWorld> {
    const { world } = await lost();
    world.otherBuild.clear();
    world.provider = 'right';
    await restartAll(world);
    await world.until(() => world.leader() !== undefined);
    return world;
  }

  async function confirm(world: RecoveryWorld, recovery: string) {
    const cluster = leading(world);
    await world.settled(cluster.versions.require(STATE_VERSION));
    const { clusterId: id, state } = cluster;
    const change = {
      subject: { clusterId: id },
      requestKey: key(900 + state.machine.appliedIndex),
    };
    const command = rotate(state.machine, `confirm ${recovery}`, change);
    return world.settled(cluster.propose(encodeCommand(command), false, 5_000));
  }

  it('admits twins, and another build only after owners confirm this very recovery', async () => {
    const world = await unconfirmed();
    // The restriction outlives every replica that took part in the recovery.
    for (const slot of THREE) {
      const { replica } = world.restart(slot);
      await world.until(() => replica.phase() === 'serving' && world.leader() !== undefined);
    }
    world.otherBuild.add(OTHER);
    const { replica } = world.restart(OTHER);
    await world.scheduler.run(5_000);
    expect(replica.cluster).toBeUndefined();
    expect(world.events.findLast((line) => line.includes('not admitted yet'))).toContain(
      'MANIFEST_UNCONFIRMED',
    );

    const replayed = await confirm(world, 'ab'.repeat(32));
    expect(replayed.outcome).toMatchObject({ result: { code: 'ROTATION_STEP_REFUSED' } });
    await world.update();
    expect(leading(world).isUnconfirmed).toBe(true);

    const confirmed = await confirm(world, leading(world).recoveryHash);
    expect(confirmed.outcome).toMatchObject({ result: { kind: 'rotated' } });
    await world.until(() => replica.phase() === 'serving');
  });

  it('needs a new confirmation after the next such recovery', async () => {
    const world = await unconfirmed();
    await confirm(world, leading(world).recoveryHash);
    await world.scheduler.run(500);
    world.killAll();
    await restartAll(world);
    expect(leading(world)).toMatchObject({ epoch: 3, isUnconfirmed: true });
  });
});

describe('what owners authorise', () => {
  it('cannot be extended with forged shares that name them (I7)', async () => {
    const { world, floor } = await lost();
    world.otherBuild.clear();
    for (const slot of THREE.slice(0, 2)) world.revive(slot);
    const acceptMissing = [slotName(OTHER)];
    for (const forged of [100, 101]) world.submit('witan-0', forged, { acceptMissing });
    await submitAt(world, ['witan-1'], floor);
    expect(world.epochs()).toEqual([]);
    expect(progressAt(world, 'witan-0')?.obstacle).toMatchObject({ code: 'STATE_MISSING' });
  });

  it('opens no history that bypasses an owner’s floor, however long it is (I6)', async () => {
    const { world, floor } = await lost();
    world.otherBuild.clear();
    await restartAll(world);
    const transitionHash = sha256Hex('cd'.repeat(32));
    const seen = { ...floor, generation: generation(1), commitIndex: 1, transitionHash };
    await submitAt(world, ['witan-0'], seen);
    expect(world.epochs()).toEqual([]);
    expect(THREE.map((slot) => progressAt(world, slot)?.obstacle)).toContainEqual(
      expect.objectContaining({ code: 'BELOW_FLOOR', verdict: expect.anything() as unknown }),
    );
  });

  it('is not passed on if the owner accepts only certain machines', async () => {
    const { world, floor } = await lost();
    world.otherBuild.clear();
    await restartAll(world);
    for (const owner of [0, 1]) world.submit('witan-0', owner, { floor, noForwarding: true });
    await world.scheduler.run(5_000);
    expectNothingAt(world, 'witan-1');
    await submitAt(world, THREE, floor);
    expect(world.epochs()).toEqual([2, 2, 2]);
  });
});

describe('a process that is bound to a cluster (I12)', () => {
  const FOREIGN = clusterId('f0'.repeat(32));

  async function withOneShare() {
    const { world, floor } = await lost();
    world.otherBuild.clear();
    const { replica } = world.revive('witan-0');
    const { self } = world.revive('witan-1');
    world.cut.add('witan-0>witan-1');
    await world.scheduler.run(1_000);
    const tell = (more: Partial<RecoveryNotice>) => {
      const none = { held: [], headers: [], shares: [], authorisations: [], nextManifests: [] };
      const notice = { self, opened: false, promised: floor.epoch, ...none, ...more };
      return replica.recoveryNoticed(notice, self.incarnation);
    };
    return { world, floor, replica, tell };
  }

  it('sends shares only to a peer that is bound to the same cluster', async () => {
    const { world, floor, tell } = await withOneShare();
    world.submit('witan-0', 0, { floor });
    expect((await tell({})).shares).toEqual([]);
    expect((await tell({ boundTo: FOREIGN })).shares).toEqual([]);
    expect((await tell({ boundTo: floor.clusterId })).shares).toHaveLength(1);
  });

  it('takes no share of another cluster, from an owner or from a peer', async () => {
    const { world, floor, replica, tell } = await withOneShare();
    await tell({ boundTo: FOREIGN });
    expect(replica.boundTo).toBe(FOREIGN);
    expect(() => world.submit('witan-0', 0)).toThrow(
      expect.objectContaining({ code: 'REPLICA_OTHER_CLUSTER' }),
    );
    const shares = [new Secret(utf8('share/0'))];
    for (const boundTo of [FOREIGN, floor.clusterId]) await tell({ boundTo, shares });
    expect(replica.recoveryProgress()?.shares.owners).not.toContain(ownerOf(0));
  });

  it('opens no disk of another cluster with a provider’s seed', async () => {
    const { world, replica, tell } = await withOneShare();
    await tell({ boundTo: FOREIGN });
    world.provider = 'right';
    await world.scheduler.run(5_000);
    expect(replica.recoveryProgress()).toMatchObject({ clusterId: FOREIGN, seed: undefined });
  });

  it('is not admitted by another cluster', async () => {
    const world = new RecoveryWorld();
    await world.found();
    const gone = world.live().find((node) => node !== world.leader());
    if (gone === undefined) throw new Error('no follower');
    const request = { self: gone.self, slots: THREE.map(slotName), boundTo: FOREIGN };
    const asked = world.leader()?.replica.joinAsked(request, gone.self.incarnation);
    expect(await world.settled(Promise.resolve(asked))).toEqual({
      kind: 'busy',
      code: 'BOUND_TO_ANOTHER_CLUSTER',
    });
  });
});
