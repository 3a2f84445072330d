/** Disks that are full for a while: the journal has its room from before. */
import type { Scenario } from '../scenario.ts';
import { brokenDisk } from './faults.ts';

export const fullDisk: Scenario = {
  name: 'full-disk',
  purpose: 'The disk of the leader is full, and then that of a follower; both keep running.',
  needs: ['processes', 'disk'],
  isShort: false,
  play: async (arena) => {
    const { stage } = arena;
    const leader = await arena.leader();
    for (const slot of [leader, ...arena.others(leader).slice(0, 1)]) {
      await arena.during(brokenDisk(stage, slot, { kind: 'full' }), 0, async () => {
        await arena.work.more(100);
        const stays = await stage.isRunning(slot);
        const claim = 'No replica exits because its disk is full.';
        arena.claim(claim, stays, `${slot} ${stays ? 'runs' : 'has ended'}`);
      });
    }
  },
};
