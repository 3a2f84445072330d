/** Bugs that the product once had, each with the cheapest test that catches it. */
import type { SeededBug } from './bug.ts';

/** The change that undoes a fix. Paths are relative to `packages`. */
interface Regression extends Omit<SeededBug, 'suite'> {
  readonly test: readonly [file: string, title: string];
}

/** Each is named after the commit that fixed it. */
export const REGRESSIONS: readonly Regression[] = [
  {
    name: 'f2b0d9cd',
    breaks: 'witan helm warns when a pre-upgrade hook gets an older password than with Helm',
    file: 'cli/src/commands/helm/early-hooks.ts',
    changes: [['if (changed.length === 0) return undefined;', 'return undefined;']],
    test: ['cli/test/deploy/early-hooks.test.ts', 'warns'],
  },
  {
    name: '7ddbb102',
    breaks: 'Coordinators that were installed with --owner are not reported as modified',
    file: 'kubernetes/src/conditions/own-containers.ts',
    changes: [[", 'WITAN_RESTORE_BACKUP']", ']']],
    test: ['cli/test/generate/edited-policies.test.ts', 'pass as they are installed'],
  },
  {
    name: 'a2b25a61',
    breaks: 'an outdated snapshot never replaces a newer one on disk',
    file: 'replica/src/engine/storage/append-worker.ts',
    changes: [['await this.#isWorthSaving(snapshot)', 'await this.#hasRoom(snapshot)']],
    test: ['replica/test/late-snapshot.test.ts', 'are saved in the order|are left out'],
  },
  {
    name: '335fe336',
    breaks: 'after an outage, pods do not all skip admission at once',
    file: 'client/src/admission.ts',
    changes: [['SPREAD_MS = 240_000', 'SPREAD_MS = 30_000']],
    test: ['client/test/connection/overload.test.ts', 'spreads the pods'],
  },
  {
    name: '6c74908a',
    breaks: 'a learner notices that it was removed',
    file: 'replica/src/cluster.ts',
    changes: [
      [
        'leaderlessMs(): number {',
        'leaderlessMs(): number { if (this.status().leaderId) return 0;',
      ],
    ],
    test: ['replica/test/membership/joining.test.ts', 'ends a learner that was removed'],
  },
  {
    name: '6be88b3e',
    breaks: 'a Coordinator exits if SIGTERM arrived while it was loading',
    file: 'coordinator/src/run.ts',
    changes: [['if (hasMissedSigterm()) return EXIT_OK;', '']],
    test: ['coordinator/test/missed-signal.test.ts', 'SIGTERM'],
  },
  {
    name: 'd560c9f0',
    breaks: 'RSA keys with an even modulus or the exponent 1 are refused',
    file: 'keys/src/rsa-recipient.ts',
    changes: [['return publicExponent === 65_537n &&', 'return true ||']],
    test: ['keys/test/share-file.test.ts', 'are refused with'],
  },
  {
    name: '1680a657',
    breaks: 'a failed connection attempt releases its memory',
    file: 'transport/src/client/dial.ts',
    changes: [
      ["backoff_ms': 100,", "backoff_ms': NEVER_MS, 'grpc.max_reconnect_backoff_ms': NEVER_MS,"],
    ],
    test: ['transport/test/retention.test.ts', 'releases an outgoing connection'],
  },
];
