/** Two replicas that would be a majority, if disks or a lack of them counted. */
import { clockMs } from '../operation.ts';
import type { ScenarioContext, Fault, Scenario } from '../scenario.ts';
import { between } from './faults.ts';

/** For newcomers to find each other and do what they must not. */
const TEMPTED_MS = 4_000;
/**
 * Time for a partitioned connection to miss its keepalive. Until then the leader's kernel queues
 * new entries, and delivers them when the partition ends, even if the leader is paused.
 */
const DISCONNECT_MS = 5_000;
/** For processes to start, on a machine that does much else. */
const START_MS = 60_000;
const POLL_MS = 200;

export const oldMajority: Scenario = {
  name: 'old-majority',
  purpose: 'A replica with an old disk and one with an old log are alone; the leader comes back.',
  needs: ['processes', 'pause', 'cut', 'host-disk'],
  isShort: false,
  play: async (context) => {
    const { fixture, work } = context;
    const leader = await context.leader();
    const [victim = '', apart = ''] = context.others(leader);
    const old = await fixture.copyDisk(victim);
    const fault: Fault = {
      name: 'disk rolled back',
      slots: [leader, victim, apart],
      note: `${victim} has an old disk, ${apart} was partitioned, ${leader} is paused`,
      inject: () => fixture.setLinks(between([apart], [leader, victim])),
      heal: async () => {
        await fixture.setLinks([]);
        await fixture.resume(leader);
      },
    };
    await context.during(fault, 0, async () => {
      await context.calm(DISCONNECT_MS);
      // Neither of the two replicas that remain will have these writes.
      await work.more(100);
      await fixture.kill(victim);
      await fixture.putDisk(victim, old);
      await fixture.pause(leader);
      await fixture.setLinks([]);
      await fixture.start(victim);
      await answering(context, victim);
      await context.calm(TEMPTED_MS);
    });
  },
};

export const freshMajority: Scenario = {
  name: 'fresh-majority',
  purpose: 'Two replicas start on empty disks while the third is paused; they must not bootstrap.',
  needs: ['processes', 'pause', 'host-disk'],
  isShort: false,
  play: async (context) => {
    const { fixture } = context;
    // The first slot by name is the one that founds, so it is among the fresh ones.
    const [founder = '', ...rest] = fixture.slots;
    const still = context.random.pick(rest) ?? '';
    const fresh = [founder, ...rest.filter((slot) => slot !== still)];
    const disks = new Map<string, string>();
    const fault: Fault = {
      name: 'disks wiped',
      slots: [...fresh, still],
      note: `${still} stands still`,
      inject: async () => {
        await fixture.pause(still);
        await Promise.all(fresh.map((slot) => fixture.kill(slot)));
        for (const slot of fresh) {
          disks.set(slot, await fixture.copyDisk(slot));
          await fixture.wipeDisk(slot);
          await fixture.start(slot);
        }
      },
      heal: async () => {
        await Promise.all(fresh.map((slot) => fixture.kill(slot)));
        for (const slot of fresh) await fixture.putDisk(slot, disks.get(slot) ?? '');
        await fixture.resume(still);
        for (const slot of fresh) await fixture.start(slot);
      },
    };
    await context.during(fault, 0, async () => {
      await answering(context, ...fresh);
      await context.calm(TEMPTED_MS);
      const founded = (await fixture.statuses()).filter(({ clusterId }) => clusterId !== '');
      const found = `${founded.map(({ slot }) => slot).join(' and ') || 'none'} in a cluster`;
      const claim = 'No cluster bootstraps while a slot is unreachable.';
      context.claim(claim, founded.length === 0, found);
    });
    await context.work.more(100);
  },
};

/** Waits until these replicas have started. @throws Error when that takes too long */
async function answering(context: ScenarioContext, ...slots: readonly string[]): Promise<void> {
  const untilMs = clockMs() + START_MS;
  while (clockMs() < untilMs) {
    const there = new Set((await context.fixture.statuses()).map(({ slot }) => slot));
    if (slots.every((slot) => there.has(slot))) return;
    await context.calm(POLL_MS);
  }
  throw new Error(`${slots.join(' and ')} did not start within ${START_MS / 1000} s`);
}
