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
  play: async (context) => {
    for (let turn = 0; turn < 3; turn += 1) {
      const downMs = context.random.between(0, 1_500);
      await context.during(killed(context.fixture, await context.leader()), downMs);
      await context.calm(500);
    }
  },
};

export const restarts: Scenario = {
  name: 'restarts',
  purpose: 'All replicas are restarted in turn; then one is killed while it comes back.',
  needs: ['processes'],
  isShort: false,
  play: async (context) => {
    for (const slot of context.others()) {
      await context.during(terminated(context.fixture, slot), context.random.between(0, 500));
    }
    const [slot = ''] = context.others();
    await context.during(
      { ...killed(context.fixture, slot), name: 'restart storm' },
      0,
      async () => {
        for (let turn = 0; turn < 5; turn += 1) {
          await context.fixture.start(slot);
          await context.calm(context.random.between(50, 1_500));
          await context.fixture.kill(slot);
        }
      },
    );
  },
};

export const pauses: Scenario = {
  name: 'pauses',
  purpose: 'The leader is paused until after an election, and resumes with requests pending.',
  needs: ['pause'],
  isShort: true,
  play: async (context) => {
    const leader = await context.leader();
    const lastsMs = PAST_ELECTION_MS + context.random.between(0, 1_500);
    await context.during(paused(context.fixture, leader), lastsMs);
    const [follower = ''] = context.others(await context.leader());
    await context.during(paused(context.fixture, follower), context.random.between(200, 3_000));
  },
};

export const starved: Scenario = {
  name: 'starved',
  purpose: 'The leader, and then a follower, get a fifth of the CPU time that they need.',
  needs: ['cpu'],
  isShort: false,
  play: async (context) => {
    const leader = await context.leader();
    for (const slot of [leader, ...context.others(leader).slice(0, 1)]) {
      const fault = {
        name: 'starve',
        slots: [slot],
        inject: () => context.fixture.setCpu(slot, 0.2),
        heal: () => context.fixture.setCpu(slot, 1),
      };
      await context.during(fault, context.random.between(3_000, 6_000));
    }
  },
};

export const clocks: Scenario = {
  name: 'clocks',
  purpose: 'Wall clocks jump by seconds, a day and a year, in both directions.',
  needs: ['clock'],
  isShort: false,
  play: async (context) => {
    const dayMs = 86_400_000;
    const jumps = [5_000, -5_000, dayMs, -dayMs, 365 * dayMs];
    const leader = await context.leader();
    for (const slot of [leader, ...context.others(leader).slice(0, 1)]) {
      const offsetMs = context.random.pick(jumps) ?? dayMs;
      const fault = {
        name: 'clock jump',
        slots: [slot],
        note: `${offsetMs / 1000} s`,
        inject: () => context.fixture.setClock(slot, offsetMs),
        heal: () => context.fixture.setClock(slot, 0),
      };
      // Long enough for the others to notice, and to go on under another leader.
      await context.during(fault, context.random.between(5_000, 9_000));
    }
  },
};
