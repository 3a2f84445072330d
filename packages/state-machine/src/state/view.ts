/** The read-only interface of the state machine. */
import type { ClusterId, Epoch, Generation, Sha256Hex, SlotName } from '@witan/core';
import type {
  Floor,
  HistoryKeys,
  SignedRecovery,
  SignedTransition,
  ValidatedManifest,
  Scopes,
} from '@witan/manifest';
import type { AuditLogView } from './tables/audit-log.ts';
import type { UnrenewedView } from './tables/unrenewed-certificates.ts';
import type {
  Configuration,
  ConfigurationViolation,
  MemberRecord,
  MembershipChange,
} from './tables/members.ts';
import type { Proposal, Withdrawal } from './tables/proposals.ts';
import type { GivenShares } from './tables/recovery-shares.ts';
import type { SlotChange } from './commands/change-slots.ts';
import type { Revocation } from './tables/revocations.ts';
import type { RotationsView } from './tables/rotations.ts';
import type { CommandResult, IssuedIdentity } from './results.ts';
import type { CurrentSecrets } from './revisions/secrets.ts';
import type { RevisionsView } from './tables/revision-table.ts';
import type { Sections } from '../encoding/sections.ts';
import type { VersionsView } from './commands/versions.ts';
import type { VolumesView } from './tables/volume-table.ts';
import type { RequestKey } from '../encoding/request-key.ts';
import type { CertificatesView } from './certificates/table.ts';
import type { CertificateLimits } from './options.ts';

/** The outcome of applying one log entry. */
export interface ApplyResult {
  readonly index: number;
  /** The command's request key, if it has one. */
  readonly requestKey: RequestKey | undefined;
  readonly result: CommandResult;
  /** True if this is a retry and `result` is the stored first result. */
  readonly repeated: boolean;
  /** True if the replica must switch to a new generation of sealing keys. */
  readonly rekeys: boolean;
  /** True if a new seed was activated or the previous one was retired. */
  readonly isSeedNew: boolean;
}

/** The outcome of a membership change. */
export interface MembershipResult {
  readonly added: readonly MemberRecord[];
  readonly removed: readonly MemberRecord[];
}

/**
 * The state at `appliedIndex`, which may be stale (I5). All returned values belong to the state
 * machine and must not be modified.
 */
export interface StateView {
  readonly clusterId: ClusterId;
  readonly epoch: Epoch;
  /** The initial slots, or the latest list that owners approved. No replica joins another (I2). */
  readonly slots: readonly SlotName[];
  /** The latest slot changes, oldest first. The last has the number of the current list. */
  readonly slotChanges: readonly SlotChange[];
  /** Log index of the last applied entry. */
  readonly appliedIndex: number;
  /** The active manifest; undefined before the first. */
  readonly manifest: ValidatedManifest | undefined;
  /** Number of the active manifest; 0 before the first. */
  readonly generation: Generation;
  /** Hash of the latest transition; `NO_TRANSITION` before the first. */
  readonly head: Sha256Hex;
  /** The transitions that scoped approvals build on. */
  readonly scopes: Scopes;
  /** Whether another manifest needs the state version that prunes the history. */
  readonly needsPruning: boolean;
  /** The retained history, ascending. Find a generation with `transitionAt`. */
  readonly transitions: readonly SignedTransition[];
  /** Hash of the recovery that began this epoch; `NO_TRANSITION` in the first. */
  readonly recoveryHead: Sha256Hex;
  /** Every full recovery, oldest first (I7). */
  readonly recoveries: readonly SignedRecovery[];
  /** DER SubjectPublicKeyInfo; set with the first manifest, and with each later seed. */
  readonly historyPublicKey: Uint8Array | undefined;
  /** All history keys and their periods of use; set with the first manifest. */
  readonly historyKeys: HistoryKeys | undefined;
  /** DER; set with the first manifest. */
  readonly rootCertificate: Uint8Array | undefined;
  /** DER; the active mesh CA. */
  readonly meshCaCertificate: Uint8Array | undefined;
  /** The history and current phase of each rotation. */
  readonly rotations: RotationsView;
  /** The CRL number. Increases whenever the set of revocations changes. */
  readonly revocationNumber: number;
  /** The current recovery shares, encrypted to their owners. */
  readonly shares: GivenShares;
  /** The audit log, an append-only Merkle log. */
  readonly log: AuditLogView;
  /** The active state version and the versions that the members reported. */
  readonly versions: VersionsView;
  /** Sorted by node ID. */
  readonly members: readonly MemberRecord[];
  /** The node IDs of voters and learners, each list sorted. */
  readonly configuration: Configuration;
  /** Changes that are waiting for more approvals, in log order. */
  readonly proposals: readonly Proposal[];
  /** Approvals that were withdrawn under the active manifest. */
  readonly withdrawals: readonly Withdrawal[];
  /** The records of encrypted volumes. They contain keys. */
  readonly volumes: VolumesView;
  /** The imported secrets, with their values. */
  readonly secrets: CurrentSecrets;
  /** The content of the applications' revisions. It contains held values. */
  readonly revisions: RevisionsView;
  /** State that belongs to individual commands. */
  readonly sections: Pick<Sections, 'get' | 'table'>;
  /** Number of stored certificate records. */
  readonly issuedCount: number;
  /** The mesh CAs, and what revocation needs beside the records. */
  readonly certificates: CertificatesView;
  readonly certificateLimits: CertificateLimits;
  /** Returns a manifest's bytes, or undefined if it was never set or has been pruned. */
  manifestBytes(generation: Generation): Uint8Array | undefined;
  /** Returns the certificate records in log order. */
  issued(): Iterable<IssuedIdentity>;
  /** Returns the revocation of a certificate, or undefined if it is not revoked. */
  revocationOf(record: IssuedIdentity): Revocation | undefined;
  /** Cached queries over the certificate records. */
  readonly unrenewed: UnrenewedView;
  /** @param serial 32 lower-case hex digits */
  issuedBySerial(serial: string): IssuedIdentity | undefined;
  /** Returns the stored result for a request key. */
  resultOf(key: RequestKey): CommandResult | undefined;
  /** Returns the fields of a high-water mark for this state, without the time. */
  floor(): Floor;
  /** Returns the reason why a membership change may not be proposed, or undefined if it may. */
  checkMembership(change: MembershipChange): ConfigurationViolation | undefined;
}

/** Returns the oldest state that a client may accept after it has seen this one. */
export function floorOf(
  state: Pick<StateView, 'clusterId' | 'epoch' | 'appliedIndex' | 'generation' | 'head'>,
): Floor {
  const { clusterId, epoch, appliedIndex, generation, head } = state;
  return { clusterId, epoch, commitIndex: appliedIndex, generation, transitionHash: head };
}
