/** How a write finds its leader, and when it is given up. */
import { describe, expect, it } from 'vitest';
import { sha256Hex } from '@witan/core';
import { sleep, within } from '@witan/replica';
import { World, type Node } from '@witan/replica/testing';
import { VirtualScheduler } from '@witan/testkit';
import type { Operation, Forwarded } from '../../src/commands/operations.ts';
import type { Prepared } from '../../src/commands/prepare.ts';
import { notYetKept } from '../../src/floor/checkpoint-writer.ts';
import { Writer } from '../../src/services/write/writer.ts';

const SLOTS = ['witan-0', 'witan-1', 'witan-2'];
const DONE = { index: 9, result: { kind: 'noop' } } as const;
const APPROVAL = { ownerFingerprint: sha256Hex('1'.repeat(64)), signature: new Uint8Array(64) };

async function founded(): Promise<World> {
  const world = new World(SLOTS);
  for (const slot of SLOTS) world.start(slot);
  const all = (): boolean =>
    world.live().every((node) => (node.replica.cluster?.status().leaderId ?? 0) !== 0);
  await world.scheduler.run(10_000, all);
  return world;
}

function withdrawal(digit: string): Operation {
  return { kind: 'withdraw', proposal: sha256Hex(digit.repeat(64)), revocation: APPROVAL };
}

/** A writer of a replica that does not lead. */
function writerOf(
  node: Node | undefined,
  scheduler: VirtualScheduler,
  execute: (operation: Operation, timeoutMs: number) => Forwarded | Promise<Forwarded>,
): Writer {
  const notReached = (): never => {
    throw new Error('nothing is prepared');
  };
  // Where the replica leads after all.
  const prepare = (): Promise<Prepared> => Promise.resolve({ kind: 'answer', ...DONE });
  return new Writer({
    keepQuorum: (_cluster, _change, _timeoutMs, commit) => commit(),
    cluster: () => node?.replica.cluster,
    commands: { prepare, resultOf: notReached },
    network: {
      execute: (_leader, operation, timeoutMs) => Promise.resolve(execute(operation, timeoutMs)),
    },
    scheduler,
  });
}

function leaderOf(node: Node | undefined): string | undefined {
  return node?.replica.cluster?.leader()?.incarnation;
}

describe('a writer', () => {
  it('gives REPLICA_NO_CLUSTER before there is one', async () => {
    const busy: Forwarded = { kind: 'failed', code: 'REPLICA_BUSY' };
    const writer = writerOf(undefined, new VirtualScheduler(), () => busy);
    const written = writer.execute(withdrawal('1'), 100);
    await expect(written).rejects.toMatchObject({ code: 'REPLICA_NO_CLUSTER' });
  });

  it('forwards to the leader, asks again for the same, and gives up in time', async () => {
    const world = await founded();
    const follower = world.live().find((node) => node !== world.leader());
    const asked: Operation[] = [];
    const result = { kind: 'noop' } as const;
    const answers: Forwarded[] = [
      { kind: 'failed', code: 'REPLICA_BUSY' },
      { kind: 'not-leader' },
      { kind: 'done', index: 9, result },
    ];
    const writer = writerOf(follower, world.scheduler, (operation) => {
      asked.push(operation);
      return answers.shift() ?? { kind: 'failed', code: 'REPLICA_BUSY' };
    });
    const written = writer.execute(withdrawal('1'), 5_000);
    await world.scheduler.run(2_000);
    expect(await written).toMatchObject({ index: 9, result });
    expect(asked).toEqual([withdrawal('1'), withdrawal('1'), withdrawal('1')]);
    const late = writer.execute(withdrawal('2'), 500).catch((error: unknown) => error);
    await world.scheduler.run(2_000);
    expect(await late).toMatchObject({ code: 'REPLICA_TIMED_OUT' });
  });

  it('gives large attachments the time to reach the leader', async () => {
    const world = await founded();
    const follower = world.live().find((node) => node !== world.leader());
    const writer = writerOf(follower, world.scheduler, (_operation, timeoutMs) =>
      timeoutMs < 4_000 ? { kind: 'failed', code: 'FORWARDING_FAILED' } : { kind: 'done', ...DONE },
    );
    const attachments = { documents: [new Uint8Array(1024 * 1024)], values: [] };
    const written = writer.execute({ kind: 'set-manifest', attachments } as never, 5_000);
    await world.scheduler.run(6_000);
    expect(await written).toMatchObject(DONE);
  });

  it('tries again where the mark was not kept in time, and says so in the end', async () => {
    const world = await founded();
    const follower = world.live().find((node) => node !== world.leader());
    const notKept: Forwarded = { kind: 'failed', code: 'REPLICA_NOT_KEPT' };
    const answers: Forwarded[] = [notKept, { kind: 'done', ...DONE }];
    const writer = writerOf(follower, world.scheduler, () => answers.shift() ?? notKept);
    const written = writer.execute(withdrawal('1'), 5_000);
    await world.scheduler.run(2_000);
    expect(await written).toMatchObject(DONE);
    const late = writer.execute(withdrawal('2'), 500).catch((error: unknown) => error);
    await world.scheduler.run(2_000);
    expect(await late).toMatchObject({ code: 'REPLICA_NOT_KEPT' });
  });

  it('hears from the leader that the keeper is away before it gives the attempt up', async () => {
    const world = await founded();
    const { scheduler } = world;
    const follower = world.live().find((node) => node !== world.leader());
    const prepare = (): Promise<Prepared> => Promise.resolve({ kind: 'answer', ...DONE });
    const leading = new Writer({
      keepQuorum: (_cluster, _change, _timeoutMs, commit) => commit(),
      cluster: () => world.leader()?.replica.cluster,
      commands: { prepare, resultOf: () => undefined },
      network: { execute: () => Promise.resolve({ kind: 'not-leader' }) },
      scheduler,
      acknowledge: async (_cluster, _index, timeoutMs) => {
        await sleep(scheduler, timeoutMs);
        throw notYetKept();
      },
    });
    const writer = new Writer({
      keepQuorum: (_cluster, _change, _timeoutMs, commit) => commit(),
      cluster: () => follower?.replica.cluster,
      commands: { prepare, resultOf: () => undefined },
      network: {
        execute: async (_leader, operation, timeoutMs) =>
          (await within(scheduler, timeoutMs, leading.executeHere(operation))) ?? {
            kind: 'failed',
            code: 'FORWARDING_FAILED',
          },
      },
      scheduler,
    });
    const late = writer.execute(withdrawal('1'), 15_000).catch((error: unknown) => error);
    await scheduler.run(20_000);
    expect(await late).toMatchObject({ code: 'REPLICA_NOT_KEPT' });
  });

  it('asks the next leader as soon as there is one, whatever became of the first', async () => {
    const world = await founded();
    const [first, follower] = [world.leader(), world.live().find((one) => one !== world.leader())];
    if (first === undefined) throw new Error('no leader');
    const silence = new Promise<Forwarded>(() => undefined);
    const writer = writerOf(follower, world.scheduler, () =>
      world.live().includes(first) ? silence : { kind: 'done', ...DONE },
    );
    let written: unknown;
    void writer.execute(withdrawal('1'), 15_000).then((result) => (written = result));
    await world.scheduler.run(100);
    world.kill(first);
    await world.scheduler.run(10_000, () => world.leader() !== undefined);
    await world.scheduler.run(600);
    expect(written).toMatchObject({ index: 9 });
  });

  it('asks a new leader at once, however long the former one has been refusing', async () => {
    const world = await founded();
    const follower = world.live().find((node) => node !== world.leader());
    const former = leaderOf(follower);
    const dead: Forwarded = { kind: 'failed', code: 'FORWARDING_FAILED' };
    const writer = writerOf(follower, world.scheduler, () =>
      leaderOf(follower) === former ? dead : { kind: 'done', ...DONE },
    );
    let written: unknown;
    void writer.execute(withdrawal('1'), 15_000).then((result) => (written = result));
    // By now it asks every 400 ms alone.
    await world.scheduler.run(2_000);
    const first = world.leader();
    if (first !== undefined) world.kill(first);
    const isNew = (): boolean => ![undefined, former].includes(leaderOf(follower));
    expect(await world.scheduler.run(10_000, isNew)).toBe(true);
    await world.scheduler.run(2);
    expect(written).toMatchObject({ index: 9 });
  });

  it('gives up at once where its replica stops, so that the caller can ask another', async () => {
    const world = await founded();
    const follower = world.live().find((node) => node !== world.leader());
    const busy: Forwarded = { kind: 'failed', code: 'REPLICA_BUSY' };
    const writer = writerOf(follower, world.scheduler, () => busy);
    const written = writer.execute(withdrawal('1'), 15_000).catch((error: unknown) => error);
    await world.scheduler.run(500);
    await follower?.replica.stop();
    const stoppedMs = world.scheduler.monotonicMs();
    let outcome: unknown;
    void written.then((error) => (outcome = error));
    await world.scheduler.run(5_000, () => outcome !== undefined);
    expect(outcome).toMatchObject({ code: 'REPLICA_STOPPED' });
    expect(world.scheduler.monotonicMs() - stoppedMs).toBeLessThan(1_000);
  });
});
