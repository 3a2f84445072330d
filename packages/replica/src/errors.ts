/** Errors of the replica driver. */
import { CodedError, type ErrorDetails } from '@witan/core';

const ERRORS = {
  REPLICA_NOT_EMPTY:
    'the replica already has state or another backup; restore only into a new installation with empty volumes',
  REPLICA_NOT_LEADER:
    'only the leader accepts commands; send the request to the leader named in the error',
  REPLICA_NO_LEADER: 'no leader is known; make sure that a majority of the voters is reachable',
  REPLICA_BUSY: 'the replica has too many pending requests of this kind; retry',
  REPLICA_OUTCOME_UNKNOWN: 'leadership was lost before the command was applied',
  REPLICA_TIMED_OUT: 'the request timed out',
  REPLICA_STOPPED: 'this replica is stopping; try another one',
  REPLICA_MEMBERSHIP_REFUSED: 'another membership change was in progress',
  REPLICA_NO_CLUSTER:
    'this replica belongs to no cluster yet; wait until it has bootstrapped or joined one',
  REPLICA_NO_SUCCESSOR: 'no other voter is reachable; start the other replicas first',
  REPLICA_TERM_UNKNOWN:
    'the request names a term that has not begun; use the term that witan cluster members reports',
  REPLICA_NOT_KEPT:
    'the change is replicated, but the floor keeper has not stored its checkpoint; retry with the same request key, and check the floor keeper with witan status',
  REPLICA_NOT_RECOVERING:
    'the replica is in a working cluster, so there is nothing to recover; check its status',
  REPLICA_OTHER_CLUSTER:
    "this replica belongs to another cluster; check the endpoint, or restart the replica with your cluster's disk",
  REPLICA_RECORDS_UNREADABLE:
    'the stored log is malformed, has a gap, or does not match its hash chain; let the replica catch up from the leader',
  REPLICA_SEED_MISSING:
    'the cluster activated a seed that this replica does not hold, so it cannot decrypt or sign later entries',
  REPLICA_SEEDS_MALFORMED: 'the encoded seeds are malformed',
} as const;

/** Error codes of the replica driver. */
export type ReplicaErrorCode = keyof typeof ERRORS;

/** An error of the replica driver, with a code and details. */
export class ReplicaError extends CodedError<ReplicaErrorCode> {
  constructor(code: ReplicaErrorCode, ...details: ErrorDetails) {
    super(code, ERRORS[code], ...details);
  }
}

/** The error for calls that are pending when a replica stops. */
export function stopped(): ReplicaError {
  return new ReplicaError('REPLICA_STOPPED');
}
