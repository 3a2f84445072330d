/** Options for creating a state machine and for reading a snapshot. */
import type { ClusterId, Crypto, Epoch, SlotName } from '@witan/core';
import type { ParseManifest } from '@witan/manifest';
import type { MemberInfo } from './tables/members.ts';
import type { HistoryRetention } from './tables/milestones.ts';

/** The state of a cluster at bootstrap. */
export interface InitialState {
  readonly clusterId: ClusterId;
  readonly epoch: Epoch;
  /** The initial slots, without duplicates. Owners may change them later (I2). */
  readonly slots: readonly SlotName[];
  /** The initial members. All of them are voters. */
  readonly members: readonly MemberInfo[];
  /** Log index of the initial state. Default: 0. */
  readonly appliedIndex?: number;
}

/** Defaults: `ISSUED_MAX`, `CRL_ENTRIES_PLANNED` and `ISSUED_WITNESSES`. */
export type CertificateLimits = Readonly<Record<'records' | 'revoked' | 'witnesses', number>>;

/** Options that affect how commands are applied. */
export interface StateMachineOptions {
  /** Must behave identically on every replica, because its results become part of the state. */
  readonly parseManifest: ParseManifest;
  /** Lower limits, for tests. Must be the same on every replica. */
  readonly certificateLimits?: Partial<CertificateLimits>;
  /** The highest state version that this replica supports. Default: `STATE_VERSION`. */
  readonly stateVersion?: number;
  /** Default: `HISTORY_RETENTION`. */
  readonly history?: HistoryRetention;
}

/** Options for reading a snapshot. */
export interface SnapshotOptions extends StateMachineOptions {
  readonly crypto: Crypto;
  /** Larger snapshots are rejected. Default: `SNAPSHOT_BYTES_MAX`. */
  readonly bytesMax?: number;
}
