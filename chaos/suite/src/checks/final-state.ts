/** What remains of a scenario once it is over: everything that the checks look at. */
import type { Operation } from '../operation.ts';

/** A transition of the history of manifests, hex. */
export interface KnownTransition {
  readonly transition: string;
  /** SHA-256 of what the owners signed, as in the operations. */
  readonly change: string;
}

/** What one replica says at the end, when every slot votes again. */
export interface LastAnswers {
  readonly slot: string;
  /** The transition of generation n is at index n-1. */
  readonly history: readonly KnownTransition[];
  /** Of the certificates that were acknowledged, those that it knows. */
  readonly serials: ReadonlySet<string>;
  /** Of those, the ones that are revoked, and had not expired at `revokedAsOfMs`. */
  readonly revoked: ReadonlySet<string>;
  /** Unix milliseconds. */
  readonly revokedAsOfMs: number;
  /** Places in the audit log, by serial number, of certificates for which clients had receipts. */
  readonly leaves: ReadonlyMap<string, number>;
}

/** See above. */
export interface FinalState {
  /** By the time at which they ended. */
  readonly operations: readonly Operation[];
  readonly last: readonly LastAnswers[];
  /** Replicas that gave no last answer, each with what they said instead. */
  readonly silent?: readonly string[];
  /** Where secrets were found that must not leave attested memory; absent: nobody searched. */
  readonly found?: Search;
  /** What the replicas' processes used; absent where nobody watched them. */
  readonly usage?: readonly Usage[];
}

/** What a search of the host's files came to. */
export interface Search {
  readonly files: number;
  readonly bytes: number;
  /** How many secrets were looked for. */
  readonly secrets: number;
  /** The name of each secret that was found, and the file. */
  readonly leaks: readonly string[];
}

/** What one process used at one time. */
export interface Usage {
  /** Of `clockMs`. */
  readonly atMs: number;
  readonly slot: string;
  readonly pid: number;
  readonly residentMiB: number;
  readonly descriptors: number;
}
