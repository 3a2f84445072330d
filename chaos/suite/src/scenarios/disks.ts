/** Disks that are full, failing and slow, and disks that the host has changed. */
import type { Arena, Scenario } from '../scenario.ts';
import type { DiskFault } from '../stage/stage.ts';
import { brokenDisk, copies, killed } from './faults.ts';

const FAULTS: readonly DiskFault[] = [
  { kind: 'full' },
  { kind: 'read-only' },
  { kind: 'failing' },
  { kind: 'slow', syncMs: 200 },
];

export const disks: Scenario = {
  name: 'disks',
  purpose: 'Disks are full, read-only, slow, or fail to sync, first the leader’s.',
  needs: ['disk'],
  isShort: false,
  play: async (arena) => {
    for (const fault of FAULTS) {
      const leader = await arena.leader();
      const [follower = ''] = arena.others(leader);
      const lastsMs = arena.random.between(2_000, 5_000);
      await arena.during(brokenDisk(arena.stage, leader, fault), lastsMs);
      await arena.during(brokenDisk(arena.stage, follower, fault), lastsMs);
    }
  },
};

export const hostDisks: Scenario = {
  name: 'host-disks',
  purpose: 'The host wipes disks, rolls them back, and swaps them between replicas.',
  needs: ['processes', 'host-disk'],
  isShort: true,
  play: async (arena) => {
    const { stage } = arena;
    const old = await copies(stage);
    await arena.work.more(200);
    const first = await arena.leader();
    const [second = '', third = ''] = arena.others(first);
    await exchanged(arena, 'disk wiped', first, () => stage.wipeDisk(first));
    await exchanged(arena, 'disk of another', second, () =>
      stage.putDisk(second, old.get(third) ?? ''),
    );
    // An old disk and an old log beside it would be a majority, if disks had a vote (I2, I4).
    await exchanged(arena, 'disk rolled back', second, () =>
      stage.putDisk(second, old.get(second) ?? ''),
    );
    await exchanged(arena, 'disk rolled back', third, () =>
      stage.putDisk(third, old.get(third) ?? ''),
    );
  },
};

async function exchanged(
  arena: Arena,
  name: string,
  slot: string,
  exchange: () => Promise<void>,
): Promise<void> {
  const fault = killed(arena.stage, slot);
  await arena.during({ ...fault, name }, arena.random.between(0, 1_000), exchange);
}
