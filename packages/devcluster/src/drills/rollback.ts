/**
 * Drill `rollback`: the host copies disks, waits, and restores the copies (I2, I3, I4). In the
 * first round, a rolled-back disk and a lagging replica would form a quorum if disks conferred the
 * right to vote. Then each slot is rolled back in turn, including the leader's.
 */
import type { DrillScene } from './fixture.ts';
import { sleepMs } from '../processes.ts';

const QUIET_MS = 6_000;
/** Requests that were in flight when quorum was lost may still be answered. */
const SETTLE_MS = 500;

export async function rollback(scene: DrillScene): Promise<void> {
  const { cluster } = scene;
  const [leader, victim = '', apart = ''] = await scene.byRole();
  const images = new Map<string, string>();
  await scene.step('copy', 'Copy every disk', async () => {
    for (const { slot } of cluster.slots) images.set(slot, await scene.image(slot));
    return { copies: images.size, acknowledged: await scene.acknowledged() };
  });
  await scene.step('acknowledge', `Partition ${apart}; the others keep committing`, async () => {
    cluster.relays.get(apart)?.cut();
    await scene.more(60);
    await scene.update();
    await scene.more(30);
    return { acknowledged: await scene.acknowledged(), 'manifest generation': 2 };
  });
  await scene.step(
    'turn back',
    `${victim} gets its old disk back, ${leader} is paused`,
    async () => {
      await scene.turnBack(victim, images.get(victim) ?? '');
      await cluster.signalSlot(leader, 'SIGSTOP');
      cluster.relays.get(apart)?.heal();
      await cluster.startSlot(victim);
      return { running: `${victim} with an old disk, ${apart} with an old log` };
    },
  );
  await scene.step('silence', 'The two stale replicas must not commit', async () => {
    await sleepMs(SETTLE_MS);
    const before = await scene.acknowledged();
    const endpoints = [victim, apart].map((slot) => cluster.slot(slot).address);
    const read = await scene.read(endpoints, QUIET_MS);
    const written = (await scene.acknowledged()) - before;
    const held = scene.claim(
      `stale replicas acknowledge no writes, found ${written}`,
      written === 0,
    );
    const silent = scene.claim('stale replicas serve no reads', read === undefined);
    if (!held || !silent) scene.secondHistory = true;
    return { acknowledged: written, reads: read === undefined ? 'none answered' : 'ANSWERED' };
  });
  await scene.step('go on', `Resume ${leader}; ${victim} joins as a new member`, async () => {
    await cluster.signalSlot(leader, 'SIGCONT');
    await scene.whole();
    await scene.more(20);
    return { acknowledged: await scene.acknowledged() };
  });
  for (const { slot } of scene.options.short === true ? [] : cluster.slots) {
    await scene.step(`turn back ${slot}`, `Restore the first disk of ${slot}`, async () => {
      await scene.turnBack(slot, images.get(slot) ?? '');
      await cluster.startSlot(slot);
      await scene.whole();
      await scene.more(10);
      await scene.claimOneEach();
      return { acknowledged: await scene.acknowledged() };
    });
  }
}
