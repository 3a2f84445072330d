/**
 * Faults that the product had once: `npm run mutants -- simulator` seeds each again, and the
 * simulator must find it.
 */

/** One fault. */
export interface Planted {
  readonly name: string;
  /** What it does to a cluster. */
  readonly breaks: string;
  /** The first of five seeds, of which at least one shows it within 4000 events. */
  readonly from: number;
  /** What the simulator then says. */
  readonly says: string;
  readonly file: string;
  /** Texts that occur once in the file, and what takes their place. */
  readonly changes: readonly (readonly [from: string, to: string])[];
}

/** All of them. */
export const PLANTED: readonly Planted[] = [
  {
    name: 'displaced-is-refused',
    breaks: 'a leader says that a command was not ordered which others may still commit',
    from: 117,
    says: 'REFUSED_IS_NOWHERE (I3)',
    file: 'packages/replica/src/engine/proposer.ts',
    changes: [
      [
        'this.#waiters.reject(before.sequence, outcomeUnknown())',
        'this.#waiters.reject(before.sequence, notLeader(0))',
      ],
    ],
  },
  {
    name: 'third-sender-waits',
    breaks: 'what two leaders have begun to send keeps the next one waiting for 30 s',
    from: 95,
    says: 'SNAPSHOT_FINDS_ROOM',
    file: 'packages/coordinator/src/peers/snapshot-in.ts',
    changes: [
      ['const TRANSFERS_MAX = 6;', 'const TRANSFERS_MAX = 2;'],
      ['const MOVING_MS = 2_000;', 'const MOVING_MS = 30_000;'],
    ],
  },
  {
    name: 'former-epoch-ends-members',
    breaks: 'a process that owners have given up ends members of the next epoch',
    from: 5754,
    says: 'ended because of a process that was given up (I2)',
    file: 'packages/replica/src/discovery/probe-peers.ts',
    changes: [
      ['isSameInstance(cluster, instance) &&', 'cluster.clusterId === instance.clusterId &&'],
    ],
  },
];
