/**
 * The replicated state machine. It is a deterministic function of the log: no clock, no random
 * numbers, no I/O. Only the driver that applies the log may change it.
 *
 * Input is assumed to be committed, but not to be valid: a malformed or forbidden command produces
 * a result, so no proposer can crash a replica (I10). Callers must check that a view is current
 * (I5). The state contains volume keys and imported secrets, so it leaves memory only when sealed.
 */
import {
  assert,
  concatBytes,
  finishSlices,
  type ClusterId,
  type Crypto,
  type Epoch,
  type Generation,
  type Sha256Hex,
  type SlotName,
  type Slices,
} from '@witan/core';
import {
  type HistoryKeys,
  verifyRecoveries,
  type Floor,
  type LogLeaf,
  type SignedRecovery,
  type SignedTransition,
  type ValidatedManifest,
} from '@witan/manifest';
import { AUDIT_ARCHIVE } from './state/tables/audit-archive.ts';
import { AuditLog, type AuditLogView } from './state/tables/audit-log.ts';
import type { MutableState } from './state/command-type.ts';
import { STATE_VERSION } from './state/commands/commands.ts';
import { decideCommand, readAhead, type Decision, type ReadCommand } from './decide.ts';
import {
  UnrenewedCertificates,
  type UnrenewedView,
} from './state/tables/unrenewed-certificates.ts';
import { IssuedTable } from './state/tables/issued-table.ts';
import { Ledger } from './state/tables/ledger.ts';
import { Lifecycle } from './state/lifecycle.ts';
import { leavesOfMembership, leavesOfRecovery, placed } from './state/log-leaves.ts';
import type {
  Configuration,
  ConfigurationViolation,
  MemberInfo,
  MemberRecord,
  MembershipChange,
} from './state/tables/members.ts';
import { Membership } from './state/membership.ts';
import {
  historyKeysFor,
  membershipOf,
  readSnapshot,
  SECRETS,
  VOLUMES,
  writeSnapshot,
  type Parts,
} from './state/parts.ts';
import { ProposalTable, type Proposal, type Withdrawal } from './state/tables/proposals.ts';
import type { GivenShares } from './state/tables/recovery-shares.ts';
import type { InitialState, SnapshotOptions, StateMachineOptions } from './state/options.ts';
import { RequestTable } from './state/tables/request-table.ts';
import { isRemembered, type CommandResult, type IssuedIdentity } from './state/results.ts';
import type { Revocation } from './state/tables/revocations.ts';
import { CurrentSecrets } from './state/revisions/secrets.ts';
import { REVISIONS } from './state/tables/revision-table.ts';
import type { RotationsView } from './state/tables/rotations.ts';
import { Sections } from './encoding/sections.ts';
import { refuseUnapproved, type SetManifestCommand } from './state/commands/set-manifest.ts';
import type { SlotChange } from './state/commands/change-slots.ts';
import { Versions, type VersionsView } from './state/commands/versions.ts';
import { floorOf, type ApplyResult, type MembershipResult, type StateView } from './state/view.ts';
import type { RequestKey } from './encoding/request-key.ts';
import { CERTIFICATES } from './state/certificates/table.ts';
import { CRL_ENTRIES_PLANNED, ISSUED_MAX, ISSUED_WITNESSES } from './limits.ts';
import { scopesOf } from './state/tables/scopes.ts';

/** The state and the methods that change it. Other code gets a read-only `StateView`. */
export class StateMachine implements StateView {
  readonly clusterId: ClusterId;
  readonly epoch: Epoch;
  readonly revisions: StateView['revisions'];
  readonly secrets: CurrentSecrets;
  readonly certificates: StateView['certificates'];
  readonly certificateLimits: StateView['certificateLimits'];
  readonly #unrenewed: UnrenewedCertificates = new UnrenewedCertificates(this);
  readonly #parts: Parts & MutableState;
  readonly #options: StateMachineOptions;
  readonly #read = new WeakMap<Uint8Array, ReadCommand | undefined>();
  #appliedIndex: number;

  private constructor(parts: Parts, options: StateMachineOptions) {
    this.clusterId = parts.clusterId;
    this.epoch = parts.epoch;
    this.#appliedIndex = parts.appliedIndex;
    this.#options = options;
    const { stateVersion = STATE_VERSION } = options;
    const volumes = parts.sections.table(VOLUMES);
    const secrets = parts.sections.table(SECRETS);
    parts.log.archive = parts.sections.table(AUDIT_ARCHIVE);
    this.certificates = parts.sections.table(CERTIFICATES);
    this.certificateLimits = {
      records: ISSUED_MAX,
      revoked: CRL_ENTRIES_PLANNED,
      witnesses: ISSUED_WITNESSES,
      ...options.certificateLimits,
    };
    this.revisions = parts.sections.table(REVISIONS);
    this.secrets = new CurrentSecrets(secrets, this.revisions);
    this.#parts = { ...parts, volumes, secrets, unrenewed: this.#unrenewed, stateVersion };
  }

  /** Creates the state of a new cluster, without a manifest. Bootstrap distributes its snapshot. */
  static genesis(genesis: InitialState, options: SnapshotOptions): StateMachine {
    const membership = new Membership(genesis.slots);
    const voters = genesis.members.map((member) => member.nodeId);
    const change = { voters, votersOutgoing: [], learners: [], added: genesis.members };
    assert(membership.check(change) === undefined, 'a bootstrap obeys I2');
    membership.apply(change);
    const parts = {
      clusterId: genesis.clusterId,
      epoch: genesis.epoch,
      appliedIndex: genesis.appliedIndex ?? 0,
      membership,
      ledger: new Ledger(options.history),
      issued: new IssuedTable(options.certificateLimits?.records),
      requests: new RequestTable(),
      lifecycle: new Lifecycle(),
      log: new AuditLog(options.crypto),
      proposals: new ProposalTable(),
      versions: new Versions(),
      sections: new Sections(),
    };
    return new StateMachine(parts, options);
  }

  /**
   * Returns the first state of a recovered cluster's new epoch: a copy of this state with new
   * members and with the recovery in its history (I7). It advances the log index by one, so that no
   * index refers to two states.
   *
   * @param members the first voters of the new epoch, each in a slot of this cluster
   * @throws ManifestError if the recovery record does not follow this history
   * @throws StateMachineError RECOVERY_MISFIT if the recovery continues from a different state
   */
  reopened(
    signed: SignedRecovery,
    members: readonly MemberInfo[],
    options: SnapshotOptions,
  ): StateMachine {
    const { epoch, from, acceptedMissing } = signed.recovery;
    const { crypto } = options;
    const keys = historyKeysFor(signed.recovery, this);
    verifyRecoveries([...this.recoveries, signed], this.clusterId, keys, crypto);
    const copy = finishSlices(readSnapshot(this.encodeSnapshot(), options));
    const membership = membershipOf(this.#parts.membership, members);
    copy.ledger.recovered(signed, crypto);
    copy.lifecycle.recovered();
    if (acceptedMissing.length > 0) copy.sections.table(CERTIFICATES).markLoss();
    if (acceptedMissing.length > 0)
      copy.sections.table(VOLUMES).markUnknown(this.manifest?.workloads.values() ?? []);
    const appliedIndex = from.index + 1;
    const proposals = copy.proposals.recovered();
    // The state version stays active, but the new members' versions must be recorded again.
    const versions = new Versions(copy.versions.inUse);
    const parts = { ...copy, epoch, appliedIndex, membership, proposals, versions };
    const opened = new StateMachine(parts, options);
    opened.#record(leavesOfRecovery(opened, appliedIndex, signed, crypto));
    return opened;
  }

  get slots(): readonly SlotName[] {
    return this.#parts.membership.slots;
  }

  get slotChanges(): readonly SlotChange[] {
    return this.#parts.membership.slotChanges;
  }

  get appliedIndex(): number {
    return this.#appliedIndex;
  }

  get manifest(): ValidatedManifest | undefined {
    return this.#parts.ledger.manifest;
  }

  get generation(): Generation {
    return this.#parts.ledger.generation;
  }

  get head(): Sha256Hex {
    return this.#parts.ledger.head;
  }

  get scopes(): StateView['scopes'] {
    return scopesOf(this);
  }

  get needsPruning(): boolean {
    return this.#parts.ledger.needsPruning;
  }

  get transitions(): readonly SignedTransition[] {
    return this.#parts.ledger.transitions;
  }

  get recoveries(): readonly SignedRecovery[] {
    return this.#parts.ledger.recoveries;
  }

  get recoveryHead(): Sha256Hex {
    return this.#parts.ledger.recoveryHead;
  }

  get historyPublicKey(): Uint8Array | undefined {
    return this.historyKeys?.newest;
  }

  get historyKeys(): HistoryKeys | undefined {
    return this.rotations.seeds.keysFrom(this.#parts.ledger.bootstrap?.historyPublicKey);
  }

  get rootCertificate(): Uint8Array | undefined {
    return this.rotations.root.certificate ?? this.#parts.ledger.bootstrap?.rootCertificate;
  }

  get meshCaCertificate(): Uint8Array | undefined {
    return this.rotations.meshCa.certificate ?? this.#parts.ledger.meshCaCertificate;
  }

  get rotations(): RotationsView {
    return this.#parts.lifecycle.rotations;
  }

  get revocationNumber(): number {
    return this.#parts.lifecycle.revocations.number + this.#parts.volumes.revocations;
  }

  revocationOf(record: IssuedIdentity): Revocation | undefined {
    const { serial, workload, index } = record;
    const timeMs =
      this.volumes.certificateOf(serial)?.revokedAtMs ?? this.certificates.lostNames.get(serial);
    if (timeMs !== undefined) return { workload, beforeIndex: index + 1, timeMs };
    return this.#parts.lifecycle.revocations.of(record);
  }

  get unrenewed(): UnrenewedView {
    return this.#unrenewed;
  }

  get shares(): GivenShares {
    return this.#parts.ledger.shares;
  }

  get log(): AuditLogView {
    return this.#parts.log;
  }

  get members(): readonly MemberRecord[] {
    return this.#parts.membership.members;
  }

  get configuration(): Configuration {
    return this.#parts.membership.configuration;
  }

  get proposals(): readonly Proposal[] {
    return this.#parts.proposals.proposals;
  }

  get withdrawals(): readonly Withdrawal[] {
    return this.#parts.proposals.withdrawals;
  }

  get versions(): VersionsView {
    return this.#parts.versions;
  }

  get volumes(): StateView['volumes'] {
    return this.#parts.volumes;
  }

  get sections(): StateView['sections'] {
    return this.#parts.sections;
  }

  get issuedCount(): number {
    return this.#parts.issued.size;
  }

  manifestBytes(number: Generation): Uint8Array | undefined {
    return this.#parts.ledger.manifestBytes(number);
  }

  issued(): Iterable<IssuedIdentity> {
    return this.#parts.issued.values();
  }

  issuedBySerial(serial: string): IssuedIdentity | undefined {
    return this.#parts.issued.get(serial);
  }

  resultOf(key: RequestKey): CommandResult | undefined {
    return this.#parts.requests.get(key)?.result;
  }

  floor(): Floor {
    return floorOf(this);
  }

  checkMembership(change: MembershipChange): ConfigurationViolation | undefined {
    return this.#parts.membership.check(change);
  }

  /** Dry run of `apply`. Leaders use it to keep refused commands out of the log. */
  preview(commandBytes: Uint8Array, crypto: Crypto): CommandResult {
    return this.#decide(this.#appliedIndex + 1, commandBytes, crypto).result;
  }

  /** Why a manifest would be refused once it has all its approvals. @throws ManifestError */
  previewManifest(
    manifest: ValidatedManifest,
    approved: Pick<SetManifestCommand, 'approvals' | 'timeMs'>,
    crypto: Crypto,
  ): CommandResult | undefined {
    const { proposals } = this.#parts;
    return refuseUnapproved(manifest, approved, { view: this, proposals, crypto });
  }

  /** Parses a large command in slices, for its next `preview` or `apply`. It must not change. */
  *readAhead(commandBytes: Uint8Array): Slices {
    this.#read.set(commandBytes, yield* readAhead(commandBytes, this.#options.parseManifest));
  }

  /** @param index log index of the entry; must be greater than all earlier ones */
  apply(index: number, commandBytes: Uint8Array, crypto: Crypto): ApplyResult {
    this.advance(index);
    const decision = this.#decide(index, commandBytes, crypto);
    const { result, request, repeated = false } = decision;
    decision.apply?.(this.#parts);
    if (request !== undefined && !repeated && isRemembered(result)) {
      this.#parts.requests.add({ key: request.key, index, digest: request.digest, result });
    }
    const audit = decision.audit?.();
    if (audit !== undefined) this.#record(placed(this, index, audit.timeMs, audit.events));
    const keys = decision.keys ?? { rekeys: false, isSeedNew: false };
    return { index, requestKey: request?.key, result, repeated, ...keys };
  }

  /**
   * Applies a Raft membership change. A change that violates I2 is fatal, so leaders call
   * `checkMembership` first.
   */
  applyMembership(index: number, change: MembershipChange): MembershipResult {
    this.advance(index);
    const result = this.#parts.membership.apply(change);
    this.#parts.versions.keep(this.members.map(({ incarnation }) => incarnation));
    this.#record(leavesOfMembership(this, index, result));
    return result;
  }

  #record(leaves: readonly LogLeaf[]): void {
    for (const leaf of leaves) this.#parts.log.append(leaf, this.versions.inUse);
  }

  /** Skips an empty log entry. */
  advance(index: number): void {
    assert(Number.isSafeInteger(index) && index > this.#appliedIndex, 'log indexes ascend');
    this.#appliedIndex = index;
  }

  /** Returns the canonical encoding of the state. Equal states produce equal bytes. */
  encodeSnapshot(): Uint8Array {
    return concatBytes(...finishSlices(this.snapshotSlices()));
  }

  /** Like `encodeSnapshot`, in slices. Commands applied after this call are not included. */
  snapshotSlices(): Slices<readonly Uint8Array[]> {
    return writeSnapshot({ ...this.#parts, appliedIndex: this.#appliedIndex });
  }

  /**
   * Reads a snapshot and verifies it, including the history.
   *
   * @throws StateMachineError SNAPSHOT_TOO_LARGE, SNAPSHOT_VERSION_UNKNOWN, SNAPSHOT_MALFORMED
   */
  static decodeSnapshot(bytes: Uint8Array, options: SnapshotOptions): StateMachine {
    return finishSlices(StateMachine.readSnapshot(bytes, options));
  }

  /** Like `decodeSnapshot`, in slices. */
  static *readSnapshot(bytes: Uint8Array, options: SnapshotOptions): Slices<StateMachine> {
    return new StateMachine(yield* readSnapshot(bytes, options), options);
  }

  #decide(index: number, bytes: Uint8Array, crypto: Crypto): Decision {
    const { parseManifest: parse } = this.#options;
    const { proposals, issued, requests } = this.#parts;
    const read = this.#read.get(bytes);
    this.#read.delete(bytes);
    const context = { view: this, proposals, issued, index, parse, crypto };
    return decideCommand(bytes, read, requests, context);
  }
}
