/** The leader's part with a floor keeper: what it keeps, when, and what follows from an answer. */
import { expect, it, vi } from 'vitest';
import { slotName, type Clock } from '@witan/core';
import { MemoryKeeper } from '@witan/floor-keeper/testing';
import { nodeCrypto } from '@witan/keys';
import {
  decodeFloorCheckpoint,
  encodeFloorCheckpoint,
  NO_TRANSITION,
  type FloorCheckpoint,
} from '@witan/manifest';
import { CheckpointWriter } from '../../src/floor/checkpoint-writer.ts';
import { Signing } from '../../src/services/trust/signing.ts';
import { RotatingWorld } from '../support/rotating-world.ts';

const clock: Clock = { now: () => 1_700_000_000_000 as ReturnType<Clock['now']> };

/** A cluster whose leader keeps its mark in memory. */
async function keeping(acknowledge: 'replicated' | 'kept' = 'replicated', seed = 7) {
  const world = new RotatingWorld(seed);
  await world.found();
  const keeper = new MemoryKeeper();
  const signing = new Signing(clock);
  const cluster = world.clusterOf(world.leading());
  const onSuperseded = vi.fn<(by: FloorCheckpoint) => void>();
  const events: string[] = [];
  const floor = new CheckpointWriter({
    settings: {
      provider: 'etcd',
      endpoints: ['https://etcd.test:2379'],
      certificateAuthorities: '',
      acknowledge,
      intervalSeconds: 10,
    },
    access: { to: () => Promise.resolve(keeper), close: () => undefined },
    slot: slotName('witan-1'),
    sign: (of, writtenBy) => signing.keptMark(of, writtenBy),
    crypto: nodeCrypto,
    scheduler: world.scheduler,
    onEvent: (event) => events.push(event),
    onSuperseded,
  });
  const kept = (): FloorCheckpoint | undefined => {
    const { value } = keeper.entry(cluster.clusterId);
    return value && decodeFloorCheckpoint(value).kept;
  };
  floor.changed(cluster);
  return { world, keeper, cluster, signing, floor, kept, events, onSuperseded };
}

it('keeps the mark at once after a change that matters, and looks at intervals', async () => {
  const { world, keeper, cluster, floor, kept } = await keeping();
  await world.until(() => kept() !== undefined, 500);
  expect(kept()).toMatchObject({ mark: { generation: 1 }, recovery: NO_TRANSITION });
  await world.setManifest({ recovers: true });
  floor.changed(cluster);
  await world.until(() => kept()?.mark.generation === 2, 500);
  const { reads, writes } = keeper;
  await world.scheduler.run(25_000);
  expect(keeper.writes).toBe(writes);
  expect(keeper.reads - reads).toBe(2);
});

it('goes on while the keeper is away, and says why the mark is old', async () => {
  const { world, keeper, floor, kept, events } = await keeping();
  keeper.isAway = true;
  floor.changed(world.clusterOf(world.leading()));
  await world.scheduler.run(10_000);
  expect(floor.state()).toMatchObject({ kept: undefined });
  expect(floor.state().failure).toContain('FLOOR_KEEPER_UNREACHABLE');
  expect(events.filter((event) => event === 'checkpoint write failed')).toHaveLength(1);
  keeper.isAway = false;
  await world.until(() => kept() !== undefined, 10_000);
  await world.until(() => floor.state().failure === undefined, 1_000);
});

it('acknowledges a write only once it is kept, where owners want that', async () => {
  const { world, keeper, cluster, floor, kept } = await keeping('kept');
  await world.until(() => kept() !== undefined, 500);
  const index = cluster.state.machine.appliedIndex;
  await world.settled(floor.acknowledge(cluster, index, 1_000));
  keeper.isAway = true;
  await world.setManifest({ recovers: true });
  const next = cluster.state.machine.appliedIndex;
  await expect(world.settled(floor.acknowledge(cluster, next, 1_000))).rejects.toMatchObject({
    code: 'REPLICA_NOT_KEPT',
  });
  keeper.isAway = false;
  await world.settled(floor.acknowledge(cluster, next, 20_000));
  expect(kept()?.mark.commitIndex).toBeGreaterThanOrEqual(next);
});

it('raises the mark from a follower only when an owner waits for it', async () => {
  const { world, cluster, floor, kept } = await keeping();
  await world.until(() => kept() !== undefined, 500);
  const follower = world.clusterOf(
    world.live().find((node) => node !== world.leading()) ?? world.leading(),
  );
  expect(follower).not.toBe(cluster);
  floor.changed(follower);
  await world.setManifest({ recovers: true });
  await world.scheduler.run(25_000);
  expect(kept()?.mark.generation).toBe(1);
  floor.raise();
  await world.until(() => kept()?.mark.generation === 2, 500);
});

it('raises the mark again after a backup was restored, or the keeper was emptied', async () => {
  const { world, keeper, cluster, kept, events } = await keeping();
  await world.until(() => kept() !== undefined, 500);
  for (const lost of ['restored', 'emptied']) {
    keeper.put(cluster.clusterId, undefined, '0');
    await world.until(() => kept() !== undefined, 15_000);
    expect(
      events.filter((event) => event === 'floor keeper was rolled back'),
      lost,
    ).not.toEqual([]);
  }
});

it('ends where the keeper knows another opening, and leaves that alone', async () => {
  const { world, keeper, cluster, signing, floor, kept, onSuperseded } = await keeping();
  await world.until(() => kept() !== undefined, 500);
  const own = signing.keptMark(cluster, slotName('witan-2'));
  const mark = { ...own.kept.mark, epoch: (own.kept.mark.epoch + 1) as typeof own.kept.mark.epoch };
  const other = signing.signKept(cluster, { ...own.kept, mark });
  keeper.put(cluster.clusterId, encodeFloorCheckpoint(other));
  await world.until(() => onSuperseded.mock.calls.length > 0, 15_000);
  expect(onSuperseded.mock.calls[0]?.[0].mark.epoch).toBe(mark.epoch);
  expect(kept()?.mark.epoch).toBe(mark.epoch);
  floor.stop();
});

it('takes nothing for a mark that the cluster did not sign', async () => {
  const { world, keeper, cluster, floor, kept } = await keeping();
  await world.until(() => kept() !== undefined, 500);
  const { value } = keeper.entry(cluster.clusterId);
  keeper.put(
    cluster.clusterId,
    value?.map((byte, at) => (at === value.length - 1 ? byte ^ 1 : byte)),
  );
  await world.until(() => floor.state().failure !== undefined, 15_000);
  expect(floor.state().failure).toContain('FLOOR_KEEPER_ANSWER_UNUSABLE');
  const state = { machine: cluster.state.machine, seed: cluster.seed };
  expect(await floor.read(state)).toEqual({ kind: 'unknown' });
});

it('takes no mark of another cluster, whoever put it there', async () => {
  const [own, other] = [await keeping(), await keeping('replicated', 8)];
  await other.world.until(() => other.kept() !== undefined, 500);
  const { cluster, keeper, floor } = own;
  keeper.put(cluster.clusterId, other.keeper.entry(other.cluster.clusterId).value);
  const state = { machine: cluster.state.machine, seed: cluster.seed };
  expect(await floor.read(state)).toEqual({ kind: 'unknown' });
});
