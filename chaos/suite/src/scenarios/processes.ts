/** Processes that die, end, stand still and starve. */
import type { Scenario } from '../scenario.ts';
import { killed, paused, terminated } from './faults.ts';

/** The time in which followers notice that nobody leads, with room for a busy machine. */
const PAST_ELECTION_MS = 2_500;

export const leaderKills: Scenario = {
  name: 'leader-kills',
  purpose: 'Three consecutive leaders are killed.',
  needs: ['processes'],
  isShort: true,
  play: async (arena) => {
    for (let turn = 0; turn < 3; turn += 1) {
      const downMs = arena.random.between(0, 1_500);
      await arena.during(killed(arena.stage, await arena.leader()), downMs);
      await arena.calm(500);
    }
  },
};

export const restarts: Scenario = {
  name: 'restarts',
  purpose: 'All replicas are restarted in turn; then one is killed while it comes back.',
  needs: ['processes'],
  isShort: false,
  play: async (arena) => {
    for (const slot of arena.others()) {
      await arena.during(terminated(arena.stage, slot), arena.random.between(0, 500));
    }
    const [slot = ''] = arena.others();
    await arena.during({ ...killed(arena.stage, slot), name: 'restart storm' }, 0, async () => {
      for (let turn = 0; turn < 5; turn += 1) {
        await arena.stage.start(slot);
        await arena.calm(arena.random.between(50, 1_500));
        await arena.stage.kill(slot);
      }
    });
  },
};

export const pauses: Scenario = {
  name: 'pauses',
  purpose: 'The leader is paused until after an election, and resumes with requests pending.',
  needs: ['pause'],
  isShort: true,
  play: async (arena) => {
    const leader = await arena.leader();
    const lastsMs = PAST_ELECTION_MS + arena.random.between(0, 1_500);
    await arena.during(paused(arena.stage, leader), lastsMs);
    const [follower = ''] = arena.others(await arena.leader());
    await arena.during(paused(arena.stage, follower), arena.random.between(200, 3_000));
  },
};

export const starved: Scenario = {
  name: 'starved',
  purpose: 'The leader, and then a follower, get a fifth of the CPU time that they need.',
  needs: ['cpu'],
  isShort: false,
  play: async (arena) => {
    const leader = await arena.leader();
    for (const slot of [leader, ...arena.others(leader).slice(0, 1)]) {
      const fault = {
        name: 'starve',
        slots: [slot],
        strike: () => arena.stage.setCpu(slot, 0.2),
        heal: () => arena.stage.setCpu(slot, 1),
      };
      await arena.during(fault, arena.random.between(3_000, 6_000));
    }
  },
};

export const clocks: Scenario = {
  name: 'clocks',
  purpose: 'Wall clocks jump by seconds, a day and a year, in both directions.',
  needs: ['clock'],
  isShort: false,
  play: async (arena) => {
    const dayMs = 86_400_000;
    const jumps = [5_000, -5_000, dayMs, -dayMs, 365 * dayMs];
    const leader = await arena.leader();
    for (const slot of [leader, ...arena.others(leader).slice(0, 1)]) {
      const offsetMs = arena.random.pick(jumps) ?? dayMs;
      const fault = {
        name: 'clock jump',
        slots: [slot],
        note: `${offsetMs / 1000} s`,
        strike: () => arena.stage.setClock(slot, offsetMs),
        heal: () => arena.stage.setClock(slot, 0),
      };
      // Long enough for the others to notice, and to go on under another leader.
      await arena.during(fault, arena.random.between(5_000, 9_000));
    }
  },
};
