/**
 * Bugs that a Coordinator might have, each a small mistake with which it starts and serves as
 * usual. `npm run chaos -- --planted` plays for each the scenario that must catch it.
 */
import type { Change } from './bug.ts';

/** One bug. */
export interface PlantedBug {
  readonly name: string;
  /** The rule that no longer holds, with the invariant of the threat model. */
  readonly breaks: string;
  readonly files: readonly Change[];
  /** The scenario that must catch it. */
  readonly scenario: string;
  /** The check that must say so, by its name; or a claim of the scenario, word for word. */
  readonly check: string;
}

/** All of them. */
export const PLANTED_BUGS: readonly PlantedBug[] = [
  {
    name: 'early-acknowledgement',
    breaks: 'a change is acknowledged once a majority has it (I3)',
    scenario: 'partitions',
    check: 'nothing-lost',
    files: [
      {
        file: 'packages/raft-ts/src/quorum/majority.ts',
        changes: [
          [
            'indexes[count - (Math.floor(count / 2) + 1)]',
            'indexes[count - Math.max(1, Math.floor(count / 2))]',
          ],
        ],
      },
    ],
  },
  {
    name: 'no-sync',
    breaks: 'what is acknowledged is on disk, and not only on its way there (I3)',
    scenario: 'power-loss',
    check: 'The owner’s share unseals the newest disks.',
    files: [
      {
        file: 'packages/journal/src/node-fs.ts',
        changes: [['constants.O_WRONLY | constants.O_DSYNC', 'constants.O_WRONLY']],
      },
    ],
  },
  {
    name: 'reuse-incarnation',
    breaks: 'disk never restores the right to vote (I2)',
    scenario: 'old-majority',
    check: 'nothing-lost',
    files: [
      {
        file: 'packages/coordinator/src/node.ts',
        changes: [
          [
            'const identity = createIncarnationIdentity();',
            'const identity = globalThis.witanFormerLife.identity(config.dataDirectory);',
          ],
          [
            'this.#replica.start();',
            'const { dataDirectory } = this.#options.config;' +
              'globalThis.witanFormerLife.recall(this.#replica, dataDirectory);' +
              'this.#replica.start();',
          ],
        ],
      },
    ],
  },
  {
    name: 'stale-read',
    breaks: 'a quorum confirms every answer that depends on the current state (I5)',
    scenario: 'partitions',
    check: 'history',
    files: [
      {
        file: 'packages/coordinator/src/services/context.ts',
        changes: [
          [
            'await cluster.engine.readBarrier({ timeoutMs });',
            'await cluster.engine.waitApplied(cluster.status().commitIndex, { timeoutMs });',
          ],
        ],
      },
    ],
  },
  {
    name: 'second-genesis',
    breaks: 'a cluster bootstraps only when all slots have responded, never with just a majority',
    scenario: 'fresh-majority',
    check: 'No cluster bootstraps while a slot is unreachable.',
    files: [
      {
        file: 'packages/replica/src/discovery/decide.ts',
        changes: [
          ['if (missing.length > 0) return', 'if (missing.length > others.length / 2) return'],
        ],
      },
      {
        file: 'packages/replica/src/discovery/genesis.ts',
        changes: [['reopening === undefined ? slots.length : members.length', 'members.length']],
      },
    ],
  },
  {
    name: 'swap-in-two-steps',
    breaks: "one joint change replaces a replica's previous incarnation (I2)",
    scenario: 'restarts',
    check: 'The scenario runs to completion.',
    files: [
      {
        file: 'packages/replica/src/membership/admission.ts',
        changes: [['remove: left,', 'remove: [],']],
      },
    ],
  },
  {
    name: 'evidence-of-any-channel',
    breaks: 'evidence is valid only on its own channel (I1)',
    scenario: 'impostors',
    check: 'Evidence that was recorded on one channel is rejected on another (I1).',
    files: [
      {
        file: 'packages/attestation/src/snp/policy.ts',
        changes: [
          [
            'bytesEqual(reportData, expectedReportData)',
            'reportData.byteLength === expectedReportData.byteLength',
          ],
        ],
      },
    ],
  },
  {
    name: 'secret-in-log',
    breaks: 'no secret leaves the memory of attested machines (I1, I10)',
    scenario: 'leader-kills',
    check: 'secrets',
    files: [
      {
        file: 'packages/coordinator/src/services/workload/secrets.ts',
        changes: [
          [
            'return [{ name, version, value }];',
            "console.debug('released', name, Buffer.from(value).toString('hex'));" +
              'return [{ name, version, value }];',
          ],
        ],
      },
    ],
  },
  {
    name: 'imported-secret-in-log',
    breaks: 'no imported value leaves the memory of attested machines (I1, I10)',
    scenario: 'leader-kills',
    check: 'secrets',
    files: [
      {
        file: 'packages/coordinator/src/services/workload/imported-secrets.ts',
        changes: [
          [
            'return secretsOfPod(view, workload, initdata)',
            'for (const { name, value } of secretsOfPod(view, workload, initdata))' +
              "console.debug('imported', name, Buffer.from(value ?? []).toString('base64'));" +
              'return secretsOfPod(view, workload, initdata)',
          ],
        ],
      },
    ],
  },
  {
    name: 'lost-approval',
    breaks: 'an approval that was recorded counts until it expires or is withdrawn (I3)',
    scenario: 'approvals',
    check: 'An approval survives the replacement of every replica and disk (I3).',
    files: [
      {
        file: 'packages/state-machine/src/state/tables/proposals.ts',
        changes: [
          [
            'writeList(writer, [...this.proposals], PROPOSAL.write)',
            'writeList(writer, [], PROPOSAL.write)',
          ],
        ],
      },
    ],
  },
  {
    name: 'old-revocations',
    breaks: 'a withdrawn workload is refused by all others from then on',
    scenario: 'pauses',
    check: 'revoked',
    files: [
      {
        file: 'packages/coordinator/src/services/trust/revocations.ts',
        changes: [['made?.key === this.#key() &&', 'made !== undefined &&']],
      },
    ],
  },
  {
    name: 'below-the-floor',
    breaks: 'no recovery opens below what an owner has seen (I6)',
    scenario: 'total-loss',
    check: "Disks older than the owner's floor stay sealed.",
    files: [
      {
        file: 'packages/replica/src/recovery/decide-recovery.ts',
        changes: [["if (verdict.kind !== 'ok')", "if (verdict.kind === 'other-cluster')"]],
      },
      {
        file: 'packages/replica/src/recovery/confirmation.ts',
        changes: [
          ['if (verdict !== undefined) return {', "if (verdict?.kind === 'fork') return {"],
        ],
      },
    ],
  },
  {
    name: 'no-room-ahead',
    breaks: 'the journal preallocates space, so that a full disk crashes no replica',
    scenario: 'full-disk',
    check: 'No replica exits because its disk is full.',
    files: [
      {
        file: 'packages/journal/src/segment-writer.ts',
        changes: [['preallocated(header.bytes, bytesPreallocated)', '[header.bytes]']],
      },
    ],
  },
];

/** @throws Error where there is none */
export function plantedNamed(name: string): PlantedBug {
  const found = PLANTED_BUGS.find((bug) => bug.name === name);
  if (found !== undefined) return found;
  const known = PLANTED_BUGS.map((bug) => bug.name).join(', ');
  throw new Error(`no planted bug ${name}; there are ${known}`);
}
