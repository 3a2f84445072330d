/** Disks that are full for a while: the journal has its room from before. */
import type { Scenario } from '../scenario.ts';
import { brokenDisk } from './faults.ts';

export const fullDisk: Scenario = {
  name: 'full-disk',
  purpose: 'The disk of the leader is full, and then that of a follower; both keep running.',
  needs: ['processes', 'disk'],
  isShort: false,
  play: async (context) => {
    const { fixture } = context;
    const leader = await context.leader();
    for (const slot of [leader, ...context.others(leader).slice(0, 1)]) {
      await context.during(brokenDisk(fixture, slot, { kind: 'full' }), 0, async () => {
        await context.work.more(100);
        const stays = await fixture.isRunning(slot);
        const claim = 'No replica exits because its disk is full.';
        context.claim(claim, stays, `${slot} ${stays ? 'runs' : 'has ended'}`);
      });
    }
  },
};
