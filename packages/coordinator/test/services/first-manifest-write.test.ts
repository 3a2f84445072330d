/** The first manifest is checked against the cluster that it is committed to (I12). */
import { expect, it, vi } from 'vitest';
import { World } from '@witan/replica/testing';
import type { Operation } from '../../src/commands/operations.ts';
import { Writer, type WriterOptions } from '../../src/services/write/writer.ts';

const manifest = Uint8Array.of(1);

it.for([
  { kind: 'set-manifest', manifest },
  { kind: 'approve', action: { kind: 'manifest', manifest } },
] as Operation[])(
  'checks $kind again after a new bootstrap, also on the leader',
  async (operation) => {
    const world = new World(['witan-0', 'witan-1', 'witan-2']);
    for (const slot of world.slotNames) world.start(slot);
    await world.scheduler.run(5_000);
    const first = world.requireLeader().replica.cluster?.clusterId;
    const follower = () => world.live().find((node) => node !== world.leader())?.replica.cluster;
    const prepare = vi.fn<WriterOptions['commands']['prepare']>();
    const writerAt = (cluster: WriterOptions['cluster']) =>
      new Writer({
        cluster,
        commands: { prepare, resultOf: () => undefined },
        network: { execute: () => Promise.resolve({ kind: 'not-leader' }) },
        scheduler: world.scheduler,
        keepQuorum: (_cluster, _change, _timeoutMs, commit) => commit(),
        checkFirstManifest: ({ clusterId }) =>
          clusterId === first ? Promise.resolve() : Promise.reject(new Error('refused')),
      });
    let current = follower();
    const writing = writerAt(() => current).execute(operation, 60_000);
    const again = new World(world.slotNames, 2);
    for (const slot of again.slotNames) again.start(slot);
    await again.scheduler.run(5_000);
    current = again.live().find((node) => node !== again.leader())?.replica.cluster;
    await expect(world.settled(writing)).rejects.toThrow('refused');
    const leader = writerAt(() => again.leader()?.replica.cluster);
    await expect(leader.executeHere(operation)).rejects.toThrow('refused');
    expect(prepare).not.toHaveBeenCalled();
  },
);
