/**
 * Drill `rollback`: the host copies disks, waits, and restores the copies (I2, I3, I4). In the
 * first round, a rolled-back disk and a lagging replica would form a quorum if disks conferred the
 * right to vote. Then each slot is rolled back in turn, including the leader's.
 */
import type { DrillFixture } from './fixture.ts';
import { sleepMs } from '../processes.ts';

const QUIET_MS = 6_000;
/** Requests that were in flight when quorum was lost may still be answered. */
const SETTLE_MS = 500;

export async function rollback(fixture: DrillFixture): Promise<void> {
  const { cluster } = fixture;
  const [leader, victim = '', apart = ''] = await fixture.byRole();
  const images = new Map<string, string>();
  await fixture.step('copy', 'Copy every disk', async () => {
    for (const { slot } of cluster.slots) images.set(slot, await fixture.image(slot));
    return { copies: images.size, acknowledged: await fixture.acknowledged() };
  });
  await fixture.step('acknowledge', `Partition ${apart}; the others keep committing`, async () => {
    cluster.relays.get(apart)?.cut();
    await fixture.more(60);
    await fixture.update();
    await fixture.more(30);
    return { acknowledged: await fixture.acknowledged(), 'manifest generation': 2 };
  });
  await fixture.step(
    'turn back',
    `${victim} gets its old disk back, ${leader} is paused`,
    async () => {
      await fixture.turnBack(victim, images.get(victim) ?? '');
      await cluster.signalSlot(leader, 'SIGSTOP');
      cluster.relays.get(apart)?.heal();
      await cluster.startSlot(victim);
      return { running: `${victim} with an old disk, ${apart} with an old log` };
    },
  );
  await fixture.step('silence', 'The two stale replicas must not commit', async () => {
    await sleepMs(SETTLE_MS);
    const before = await fixture.acknowledged();
    const endpoints = [victim, apart].map((slot) => cluster.slot(slot).address);
    const read = await fixture.read(endpoints, QUIET_MS);
    const written = (await fixture.acknowledged()) - before;
    const held = fixture.claim(
      `stale replicas acknowledge no writes, found ${written}`,
      written === 0,
    );
    const silent = fixture.claim('stale replicas serve no reads', read === undefined);
    if (!held || !silent) fixture.secondHistory = true;
    return { acknowledged: written, reads: read === undefined ? 'none answered' : 'ANSWERED' };
  });
  await fixture.step('go on', `Resume ${leader}; ${victim} joins as a new member`, async () => {
    await cluster.signalSlot(leader, 'SIGCONT');
    await fixture.whole();
    await fixture.more(20);
    return { acknowledged: await fixture.acknowledged() };
  });
  for (const { slot } of fixture.options.short === true ? [] : cluster.slots) {
    await fixture.step(`turn back ${slot}`, `Restore the first disk of ${slot}`, async () => {
      await fixture.turnBack(slot, images.get(slot) ?? '');
      await cluster.startSlot(slot);
      await fixture.whole();
      await fixture.more(10);
      await fixture.claimOneEach();
      return { acknowledged: await fixture.acknowledged() };
    });
  }
}
