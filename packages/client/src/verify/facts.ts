/** The input to the checks of `verify`: every replica's responses, each verified on its own. */
import type { Transition, ValidatedManifest } from '@witan/manifest';
import type { Expectations } from '../options.ts';
import type { Deployment, SettledDeployment } from '../responses/deployment.ts';
import type { ClientError } from '../errors.ts';
import type { FetchedHistory } from '../connection/history.ts';
import type { ManifestsOfHistory } from '../responses/manifests.ts';
import type { RecordedChanges } from '../owner/recorded-changes.ts';
import { newestOf } from '../store/verified-part.ts';
import type { FollowedLog } from './follow-log.ts';

/** One replica's answers, or why there are none. */
export type ReplicaFacts =
  | {
      readonly kind: 'answered';
      readonly endpoint: string;
      readonly deployment: Deployment;
      /** Absent before the first manifest. */
      readonly history?: FetchedHistory;
      /** Absent before the first manifest. */
      readonly changes?: RecordedChanges;
      /** The audit log as shown by this replica and the previous ones. */
      readonly log: FollowedLog | undefined;
    }
  | { readonly kind: 'failed'; readonly endpoint: string; readonly error: ClientError };

/** A replica of a cluster that has a manifest. */
export interface SettledFacts {
  readonly endpoint: string;
  readonly deployment: SettledDeployment;
  readonly history: FetchedHistory;
  readonly changes: RecordedChanges;
}

export interface VerifyFacts {
  readonly replicas: readonly ReplicaFacts[];
  /** Those with a manifest, in the order of the endpoints. */
  readonly settled: readonly SettledFacts[];
  /** The expected active manifest, if the caller supplied one. */
  readonly expectedManifest: ValidatedManifest | ExpectedPart | undefined;
  /** The manifests of the history that the replicas still retain. */
  readonly manifests: ManifestsOfHistory;
  /** The audit log as the replicas showed it; absent where none showed one. */
  readonly log: FollowedLog | undefined;
  /** The expectations before this run. */
  readonly before: Expectations;
}

/** The replica that shows the longest history; undefined where none has a manifest. */
export function longestOf(settled: readonly SettledFacts[]): SettledFacts | undefined {
  const lengthOf = ({ history }: SettledFacts): number => history.history.hashes.length;
  return settled.toSorted((left, right) => lengthOf(right) - lengthOf(left))[0];
}

/**
 * The last generation with approvals that only the replicas verified, because the cluster no longer
 * retains the required manifests. 0 if this client verified all, now or earlier.
 *
 * @param upTo the last generation to consider
 */
export function recordedUpTo(
  fetched: FetchedHistory,
  manifests: ManifestsOfHistory,
  upTo: number = fetched.mark.generation,
): number {
  const last = addedTo(fetched).findLast(({ generation, previous }) => {
    const isFirst = generation === 1;
    const verifiedAgainst = isFirst ? fetched.history.hashes[0] : previous;
    return generation <= upTo && (verifiedAgainst === undefined || !manifests.has(verifiedAgainst));
  });
  return last?.generation ?? fetched.since?.recordedUpTo ?? 0;
}

/** The transitions that no earlier run has verified. */
export function addedTo({ history, since }: FetchedHistory): readonly Transition[] {
  if (since === undefined) return history.transitions;
  const [last] = newestOf(since);
  return history.transitions.filter(({ generation }) => generation > last);
}

export function settledOf(replicas: readonly ReplicaFacts[]): readonly SettledFacts[] {
  return replicas.flatMap((facts) => {
    if (facts.kind === 'failed') return [];
    const { endpoint, deployment, history, changes } = facts;
    if (history === undefined || changes === undefined) return [];
    return deployment.kind === 'settled' ? [{ endpoint, deployment, history, changes }] : [];
  });
}

/** An expectation about a part of the active manifest, such as one application. */
export interface ExpectedPart {
  /** Names the part in the report. */
  readonly name: string;
  /** @returns what is not as expected; empty if the manifest matches */
  readonly differencesFrom: (active: ValidatedManifest) => readonly string[];
}
