/** Faults for any cluster of three with a leader. */
import { setTimeout as sleep } from 'node:timers/promises';
import { waitUntilHealthy } from '@witan/bench';
import type { SimRandom } from '@witan/simulator';
import { linksOf, MEMBERS, type Target } from './target.ts';

/** One fault, again and again. */
export interface Schedule {
  readonly name: string;
  /** For people: what is done, in a sentence. */
  readonly purpose: string;
  readonly needsNetwork: boolean;
  /** Injects the fault and heals it. Its length comes from chance alone. */
  inject(target: Target, random: SimRandom): Promise<void>;
}

/** Past the election of either system; etcd's takes one to two seconds by its defaults. */
const PAST_ELECTION_MS = 3_000;

async function losing({ subject, network }: Target, part: number, lastsMs: number): Promise<void> {
  const { leader } = await waitUntilHealthy(subject);
  await network?.setLinks(linksOf(MEMBERS[leader] ?? '', MEMBERS, part));
  try {
    await sleep(lastsMs);
  } finally {
    await network?.setLinks([]);
  }
}

/** In the order in which they are played. */
export const SCHEDULES: readonly Schedule[] = [
  {
    name: 'leader killed',
    purpose: 'The leader is killed, and restarted shortly afterwards.',
    needsNetwork: false,
    inject: async ({ subject }, random) => {
      const { leader } = await waitUntilHealthy(subject);
      await subject.fail(leader, 'kill');
      await sleep(random.between(500, 2_000));
      await subject.heal(leader, 'kill');
    },
  },
  {
    name: 'leader paused',
    purpose: 'The leader is paused until after an election, and then resumed.',
    needsNetwork: false,
    inject: async ({ subject }, random) => {
      const { leader } = await waitUntilHealthy(subject);
      await subject.fail(leader, 'pause');
      try {
        await sleep(random.between(PAST_ELECTION_MS, PAST_ELECTION_MS + 1_000));
      } finally {
        await subject.heal(leader, 'pause');
      }
    },
  },
  {
    name: 'leader cut off',
    purpose: 'The leader is partitioned from the followers, while clients can reach all replicas.',
    needsNetwork: true,
    inject: (target, random) =>
      losing(target, 1, random.between(PAST_ELECTION_MS, PAST_ELECTION_MS + 1_000)),
  },
  {
    name: 'lossy link',
    purpose: 'A third of the packets between the leader and the others is lost.',
    needsNetwork: true,
    inject: (target, random) =>
      losing(target, 1 / 3, random.between(PAST_ELECTION_MS, PAST_ELECTION_MS + 2_000)),
  },
];
