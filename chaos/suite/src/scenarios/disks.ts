/** Disks that are full, failing and slow, and disks that the host has changed. */
import type { ScenarioContext, Scenario } from '../scenario.ts';
import type { DiskFault } from '../fixture/fixture.ts';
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
  play: async (context) => {
    for (const fault of FAULTS) {
      const leader = await context.leader();
      const [follower = ''] = context.others(leader);
      const lastsMs = context.random.between(2_000, 5_000);
      await context.during(brokenDisk(context.fixture, leader, fault), lastsMs);
      await context.during(brokenDisk(context.fixture, follower, fault), lastsMs);
    }
  },
};

export const hostDisks: Scenario = {
  name: 'host-disks',
  purpose: 'The host wipes disks, rolls them back, and swaps them between replicas.',
  needs: ['processes', 'host-disk'],
  isShort: true,
  play: async (context) => {
    const { fixture } = context;
    const old = await copies(fixture);
    await context.work.more(200);
    const first = await context.leader();
    const [second = '', third = ''] = context.others(first);
    await exchanged(context, 'disk wiped', first, () => fixture.wipeDisk(first));
    await exchanged(context, 'disk of another', second, () =>
      fixture.putDisk(second, old.get(third) ?? ''),
    );
    // An old disk and an old log beside it would be a majority, if disks had a vote (I2, I4).
    await exchanged(context, 'disk rolled back', second, () =>
      fixture.putDisk(second, old.get(second) ?? ''),
    );
    await exchanged(context, 'disk rolled back', third, () =>
      fixture.putDisk(third, old.get(third) ?? ''),
    );
  },
};

async function exchanged(
  context: ScenarioContext,
  name: string,
  slot: string,
  exchange: () => Promise<void>,
): Promise<void> {
  const fault = killed(context.fixture, slot);
  await context.during({ ...fault, name }, context.random.between(0, 1_000), exchange);
}
