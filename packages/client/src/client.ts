/**
 * The client for one deployment, through any of its replicas. Every response is verified before it
 * is returned, and each verified response raises the floor (I6).
 */
import type { ClusterId, Sha256Hex } from '@witan/core';
import type { RecoveryHeader, ValidatedManifest } from '@witan/manifest';
import { followAcceptedLoss, mayBeAcceptedLoss } from './accepted-loss.ts';
import { Anchors, type AnswerAnchors } from './anchors.ts';
import {
  fetchLeaves,
  fetchReceipt,
  type FetchedLeaves,
  type LeafRange,
  type ReceiptOf,
} from './audit-log.ts';
import {
  fetchPending,
  sendApproval,
  sendWithdrawal,
  type ApproveRequest,
  type ApproveResult,
  type PendingChanges,
  type WithdrawRequest,
} from './approvals.ts';
import { fetchBackup, sendBackup, type SavedBackup } from './backup.ts';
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
} from './cluster.ts';
import { Connector, type Attempt } from './connector.ts';
import { fetchCredentials, type Credentials, type CredentialsRequest } from './credentials.ts';
import { fetchDeployment, type Deployment, type SettledDeployment } from './deployment.ts';
import { ClientError } from './errors.ts';
import { waitUntilKept, type KeptState } from './floor-wait.ts';
import { checkFirstOwners, fetchFirstTransition } from './first-manifest.ts';
import { askAsOwner, askAsWorkload, fetchHistory, type FetchedHistory } from './history.ts';
import { fetchIdentities, IDENTITIES_MAX, type RecordedIdentity } from './identities.ts';
import type { ClientOptions, Expectations } from './options.ts';
import {
  fetchRecoveryHeader,
  sendShare,
  type ShareSubmission,
  type SubmittedShare,
} from './recovery.ts';
import {
  checkRecipient,
  fetchSecrets,
  sendSecretChange,
  type ChangeSecretsRequest,
  type SecretList,
} from './secrets.ts';
import { sendManifest, type SetManifestRequest, type SetManifestResult } from './set-manifest.ts';
import { whileResponsive } from './stalls.ts';
import {
  fetchRevocations,
  fetchRootCertificates,
  fetchRotations,
  sendRotation,
  type RecordedRotation,
  type RevocationsAnswer,
  type RootCertificates,
  type RotateRequest,
  type RotationsAnswer,
} from './rotations.ts';
import { followSeeds, mayBeLaterKey } from './seed-links.ts';
import { ConnectorPair, type HedgedRequest } from './standby.ts';
import { fetchStatus, type ReplicaStatus } from './status.ts';
import { fetchToken, fetchTokenKeys, type TokenRequest } from './tokens.ts';
import { fetchTrust, type Trust, type TrustRequest } from './trust.ts';
import { partToKeep } from './verify/kept-part.ts';
import type { VerifyReport } from './verify/report.ts';
import { verifyReplicas } from './verify/verify.ts';
import {
  fetchVolumes,
  sendVolumeChange,
  type ChangeVolumeRequest,
  type VolumeList,
} from './volume-admin.ts';
import { volumeCalls, type RunVolumeCall, type VolumeCalls } from './volumes.ts';
import type { HighWaterMark, LogLeaf, Receipt, Transition } from '@witan/manifest';

/** One endpoint's answer, or why there is none. */
export type EndpointStatus =
  | { readonly kind: 'ok'; readonly status: ReplicaStatus }
  | { readonly kind: 'failed'; readonly endpoint: string; readonly error: ClientError };

/** See `createClient`. All methods throw ClientError. */
export interface Client extends VolumeCalls {
  /** The client's current expectations of the deployment. */
  readonly known: Expectations;
  /** The kind of owner changes that this client has sent; `first` means only the first manifest. */
  readonly changed: 'nothing' | 'first' | 'later';
  /** Waits until the floor keeper holds the current state: until then a host can roll it back. */
  waitUntilKept(timeoutMs: number): Promise<KeptState>;
  getDeployment(): Promise<Deployment>;
  /** The whole history. @throws ClientError CLIENT_NO_MANIFEST before the first manifest */
  getHistory(): Promise<FetchedHistory>;
  /** The transition of generation 1, whose approvals tell whose cluster this is (I12). */
  getFirstTransition(): Promise<Transition>;
  /** Sets a manifest. Retries with the same request key until it gets a response. */
  setManifest(request: SetManifestRequest): Promise<SetManifestResult>;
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
  /** For initializers: needs a prover. */
  issueCredentials(request: CredentialsRequest): Promise<Credentials>;
  /** For initializers: a JWT-SVID, which the caller validates with its trust bundle. */
  issueToken(request: TokenRequest): Promise<string>;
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
  getMembers(): Promise<MembersAnswer>;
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
  /** Downloads an encrypted backup of the current state, and verifies its signature. */
  saveBackup(): Promise<SavedBackup>;
  /** Uploads a backup to every endpoint. Each must be a replica without state. */
  restoreBackup(file: Uint8Array): Promise<void>;
  /** For initializers: the current trust bundle, and a version that signals when to renew. */
  getTrust(request?: TrustRequest): Promise<Trust>;
  /** The rotation history and the status of each rotation. */
  getRotations(): Promise<RotationsAnswer>;
  /** The current root CAs. The active one must be the root of the last verified response. */
  getRootCertificates(): Promise<RootCertificates>;
  /** Submits a rotation step. Retries with the same request key until it gets a response. */
  rotate(request: RotateRequest): Promise<RecordedRotation>;
  /** The revoked certificates and the CRLs. */
  getRevocations(): Promise<RevocationsAnswer>;
  /** Lists the encrypted volumes that have been used, optionally of one workload. */
  listVolumes(workload?: string): Promise<VolumeList>;
  /** Accepts a disk, or resets or erases a volume. Retries with the same request key. */
  changeVolume(request: ChangeVolumeRequest): Promise<void>;
  /** Lists the names and versions of imported secrets. No call returns a value to an owner. */
  listSecrets(): Promise<SecretList>;
  /** Sets or deletes imported secrets. Values are sent only to the cluster that is pinned. */
  changeSecrets(request: ChangeSecretsRequest): Promise<void>;
  /** Asks every endpoint for its own status, in parallel. */
  getStatus(): Promise<readonly EndpointStatus[]>;
  /** Attests every endpoint and checks the whole deployment. Stores the result if it passes. */
  verify(expectedManifest?: ValidatedManifest): Promise<VerifyReport>;
  /** Closes the connection that is reused between calls. */
  close(): void;
}

const REQUEST_KEY_BYTES = 16;

/**
 * Creates a client. Nothing is sent before the first call.
 *
 * @throws ClientError CLIENT_ENDPOINTS_INVALID
 */
export function createClient(options: ClientOptions): Client {
  return new CoordinatorClient(options);
}

class CoordinatorClient implements Client {
  readonly #options: ClientOptions;
  readonly #anchors: Anchors;
  #connector: Connector;
  #pair: ConnectorPair | undefined;
  #recalled: Promise<void> | undefined;
  #changed: Client['changed'] = 'nothing';
  #isOwnersCluster = false;

  readonly #runVolumeCall: RunVolumeCall = async (call) => {
    const { settings } = this.#connector;
    const { result, answer, manifest } = await this.#runAsWorkload((attempt) =>
      call({ ...attempt, anchors: this.#anchors, settings }),
    );
    await this.#keep(answer, answer.mark.mark, manifest.bytes);
    this.#learnBuilds(answer.mark.mark, manifest);
    return result;
  };
  readonly #volumes: VolumeCalls = volumeCalls(this.#runVolumeCall);
  readonly openVolume: VolumeCalls['openVolume'] = this.#volumes.openVolume;
  readonly markVolumeReady: VolumeCalls['markVolumeReady'] = this.#volumes.markVolumeReady;
  readonly advanceVolume: VolumeCalls['advanceVolume'] = this.#volumes.advanceVolume;
  readonly confirmVolume: VolumeCalls['confirmVolume'] = this.#volumes.confirmVolume;

  constructor(options: ClientOptions) {
    this.#options = options;
    this.#connector = new Connector(options, () => this.#anchors.known.clusterId);
    this.#anchors = new Anchors(options.expected ?? {}, this.#connector.settings.crypto);
  }

  get known(): Expectations {
    return this.#anchors.known;
  }

  get changed(): Client['changed'] {
    return this.#changed;
  }

  waitUntilKept(timeoutMs: number): Promise<KeptState> {
    const ask = (): Promise<ReplicaStatus> =>
      this.#run((attempt) => fetchStatus(attempt, this.#anchors, true));
    return waitUntilKept(ask, timeoutMs, this.#options.signal);
  }

  async getDeployment(): Promise<Deployment> {
    const deployment = await this.#run((attempt) =>
      fetchDeployment(attempt, this.#anchors, this.#connector.settings),
    );
    if (deployment.kind === 'settled') await this.#keepDeployment(deployment);
    return deployment;
  }

  async getHistory(): Promise<FetchedHistory> {
    const fetched = await this.#run((attempt) =>
      fetchHistory(attempt, this.#anchors, this.#connector.settings),
    );
    this.#anchors.accept(fetched.answer, fetched.mark);
    // Store the floor, so that later runs reject a state older than this history (I6).
    if (this.#options.store !== undefined) await this.getDeployment();
    return fetched;
  }

  getFirstTransition(): Promise<Transition> {
    return this.#run((attempt) => fetchFirstTransition(attempt, this.#anchors, 'owner'));
  }

  async setManifest(request: SetManifestRequest): Promise<SetManifestResult> {
    const requestKey = this.#requestKey();
    const { result, answer } = await this.#change((attempt) =>
      sendManifest(attempt, request, requestKey, this.#anchors, this.#connector.settings),
    );
    await this.#keep(answer, result.mark, request.manifest.bytes);
    return result;
  }

  approve(request: ApproveRequest): Promise<ApproveResult> {
    const requestKey = this.#requestKey();
    const { settings } = this.#connector;
    return this.#change(async (attempt) => {
      if (request.action.kind === 'secrets') {
        const hasValues = request.action.change.action === 'set';
        await checkRecipient(attempt, { ...request, hasValues }, this.#anchors, settings);
      }
      return await sendApproval(attempt, request, requestKey, this.#anchors, settings);
    });
  }

  withdraw(request: WithdrawRequest): Promise<boolean> {
    return this.#change((attempt) => sendWithdrawal(attempt, request, this.#anchors));
  }

  getPending(withManifestOf?: Sha256Hex): Promise<PendingChanges> {
    const { settings } = this.#connector;
    return this.#run((attempt) => fetchPending(attempt, this.#anchors, settings, withManifestOf));
  }

  async issueCredentials(request: CredentialsRequest): Promise<Credentials> {
    const requestKey = this.#requestKey();
    const { result, answer } = await this.#runAsWorkload((attempt) =>
      whileResponsive(attempt, () =>
        fetchCredentials(attempt, request, requestKey, this.#anchors, this.#connector.settings),
      ),
    );
    await this.#keep(answer, result.mark, result.manifest.bytes);
    this.#learnBuilds(result.mark, result.manifest);
    return result;
  }

  async issueToken(request: TokenRequest): Promise<string> {
    const { result, answer } = await this.#runAsWorkload((attempt) =>
      fetchToken(attempt, request, this.#anchors),
    );
    this.#anchors.accept(answer, answer.mark.mark);
    return result;
  }

  async getTokenKeys(): Promise<readonly Uint8Array[]> {
    const historyPublicKey = await this.#historyPublicKey();
    const { result, answer } = await this.#run((attempt) =>
      fetchTokenKeys(attempt, this.#anchors, this.#knownKey(historyPublicKey)),
    );
    this.#anchors.accept(answer, answer.mark.mark);
    return result;
  }

  async getIdentities(serials: readonly string[]): Promise<readonly RecordedIdentity[]> {
    const historyPublicKey = await this.#historyPublicKey();
    const all: RecordedIdentity[] = [];
    for (let first = 0; first < serials.length; first += IDENTITIES_MAX) {
      const some = serials.slice(first, first + IDENTITIES_MAX);
      const { identities, answer } = await this.#run((attempt) =>
        fetchIdentities(attempt, some, this.#anchors, this.#knownKey(historyPublicKey)),
      );
      this.#anchors.accept(answer, answer.mark.mark);
      all.push(...identities);
    }
    return all;
  }

  async getReceipt(of: ReceiptOf): Promise<{ receipt: Receipt; leaf: LogLeaf }> {
    const { crypto } = this.#connector.settings;
    const fetched = await this.#run((attempt) => fetchReceipt(attempt, of, this.#anchors, crypto));
    this.#anchors.accept(fetched.answer, fetched.answer.mark.mark);
    return fetched;
  }

  async getLeaves(range: LeafRange = {}): Promise<FetchedLeaves> {
    const { crypto } = this.#connector.settings;
    const { fetched, answer } = await this.#run((attempt) =>
      fetchLeaves(attempt, range, this.#anchors, crypto),
    );
    this.#anchors.accept(answer, fetched.mark);
    return fetched;
  }

  getCertificates(): Promise<readonly WorkloadCertificates[]> {
    return this.#run((attempt) => fetchCertificates(attempt, this.#anchors));
  }

  getMembers(): Promise<MembersAnswer> {
    return this.#run((attempt) => fetchMembers(attempt, this.#anchors));
  }

  canStop(slot: string, release: boolean = false): Promise<StopAnswer> {
    return this.#run((attempt) => askCanStop(attempt, { slot, release }, this.#anchors));
  }

  stepDown(term: number): Promise<StepDownAnswer> {
    return this.#run((attempt) => askStepDown(attempt, term, this.#anchors));
  }

  changeSlots(request: ChangeSlotsRequest): Promise<RecordedSlotChange> {
    const requestKey = this.#requestKey();
    return this.#change((attempt) => sendSlots(attempt, request, requestKey, this.#anchors));
  }

  async submitShare(submission: ShareSubmission): Promise<SubmittedShare> {
    const send = (attempt: Attempt) => sendShare(attempt, submission, this.#anchors);
    const taken = await this.#run(send);
    // Replicas pass shares on to their twins only, so other builds need them from the owner.
    const others = this.#connector.endpoints.filter((endpoint) => endpoint !== taken.endpoint);
    if (submission.toAllEndpoints === true) await this.#atEach(others, send);
    return taken;
  }

  getRecoveryHeader(cluster: ClusterId): Promise<RecoveryHeader | undefined> {
    return this.#run((attempt) => fetchRecoveryHeader(attempt, this.#anchors, cluster));
  }

  async saveBackup(): Promise<SavedBackup> {
    await this.#historyPublicKey();
    const { crypto } = this.#connector.settings;
    return await this.#run((attempt) => fetchBackup(attempt, this.#anchors, crypto));
  }

  async restoreBackup(file: Uint8Array): Promise<void> {
    const send = (attempt: Attempt) => sendBackup(attempt, file).then(() => undefined);
    const failed = (await this.#atEach(this.#connector.endpoints, send)).find(Boolean);
    if (failed !== undefined) throw failed.error;
  }

  async getTrust(request: TrustRequest = {}): Promise<Trust> {
    const endsAtMs = performance.now() + (request.waitMs ?? 0);
    const ask = (attempt: Attempt, signal = request.signal): ReturnType<typeof fetchTrust> => {
      const rest = { ...request, ...(signal && { signal }), waitMs: endsAtMs - performance.now() };
      return fetchTrust(attempt, rest, this.#anchors, this.#connector.settings);
    };
    const { result, answer } = await (request.isHedged === true
      ? this.#hedge(ask, request.signal)
      : this.#runAsWorkload(ask));
    // The next process must not accept an older revocation list than this one has seen (I6).
    const stored = await this.#options.store?.load(answer.clusterId);
    if (stored === undefined) this.#anchors.accept(answer, answer.mark.mark);
    else await this.#keep(answer, answer.mark.mark, stored.manifest);
    return result;
  }

  getRotations(): Promise<RotationsAnswer> {
    return this.#run((attempt) => fetchRotations(attempt, this.#anchors));
  }

  async getRootCertificates(): Promise<RootCertificates> {
    const historyPublicKey = await this.#historyPublicKey();
    return await this.#run((attempt) =>
      fetchRootCertificates(attempt, this.#anchors, this.#knownKey(historyPublicKey)),
    );
  }

  rotate(request: RotateRequest): Promise<RecordedRotation> {
    const requestKey = this.#requestKey();
    return this.#change((attempt) => sendRotation(attempt, request, requestKey, this.#anchors));
  }

  async getRevocations(): Promise<RevocationsAnswer> {
    const historyPublicKey = await this.#historyPublicKey();
    const { result, answer } = await this.#run((attempt) =>
      fetchRevocations(attempt, this.#anchors, this.#knownKey(historyPublicKey)),
    );
    this.#anchors.accept(answer, answer.mark.mark);
    return result;
  }

  listVolumes(workload: string = ''): Promise<VolumeList> {
    return this.#run((attempt) => fetchVolumes(attempt, this.#anchors, workload));
  }

  changeVolume(request: ChangeVolumeRequest): Promise<void> {
    const requestKey = this.#requestKey();
    return this.#change((attempt) => sendVolumeChange(attempt, request, requestKey, this.#anchors));
  }

  listSecrets(): Promise<SecretList> {
    return this.#run((attempt) => fetchSecrets(attempt, this.#anchors));
  }

  changeSecrets(request: ChangeSecretsRequest): Promise<void> {
    const requestKey = this.#requestKey();
    return this.#change(async (attempt) => {
      const recipient = { ...request, hasValues: request.change.action === 'set' };
      await checkRecipient(attempt, recipient, this.#anchors, this.#connector.settings);
      await sendSecretChange(attempt, request, requestKey, this.#anchors);
    });
  }

  async getStatus(): Promise<readonly EndpointStatus[]> {
    await this.#recallOnce();
    return await this.#atEach(this.#connector.endpoints, async (attempt) => ({
      kind: 'ok' as const,
      status: await this.#following(attempt, (own) => fetchStatus(own, this.#anchors)),
    }));
  }

  async verify(expectedManifest?: ValidatedManifest): Promise<VerifyReport> {
    await this.#recallOnce();
    const follow = this.#following.bind(this);
    const outcome = await verifyReplicas(this.#connector, this.#anchors, expectedManifest, follow);
    if (outcome.report.ok) {
      const { log, settled } = outcome.facts;
      if (log !== undefined) this.#anchors.acceptLog(log.head);
      this.#anchors.acceptVerified(partToKeep(outcome.facts));
      for (const { deployment } of settled) await this.#keepDeployment(deployment);
    }
    return outcome.report;
  }

  close(): void {
    this.#connector.close();
    this.#pair?.close();
  }

  /** Runs an operation once at each endpoint, in parallel. */
  #atEach<Value>(
    endpoints: readonly string[],
    operation: (attempt: Attempt) => Promise<Value>,
  ): Promise<readonly (Value | (EndpointStatus & { readonly kind: 'failed' }))[]> {
    const outcomes = endpoints.map(async (endpoint) => {
      const connector = new Connector(
        { ...this.#options, endpoints: [endpoint] },
        () => this.#anchors.known.clusterId,
      );
      try {
        return await connector.runAt(endpoint, operation);
      } catch (error) {
        if (!(error instanceof ClientError)) throw error;
        return { kind: 'failed' as const, endpoint, error };
      } finally {
        connector.close();
      }
    });
    return Promise.all(outcomes);
  }

  /** @throws ClientError CLIENT_NO_MANIFEST */
  async #historyPublicKey(): Promise<Uint8Array> {
    if (this.#anchors.known.historyPublicKey === undefined) await this.getDeployment();
    const { historyPublicKey } = this.#anchors.known;
    if (historyPublicKey === undefined) throw new ClientError('CLIENT_NO_MANIFEST');
    return historyPublicKey;
  }

  /** The key may have been rotated since it was fetched. */
  #knownKey(before: Uint8Array): Uint8Array {
    return this.#anchors.known.historyPublicKey ?? before;
  }

  async #run<Value>(operation: (attempt: Attempt) => Promise<Value>): Promise<Value> {
    await this.#recallOnce();
    return await this.#connector.run((attempt) => this.#following(attempt, operation));
  }

  /** A cluster that the first owners did not approve is not asked for anything else. */
  #runAsWorkload<Value>(operation: (attempt: Attempt) => Promise<Value>): Promise<Value> {
    return this.#run(async (attempt) => {
      const approvedFor = this.#options.approvedBuilds?.clusterId;
      if (approvedFor !== undefined) this.#anchors.bind(approvedFor);
      await this.#checkOwners(attempt, 'workload');
      return await operation(attempt);
    });
  }

  /** Asks two replicas. The one that responds first gets the following requests. */
  async #hedge<Value>(request: HedgedRequest<Value>, signal?: AbortSignal): Promise<Value> {
    // The checks of the first contact run once, on one connection.
    if (this.#pair === undefined) await this.#runAsWorkload(() => Promise.resolve());
    this.#pair ??= new ConnectorPair(
      this.#connector,
      new Connector(this.#options, () => this.#anchors.known.clusterId),
    );
    const { value, connector } = await this.#pair.race(
      (attempt, ended) => this.#following(attempt, () => request(attempt, ended)),
      signal,
    );
    this.#connector = connector;
    return value;
  }

  #learnBuilds(mark: HighWaterMark, { bytes }: ValidatedManifest): void {
    this.#options.approvedBuilds?.learn(mark, bytes, this.#anchors.known.lossEpoch);
  }

  async #checkOwners(attempt: Attempt, role: 'owner' | 'workload'): Promise<void> {
    const { firstOwners } = this.#options;
    if (firstOwners === undefined || this.#isOwnersCluster) return;
    const first = await fetchFirstTransition(attempt, this.#anchors, role);
    this.#anchors.bind(checkFirstOwners(first, firstOwners, this.#connector.settings));
    this.#isOwnersCluster = true;
  }

  /** The stored record is an owner's trust anchor, so a cluster is checked before it gets one. */
  async #checkFirstContact(cluster: ClusterId): Promise<void> {
    const { firstOwners, store } = this.#options;
    if (firstOwners === undefined || (await store?.load(cluster)) !== undefined) return;
    this.#anchors.bind(cluster);
    await this.#run((attempt) => this.#checkOwners(attempt, 'owner'));
  }

  #change<Value>(operation: (attempt: Attempt) => Promise<Value>): Promise<Value> {
    this.#changed = this.#anchors.known.floor === undefined ? 'first' : 'later';
    return this.#run(operation);
  }

  /** Runs the operation, and retries once if owners rotated the history key or accepted a loss. */
  async #following<Value>(
    attempt: Attempt,
    operation: (attempt: Attempt) => Promise<Value>,
  ): Promise<Value> {
    try {
      return await operation(attempt);
    } catch (error) {
      if (!mayBeLaterKey(error) && !mayBeAcceptedLoss(error)) throw error;
      const { settings } = this.#connector;
      const ask = this.#options.prover === undefined ? askAsOwner : askAsWorkload;
      const follow = mayBeLaterKey(error) ? followSeeds : followAcceptedLoss;
      if (!(await follow(attempt, this.#anchors, settings, ask))) throw error;
      return operation(attempt);
    }
  }

  /** Reads the store before the first request, so that its floors hold for every replica. */
  async #recallOnce(): Promise<void> {
    const { store } = this.#options;
    if (store === undefined) return;
    this.#recalled ??= store.list().then((records) => {
      this.#anchors.recall(new Map(records.map((record) => [record.clusterId, record])));
    });
    await this.#recalled;
  }

  #requestKey(): Uint8Array {
    return this.#connector.random.bytes(REQUEST_KEY_BYTES);
  }

  async #keepDeployment(deployment: SettledDeployment): Promise<void> {
    const { clusterId, rootCertificate, rootLinks, historyPublicKey, mark } = deployment;
    await this.#checkFirstContact(clusterId);
    const { manifest, recovery } = deployment;
    const signature = new Uint8Array();
    const newest = recovery === undefined ? {} : { recovery };
    const signed = { mark, signature };
    const anchors = { clusterId, rootCertificate, rootLinks, historyPublicKey };
    const answer = { ...anchors, mark: signed, ...newest };
    await this.#keep(answer, mark, manifest.bytes);
  }

  async #keep(answer: AnswerAnchors, mark: HighWaterMark, manifest: Uint8Array): Promise<void> {
    this.#anchors.accept(answer, mark);
    const { known } = this.#anchors;
    const { clusterId, rootCertificate, historyPublicKey, floor, recovery, log } = known;
    const { formerHistoryKeys, verified, lossEpoch } = known;
    const complete =
      clusterId !== undefined &&
      rootCertificate !== undefined &&
      historyPublicKey !== undefined &&
      floor !== undefined;
    if (!complete) return;
    const { endpoints } = this.#connector;
    const { rootLinks = [] } = answer;
    const keys = { historyPublicKey, ...(formerHistoryKeys && { formerHistoryKeys }) };
    const anchors = { clusterId, rootCertificate, rootLinks, ...keys, floor };
    const kept = { ...(log && { log }), ...(verified && { verified }) };
    const newest = { ...(recovery && { recovery }), ...(lossEpoch && { lossEpoch }), ...kept };
    await this.#options.store?.save({ ...anchors, manifest, endpoints, ...newest });
  }
}
