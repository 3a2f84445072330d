/** The SDK's client for one deployment, through any of its replicas: owners' and pods' calls. */
import type { ClusterId, Sha256Hex } from '@witan/core';
import type {
  RecoveryHeader,
  ValidatedManifest,
  LogLeaf,
  Receipt,
  Transition,
  Attachments,
  UnusedItem,
  ValueRef,
  RemovalKind,
} from '@witan/manifest';
import { NO_TRANSITION } from '@witan/manifest';
import type { Anchors } from './connection/anchors.ts';
import {
  fetchLeaves,
  fetchReceipt,
  type FetchedLeaves,
  type LeafRange,
  type ReceiptOf,
} from './owner/audit-log.ts';
import {
  fetchPending,
  sendApproval,
  sendWithdrawal,
  type ApproveRequest,
  type ApproveResult,
  type PendingChanges,
  type WithdrawRequest,
} from './owner/approvals.ts';
import {
  fetchBackup,
  sendBackup,
  sendReceipt,
  type RestoreProof,
  type SavedBackup,
} from './owner/backup.ts';
import { fetchCalls, type ListCallsRequest, type ObservedCalls } from './owner/calls.ts';
import {
  askCanStop,
  askStepDown,
  fetchCertificates,
  fetchMembers,
  sendSlots,
  type ChangeSlotsRequest,
  type MembersAnswer,
  type RecordedSlotChange,
  type StepDownAnswer,
  type StopAnswer,
  type WorkloadCertificates,
} from './owner/cluster.ts';
import { Connector, type Attempt } from './connection/connector.ts';
import { fetchApprovedSuccessor } from './owner/successor.ts';
import { fetchTokenKeys, type TokenKeys } from './owner/token-keys.ts';
import type { AppraisalSettings } from './trust/coordinator-verifier.ts';
import type { Deployment } from './responses/deployment.ts';
import { ClientError } from './errors.ts';
import { waitUntilKept, type KeptState } from './owner/floor-wait.ts';
import { fetchFirstTransition } from './responses/first-manifest.ts';
import { fetchHistory, askAsOwner, type FetchedHistory } from './connection/history.ts';
import { fetchIdentities, IDENTITIES_MAX, type RecordedIdentity } from './owner/identities.ts';
import { fetchManifestRange, type GenerationRange } from './responses/manifests.ts';
import type { ClientOptions } from './options.ts';
import { PodCalls, type PodClient } from './pod/pod-client.ts';
import {
  fetchRecoveredManifest,
  fetchRecoveryHeader,
  sendShare,
  type ShareSubmission,
  type SubmittedShare,
} from './owner/recovery.ts';
import { fetchDocuments, fetchValues, sendCandidates } from './owner/revisions.ts';
import type { Candidate, ReadResult, SignedRequest } from './owner/revisions.ts';
import type { CheckedState } from './responses/response-guard.ts';
import { CallRunner, PIN, type Keep, type Operation } from './runner/call-runner.ts';
import {
  checkRecipient,
  fetchPublicCertificate,
  fetchSecrets,
  fetchUnused,
  sendSecretChange,
  type ChangeSecretsRequest,
  type PublicCertificate,
  type SecretList,
} from './owner/secrets.ts';
import {
  askAboutManifest,
  sendManifest,
  seenAfter,
  type CheckManifestRequest,
  type SetManifestRequest,
  type SetManifestResult,
} from './owner/set-manifest.ts';
import type { ExpectedPart } from './verify/facts.ts';
import {
  fetchRootCertificates,
  fetchRotations,
  sendRotation,
  type RecordedRotation,
  type RootCertificates,
  type RotateRequest,
  type RotationsAnswer,
} from './owner/rotations.ts';
import { fetchStatus, type ReplicaStatus } from './owner/status.ts';
import { partToKeep } from './verify/kept-part.ts';
import type { VerifyReport } from './verify/report.ts';
import { verifyReplicas, type RunAt } from './verify/verify.ts';
import {
  fetchVolumes,
  sendVolumeChange,
  type ChangeVolumeRequest,
  type VolumeList,
} from './owner/volume-admin.ts';
import {
  fetchAddedBuilds,
  fetchRemovals,
  type AddedBuild,
  type Removals,
} from './owner/removals.ts';

/** One endpoint's answer, or why there is none. */
export type EndpointStatus =
  | { readonly kind: 'ok'; readonly status: ReplicaStatus }
  | { readonly kind: 'failed'; readonly endpoint: string; readonly error: ClientError };

/** See `createClient`. All methods throw ClientError. */
export interface Client extends PodClient {
  /** The kind of owner changes that this client has sent; `first` means only the first manifest. */
  readonly changed: 'nothing' | 'first' | 'later';
  /** Waits until the floor keeper holds the current state: until then a host can roll it back. */
  waitUntilKept(timeoutMs: number): Promise<KeptState>;
  getDeployment(): Promise<Deployment>;
  /**
   * The retained history; with `recent`, only its milestones and the newest 4,096 transitions.
   *
   * @throws ClientError CLIENT_NO_MANIFEST before the first manifest
   */
  getHistory(options?: { readonly recent?: boolean }): Promise<FetchedHistory>;
  /** Which of these items earlier updates have removed. */
  getRemovals(kind: RemovalKind, ids: readonly string[]): Promise<Removals>;
  /** The latest additions to `coordinators`, oldest first. Empty before state version 5. */
  getAddedBuilds(): Promise<readonly AddedBuild[]>;
  /** The manifests that the cluster retains, newest first, verified against the history. */
  getManifests(range?: GenerationRange): Promise<readonly ValidatedManifest[]>;
  /**
   * The active manifest, if the owners of an earlier one or their successors have approved it.
   * The caller must already trust that manifest, and the transition that set it.
   *
   * @throws ClientError CLIENT_HISTORY_UNAPPROVED
   */
  getApprovedSuccessor(
    transition: Transition,
    manifest: ValidatedManifest,
  ): Promise<ValidatedManifest>;
  /** The transition of generation 1, whose approvals tell whose cluster this is (I12). */
  getFirstTransition(): Promise<Transition>;
  /** Sets a manifest. Retries with the same request key until it gets a response. */
  setManifest(request: SetManifestRequest): Promise<SetManifestResult>;
  /**
   * Fails as `setManifest` would, except for missing approvals and the quorum. Changes nothing.
   *
   * @returns what the cluster could not check, in words
   */
  checkManifest(request: CheckManifestRequest): Promise<readonly string[]>;
  /** Adds one owner's approval to a change. Retries with the same request key. */
  approve(request: ApproveRequest): Promise<ApproveResult>;
  /**
   * Withdraws an owner's approval.
   *
   * @returns false if the withdrawal was already recorded
   */
  withdraw(request: WithdrawRequest): Promise<boolean>;
  /** Lists pending changes, optionally with the manifest of one of them. */
  getPending(withManifestOf?: Sha256Hex): Promise<PendingChanges>;
  /** The calls that proxies have reported. Needs the signature of an owner. */
  listCalls(request: ListCallsRequest): Promise<ObservedCalls>;
  /** The keys that validate JWT-SVIDs of both algorithms. */
  getAllTokenKeys(): Promise<TokenKeys>;
  /** The keys that validate JWT-SVIDs, as DER SubjectPublicKeyInfo, the signing key first. */
  getTokenKeys(): Promise<readonly Uint8Array[]>;
  /** Looks up certificates by serial number (32 hex digits each, any number of them). */
  getIdentities(serials: readonly string[]): Promise<readonly RecordedIdentity[]>;
  /** A leaf of the audit log with its proof, verified. */
  getReceipt(of: ReceiptOf): Promise<{ readonly receipt: Receipt; readonly leaf: LogLeaf }>;
  /** A range of the audit log, by default all retained leaves, verified against a signed head. */
  getLeaves(range?: LeafRange): Promise<FetchedLeaves>;
  /** Summarizes the valid certificates of each workload that has any. */
  getCertificates(): Promise<readonly WorkloadCertificates[]>;
  /** Slots and members, as the leader sees them. */
  getMembers(options?: { readonly withEvidence?: boolean }): Promise<MembersAnswer>;
  /**
   * Asks the leader whether a slot's process may stop now. A yes is a temporary reservation that
   * blocks other slots. `release` returns it if the process keeps running.
   */
  canStop(slot: string, release?: boolean): Promise<StopAnswer>;
  /** Ends the leadership of a term, if it has not ended yet. */
  stepDown(term: number): Promise<StepDownAnswer>;
  /** Changes the slots. Retries with the same request key until it gets a response. */
  changeSlots(request: ChangeSlotsRequest): Promise<RecordedSlotChange>;
  /** Submits an owner's share for a full recovery to any replica that accepts it. */
  submitShare(submission: ShareSubmission): Promise<SubmittedShare>;
  /** The newest recovery header on the disks of a sealed cluster. It is not verified. */
  getRecoveryHeader(cluster: ClusterId): Promise<RecoveryHeader | undefined>;
  /**
   * The manifest that a transition has activated in a sealed cluster. It comes from an
   * attested replica, and is not signed.
   *
   * @returns `sealed` until a replica has decrypted that state and answers; undefined if only
   *   replicas before version 0.5.0 report a recovery
   */
  getRecoveredManifest?(transition: Sha256Hex): Promise<Uint8Array | 'sealed' | undefined>;
  /** Downloads an encrypted backup of the current state, and verifies its signature. */
  saveBackup(): Promise<SavedBackup>;
  /** Reports that a backup is stored, which ends the warnings that the cluster has none. */
  confirmBackup(saved: Pick<SavedBackup, 'receipt'>): Promise<void>;
  /** Uploads a backup to every endpoint. Each must be a replica without state. */
  restoreBackup(file: Uint8Array, proof?: RestoreProof): Promise<void>;
  /** The rotation history and the status of each rotation. */
  getRotations(options?: { readonly withStranded?: boolean }): Promise<RotationsAnswer>;
  /** The current root CAs. The active one must be the root of the last verified response. */
  getRootCertificates(): Promise<RootCertificates>;
  /** Submits a rotation step. Retries with the same request key until it gets a response. */
  rotate(request: RotateRequest): Promise<RecordedRotation>;
  /** Lists the encrypted volumes that have been used, optionally of one workload. */
  listVolumes(workload?: string): Promise<VolumeList>;
  /** Accepts a disk, or resets or erases a volume. Retries with the same request key. */
  changeVolume(request: ChangeVolumeRequest): Promise<void>;
  /** Lists the names and versions of imported secrets. */
  listSecrets(): Promise<SecretList>;
  /** The values, volumes and transit keys that no workload uses. A `purge` deletes them. */
  listUnused(): Promise<readonly UnusedItem[]>;
  /** The public parts of the imported secrets `NAME/tls.key` and `NAME/tls.crt`. */
  getPublicCertificate(name: string): Promise<PublicCertificate>;
  /** Sets or deletes imported secrets. Values are sent only to the cluster that is pinned. */
  changeSecrets(request: ChangeSecretsRequest): Promise<void>;
  /** Documents of revisions, also proposed ones, for any one owner. Missing ones are left out. */
  getDocuments(
    owner: SignedRequest,
    digests: readonly Sha256Hex[],
  ): Promise<ReadonlyMap<Sha256Hex, Uint8Array>>;
  /** Reads up to 256 values, with the update threshold or an approved `ReadAction`. Audited. */
  readValues(owners: SignedRequest, refs: readonly ValueRef[]): Promise<ReadResult>;
  /** Compares up to 256 values. Audited, and limited for fewer owners than the threshold. */
  compareValues(
    owners: SignedRequest,
    candidates: readonly Candidate[],
  ): Promise<readonly boolean[]>;
  /** Asks every endpoint for its own status, in parallel. */
  getStatus(): Promise<readonly EndpointStatus[]>;
  /** Attests every endpoint and checks the whole deployment. Stores the result if it passes. */
  verify(expectedManifest?: ValidatedManifest | ExpectedPart): Promise<VerifyReport>;
}

/**
 * Creates a client. Nothing is sent before the first call.
 *
 * @throws ClientError CLIENT_ENDPOINTS_INVALID
 */
export function createClient(options: ClientOptions): Client {
  return new CoordinatorClient(new CallRunner(options));
}

class CoordinatorClient extends PodCalls implements Client {
  readonly #calls: CallRunner;
  readonly #anchors: Anchors;
  readonly #settings: AppraisalSettings;
  #changed: Client['changed'] = 'nothing';

  constructor(calls: CallRunner) {
    super(calls);
    this.#calls = calls;
    this.#anchors = calls.anchors;
    this.#settings = calls.settings;
  }

  get changed(): Client['changed'] {
    return this.#changed;
  }

  waitUntilKept(timeoutMs: number): Promise<KeptState> {
    const ask = (): Promise<ReplicaStatus> =>
      this.#calls.run((attempt) => fetchStatus(attempt, this.#anchors, true));
    return waitUntilKept(ask, timeoutMs, this.#calls.options.signal);
  }

  getDeployment(): Promise<Deployment> {
    return this.#calls.getDeployment();
  }

  async getHistory(options?: { readonly recent?: boolean }): Promise<FetchedHistory> {
    const request = { ask: askAsOwner, follows: false, isWhole: options?.recent !== true };
    const fetched = await this.#calls.run(
      (attempt) => fetchHistory(attempt, this.#anchors, this.#settings, request),
      PIN,
    );
    await this.#requireRecord();
    return fetched;
  }

  getManifests(range: GenerationRange = {}): Promise<readonly ValidatedManifest[]> {
    return this.#calls.run((attempt) => fetchManifestRange(attempt, range, this.#settings));
  }

  getAddedBuilds(): Promise<readonly AddedBuild[]> {
    return this.#calls.run(fetchAddedBuilds);
  }

  getRemovals(kind: RemovalKind, ids: readonly string[]): Promise<Removals> {
    return this.#calls.run((attempt) => fetchRemovals(attempt, kind, ids, this.#settings.crypto));
  }

  getApprovedSuccessor(
    transition: Transition,
    manifest: ValidatedManifest,
  ): Promise<ValidatedManifest> {
    const { crypto } = this.#settings;
    return this.#calls.run((one) => fetchApprovedSuccessor(one, transition, manifest, crypto));
  }

  getFirstTransition(): Promise<Transition> {
    return this.#calls.run((attempt) => fetchFirstTransition(attempt, this.#anchors, 'owner'));
  }

  setManifest(request: SetManifestRequest): Promise<SetManifestResult> {
    const requestKey = this.#calls.requestKey();
    return this.#change(
      async (attempt) => {
        await this.#checkAttached(attempt, request, request.attachments);
        return await sendManifest(attempt, request, requestKey, this.#anchors, this.#settings);
      },
      { pins: true, manifestOf: (result) => seenAfter(request, result) },
    );
  }

  checkManifest(request: CheckManifestRequest): Promise<readonly string[]> {
    return this.#calls.run((attempt) => askAboutManifest(attempt, request, this.#settings));
  }

  approve(request: ApproveRequest): Promise<ApproveResult> {
    const requestKey = this.#calls.requestKey();
    return this.#change(async (attempt) => {
      if (request.action.kind === 'secrets') {
        const hasValues = request.action.change.action === 'set';
        await checkRecipient(attempt, { ...request, hasValues }, this.#anchors, this.#settings);
      }
      if (request.action.kind === 'manifest')
        await this.#checkAttached(attempt, request, request.action.attachments);
      return await sendApproval(attempt, request, requestKey, this.#anchors, this.#settings);
    });
  }

  withdraw(request: WithdrawRequest): Promise<boolean> {
    return this.#change((attempt) => sendWithdrawal(attempt, request, this.#anchors));
  }

  getPending(withManifestOf?: Sha256Hex): Promise<PendingChanges> {
    return this.#calls.run((attempt) => fetchPending(attempt, this.#settings, withManifestOf));
  }

  listCalls(request: ListCallsRequest): Promise<ObservedCalls> {
    return this.#calls.runPinned((attempt) => fetchCalls(attempt, request));
  }

  async getTokenKeys(): Promise<readonly Uint8Array[]> {
    return (await this.#calls.runPinned((attempt) => fetchTokenKeys(attempt))).p256;
  }

  getAllTokenKeys(): Promise<TokenKeys> {
    return this.#calls.runPinned((attempt) => fetchTokenKeys(attempt, true));
  }

  async getIdentities(serials: readonly string[]): Promise<readonly RecordedIdentity[]> {
    const all: RecordedIdentity[] = [];
    for (let first = 0; first < serials.length; first += IDENTITIES_MAX) {
      const some = serials.slice(first, first + IDENTITIES_MAX);
      all.push(...(await this.#calls.runPinned((attempt) => fetchIdentities(attempt, some))));
    }
    return all;
  }

  getReceipt(of: ReceiptOf): Promise<{ receipt: Receipt; leaf: LogLeaf }> {
    const { crypto } = this.#settings;
    return this.#calls.run((attempt) => fetchReceipt(attempt, of, crypto), PIN);
  }

  getLeaves(range: LeafRange = {}): Promise<FetchedLeaves> {
    const { crypto } = this.#settings;
    return this.#calls.run((attempt) => fetchLeaves(attempt, range, this.#anchors, crypto), PIN);
  }

  getCertificates(): Promise<readonly WorkloadCertificates[]> {
    return this.#calls.run(fetchCertificates);
  }

  getMembers(options?: { readonly withEvidence?: boolean }): Promise<MembersAnswer> {
    return this.#calls.run((attempt) => fetchMembers(attempt, options?.withEvidence === true));
  }

  canStop(slot: string, release: boolean = false): Promise<StopAnswer> {
    return this.#calls.run((attempt) => askCanStop(attempt, { slot, release }));
  }

  stepDown(term: number): Promise<StepDownAnswer> {
    return this.#calls.run((attempt) => askStepDown(attempt, term));
  }

  changeSlots(request: ChangeSlotsRequest): Promise<RecordedSlotChange> {
    const requestKey = this.#calls.requestKey();
    return this.#change((attempt) => sendSlots(attempt, request, requestKey, this.#anchors));
  }

  async submitShare(submission: ShareSubmission): Promise<SubmittedShare> {
    const send = (attempt: Attempt) => sendShare(attempt, submission, this.#anchors);
    const taken = await this.#calls.run(send);
    // Replicas pass shares on to their twins only, so other builds need them from the owner.
    const others = this.#calls.connector.endpoints.filter(
      (endpoint) => endpoint !== taken.endpoint,
    );
    if (submission.toAllEndpoints === true) await this.#atEach(others, send);
    return taken;
  }

  getRecoveryHeader(cluster: ClusterId): Promise<RecoveryHeader | undefined> {
    return this.#calls.run((attempt) => fetchRecoveryHeader(attempt, this.#anchors, cluster));
  }

  async getRecoveredManifest(transition: Sha256Hex): Promise<Uint8Array | 'sealed' | undefined> {
    const answers = await this.#atEach(this.#calls.connector.endpoints, (attempt) =>
      fetchRecoveredManifest(attempt, this.#anchors, transition),
    );
    const found = answers.find((one) => one instanceof Uint8Array);
    const isTooOld = answers.includes('too-old') && !answers.includes('sealed');
    return found ?? (isTooOld ? undefined : 'sealed');
  }

  async saveBackup(): Promise<SavedBackup> {
    const { crypto } = this.#settings;
    // Stores the floor, which the backup must not be below. An outdated backup job keeps working.
    await this.#calls.getDeployment('cluster');
    return await this.#calls.runPinned((attempt) => fetchBackup(attempt, this.#anchors, crypto));
  }

  async confirmBackup({ receipt }: Pick<SavedBackup, 'receipt'>): Promise<void> {
    if (receipt !== undefined) await this.#calls.run((attempt) => sendReceipt(attempt, receipt));
  }

  async restoreBackup(file: Uint8Array, proof?: RestoreProof): Promise<void> {
    const send = (attempt: Attempt) => sendBackup(attempt, file, proof).then(() => undefined);
    const failed = (await this.#atEach(this.#calls.connector.endpoints, send)).find(Boolean);
    if (failed !== undefined) throw failed.error;
  }

  getRotations(options?: { readonly withStranded?: boolean }): Promise<RotationsAnswer> {
    return this.#calls.run((attempt) => fetchRotations(attempt, options?.withStranded));
  }

  getRootCertificates(): Promise<RootCertificates> {
    return this.#calls.runPinned((attempt) => fetchRootCertificates(attempt, this.#anchors));
  }

  rotate(request: RotateRequest): Promise<RecordedRotation> {
    const requestKey = this.#calls.requestKey();
    return this.#change((attempt) => sendRotation(attempt, request, requestKey, this.#anchors));
  }

  listVolumes(workload: string = ''): Promise<VolumeList> {
    return this.#calls.run((attempt) => fetchVolumes(attempt, workload));
  }

  changeVolume(request: ChangeVolumeRequest): Promise<void> {
    const requestKey = this.#calls.requestKey();
    return this.#change((attempt) => sendVolumeChange(attempt, request, requestKey, this.#anchors));
  }

  listSecrets(): Promise<SecretList> {
    return this.#calls.run(fetchSecrets);
  }

  getPublicCertificate(name: string): Promise<PublicCertificate> {
    return this.#calls.run((attempt) => fetchPublicCertificate(attempt, name));
  }

  listUnused(): Promise<readonly UnusedItem[]> {
    return this.#calls.run(fetchUnused);
  }

  changeSecrets(request: ChangeSecretsRequest): Promise<void> {
    const requestKey = this.#calls.requestKey();
    return this.#change(async (attempt) => {
      const recipient = { ...request, hasValues: request.change.action === 'set' };
      await checkRecipient(attempt, recipient, this.#anchors, this.#settings);
      await sendSecretChange(attempt, request, requestKey, this.#anchors);
    });
  }

  getDocuments(
    owner: SignedRequest,
    digests: readonly Sha256Hex[],
  ): ReturnType<Client['getDocuments']> {
    const { crypto } = this.#settings;
    return this.#calls.runPinned((attempt) => fetchDocuments(attempt, owner, digests, crypto));
  }

  readValues(owners: SignedRequest, refs: readonly ValueRef[]): Promise<ReadResult> {
    return this.#calls.run(async (attempt) => {
      await checkRecipient(attempt, { ...owners, hasValues: true }, this.#anchors, this.#settings);
      return await fetchValues(attempt, owners, refs, this.#settings.crypto);
    });
  }

  compareValues(owners: SignedRequest, all: readonly Candidate[]): Promise<readonly boolean[]> {
    return this.#calls.run(async (attempt) => {
      await checkRecipient(attempt, { ...owners, hasValues: true }, this.#anchors, this.#settings);
      return await sendCandidates(attempt, owners, all, this.#settings.crypto);
    });
  }

  async getStatus(): Promise<readonly EndpointStatus[]> {
    await this.#calls.recallOnce();
    return await this.#atEach(this.#calls.connector.endpoints, async (attempt) => ({
      kind: 'ok' as const,
      status: await fetchStatus(attempt, this.#anchors),
    }));
  }

  async verify(expectedManifest?: ValidatedManifest | ExpectedPart): Promise<VerifyReport> {
    await this.#calls.recallOnce();
    const states: CheckedState[] = [];
    const runAt: RunAt = async (endpoint, operation) => {
      const checked = await this.#calls.connector.runAt(endpoint, (attempt) =>
        this.#calls.guard.run(attempt, operation),
      );
      states.push(...checked.states);
      return checked.value;
    };
    const outcome = await verifyReplicas(
      this.#calls.connector,
      this.#anchors,
      expectedManifest,
      runAt,
    );
    if (outcome.report.ok) {
      const { log, settled } = outcome.facts;
      if (log !== undefined) this.#anchors.acceptLog(log.head);
      this.#anchors.acceptVerified(partToKeep(outcome.facts));
      await this.#calls.keep(states, true, settled.at(-1)?.deployment);
    }
    return outcome.report;
  }

  /** Nothing is pinned before the first manifest, so the replica then checks its owners. */
  async #checkAttached(
    attempt: Attempt,
    { clusterId, previousTransition }: SetManifestRequest | ApproveRequest,
    attachments: Attachments | undefined,
  ): Promise<void> {
    if (!attachments?.values.length || previousTransition === NO_TRANSITION) return;
    await checkRecipient(attempt, { clusterId, hasValues: true }, this.#anchors, this.#settings);
  }

  /** Runs an operation once at each endpoint, in parallel. */
  #atEach<Value>(
    endpoints: readonly string[],
    operation: (attempt: Attempt) => Promise<Value>,
  ): Promise<readonly (Value | (EndpointStatus & { readonly kind: 'failed' }))[]> {
    const outcomes = endpoints.map(async (endpoint) => {
      const connector = new Connector(
        { ...this.#calls.options, endpoints: [endpoint] },
        () => this.#anchors.known.clusterId,
      );
      try {
        const { value, states } = await connector.runAt(endpoint, (attempt) =>
          this.#calls.guard.run(attempt, operation),
        );
        // The status must stay available with a read-only store.
        await this.#calls.keep(states, false).catch((error: unknown) => {
          if (!(error instanceof ClientError) || error.code !== 'CLIENT_STORE_FAILED') throw error;
        });
        return value;
      } catch (error) {
        if (!(error instanceof ClientError)) throw error;
        return { kind: 'failed' as const, endpoint, error };
      } finally {
        connector.close();
      }
    });
    return Promise.all(outcomes);
  }

  /** Returns only when the floor, and the stored one, include the change (I15). */
  async #change<Value>(operation: Operation<Value>, keep?: Keep<Value>): Promise<Value> {
    this.#changed = this.#anchors.known.floor === undefined ? 'first' : 'later';
    const value = await this.#calls.run(operation, keep);
    await this.#requireRecord();
    return value;
  }

  /** Pins and stores the cluster, if no response so far had all that it takes. */
  async #requireRecord(): Promise<void> {
    const { floor } = this.known;
    const { store } = this.#calls.options;
    const isKept = floor && (store === undefined || (await store.load(floor.clusterId)));
    if (!isKept) await this.getDeployment();
  }
}
