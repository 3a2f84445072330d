/**
 * The client for one deployment, through any of its replicas. Every response is verified before it
 * is returned, and each verified response raises the floor (I6).
 */
import type { ClusterId, Sha256Hex } from '@witan/core';
import type { RecoveryHeader, ValidatedManifest } from '@witan/manifest';
import { Anchors } from './anchors.ts';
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
import { fetchCalls, sendCalls } from './calls.ts';
import type { CallReport, ListCallsRequest, ObservedCalls } from './calls.ts';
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
import { fetchDeployment, type Deployment } from './deployment.ts';
import { ClientError } from './errors.ts';
import { waitUntilKept, type KeptState } from './floor-wait.ts';
import { checkFirstOwners, fetchFirstTransition } from './first-manifest.ts';
import { askAsOwner, askAsWorkload, fetchHistory, type FetchedHistory } from './history.ts';
import { fetchIdentities, IDENTITIES_MAX, type RecordedIdentity } from './identities.ts';
import { fetchManifests, type GenerationRange, type ManifestsOfHistory } from './manifests.ts';
import type { ClientOptions, Expectations } from './options.ts';
import {
  fetchRecoveryHeader,
  sendShare,
  type ShareSubmission,
  type SubmittedShare,
} from './recovery.ts';
import { ResponseGuard, type CheckedState } from './response-guard.ts';
import {
  checkRecipient,
  fetchSecrets,
  sendSecretChange,
  type ChangeSecretsRequest,
  type SecretList,
} from './secrets.ts';
import {
  askAboutManifest,
  sendManifest,
  type CheckManifestRequest,
  type SetManifestRequest,
  type SetManifestResult,
} from './set-manifest.ts';
import type { ExpectedPart } from './verify/facts.ts';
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
import { ConnectorPair, type HedgedRequest } from './standby.ts';
import { fetchStatus, type ReplicaStatus } from './status.ts';
import { recordOf, type SeenManifest } from './to-record.ts';
import {
  fetchToken,
  fetchTokenKeys,
  type TokenKeys,
  type TokenPair,
  type TokenRequest,
} from './tokens.ts';
import { fetchTrust, type Trust, type TrustRequest } from './trust.ts';
import { partToKeep } from './verify/kept-part.ts';
import type { VerifyReport } from './verify/report.ts';
import { verifyReplicas, type RunAt } from './verify/verify.ts';
import {
  fetchVolumes,
  sendVolumeChange,
  type ChangeVolumeRequest,
  type VolumeList,
} from './volume-admin.ts';
import { volumeCalls, type RunVolumeCall, type VolumeCalls } from './volumes.ts';
import type { Floor, LogLeaf, Receipt, Transition } from '@witan/manifest';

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
  /** The manifests that the cluster retains, newest first, verified against the history. */
  getManifests(range?: GenerationRange): Promise<readonly ValidatedManifest[]>;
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
  /** For initializers: needs a prover. */
  issueCredentials(request: CredentialsRequest): Promise<Credentials>;
  /** For initializers: a JWT-SVID, which the caller validates with its trust bundle. */
  issueToken(request: TokenRequest): Promise<string>;
  /** For proxies of the mesh: reports calls that they carried or denied. */
  reportCalls(report: CallReport): Promise<void>;
  /** The calls that proxies have reported. Needs the signature of an owner. */
  listCalls(request: ListCallsRequest): Promise<ObservedCalls>;
  /** As `issueToken`, with a second token that is signed with RS256. */
  issueTokenPair(request: TokenRequest): Promise<TokenPair>;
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
  verify(expectedManifest?: ValidatedManifest | ExpectedPart): Promise<VerifyReport>;
  /** Closes the connection that is reused between calls. */
  close(): void;
}

const REQUEST_KEY_BYTES = 16;

type Operation<Value> = (attempt: Attempt) => Promise<Value>;

/** What the client keeps of an operation's responses. A pinned cluster's floor always rises. */
interface Keep<Value> {
  /** Whether a cluster that is not pinned yet becomes the client's. */
  readonly pins?: boolean;
  /** The manifest that the operation has verified. A cluster's first record needs one. */
  readonly manifestOf?: (value: Value) => SeenManifest | undefined;
  /** Applies in addition to the client's own floor. */
  readonly otherFloor?: Floor | undefined;
}

const PIN = { pins: true };
const WITH_MANIFEST: Keep<SeenManifest> = { pins: true, manifestOf: (value) => value };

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
  readonly #guard: ResponseGuard;
  #connector: Connector;
  #pair: ConnectorPair | undefined;
  #recalled: Promise<void> | undefined;
  #changed: Client['changed'] = 'nothing';
  #isOwnersCluster = false;

  readonly #runVolumeCall: RunVolumeCall = async (call) => {
    const { settings } = this.#connector;
    const { result, ...seen } = await this.#runAsWorkload<Awaited<ReturnType<typeof call>>>(
      (attempt) => call({ ...attempt, anchors: this.#anchors, settings }),
      WITH_MANIFEST,
    );
    this.#learnBuilds(seen);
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
    const ask = options.prover === undefined ? askAsOwner : askAsWorkload;
    this.#guard = new ResponseGuard(this.#anchors, this.#connector.settings, ask);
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

  getDeployment(): Promise<Deployment> {
    return this.#run((attempt) => fetchDeployment(attempt, this.#connector.settings), {
      pins: true,
      manifestOf: (deployment) => (deployment.kind === 'settled' ? deployment : undefined),
    });
  }

  async getHistory(): Promise<FetchedHistory> {
    const { settings } = this.#connector;
    const fetched = await this.#run(
      (attempt) => fetchHistory(attempt, this.#anchors, settings),
      PIN,
    );
    await this.#requireRecord();
    return fetched;
  }

  getManifests({ from, to }: GenerationRange = {}): Promise<readonly ValidatedManifest[]> {
    const { settings } = this.#connector;
    return this.#run(async (attempt) => {
      const { history } = await fetchHistory(attempt, this.#anchors, settings);
      const found: ManifestsOfHistory = new Map();
      const hashes = history.hashes.slice(0, to);
      await fetchManifests(attempt, { hashes }, found, settings, undefined, from);
      return [...found.values()];
    });
  }

  getFirstTransition(): Promise<Transition> {
    return this.#run((attempt) => fetchFirstTransition(attempt, this.#anchors, 'owner'));
  }

  setManifest(request: SetManifestRequest): Promise<SetManifestResult> {
    const requestKey = this.#requestKey();
    const { settings } = this.#connector;
    return this.#change(
      (attempt) => sendManifest(attempt, request, requestKey, this.#anchors, settings),
      { pins: true, manifestOf: ({ mark }) => ({ mark, manifest: request.manifest }) },
    );
  }

  checkManifest(request: CheckManifestRequest): Promise<readonly string[]> {
    return this.#run((attempt) => askAboutManifest(attempt, request, this.#connector.settings));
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
    return this.#run((attempt) => fetchPending(attempt, settings, withManifestOf));
  }

  async issueCredentials(request: CredentialsRequest): Promise<Credentials> {
    const requestKey = this.#requestKey();
    const { settings } = this.#connector;
    const credentials = await this.#runAsWorkload<Credentials>(
      (attempt) =>
        whileResponsive(attempt, () => fetchCredentials(attempt, request, requestKey, settings)),
      WITH_MANIFEST,
    );
    this.#learnBuilds(credentials);
    return credentials;
  }

  async issueToken(request: TokenRequest): Promise<string> {
    return (await this.#issueToken(request, false)).token;
  }

  issueTokenPair(request: TokenRequest): Promise<TokenPair> {
    return this.#issueToken(request, true);
  }

  #issueToken(request: TokenRequest, withRsa: boolean): Promise<TokenPair> {
    const keep = { pins: true, otherFloor: request.floor };
    return this.#runAsWorkload((one) => fetchToken(one, request, this.#anchors, withRsa), keep);
  }

  reportCalls(report: CallReport): Promise<void> {
    return this.#runAsWorkload((attempt) => sendCalls(attempt, report, this.#anchors));
  }

  listCalls(request: ListCallsRequest): Promise<ObservedCalls> {
    return this.#runPinned((attempt) => fetchCalls(attempt, request));
  }

  async getTokenKeys(): Promise<readonly Uint8Array[]> {
    return (await this.#runPinned((attempt) => fetchTokenKeys(attempt))).p256;
  }

  getAllTokenKeys(): Promise<TokenKeys> {
    return this.#runPinned((attempt) => fetchTokenKeys(attempt, true));
  }

  async getIdentities(serials: readonly string[]): Promise<readonly RecordedIdentity[]> {
    const all: RecordedIdentity[] = [];
    for (let first = 0; first < serials.length; first += IDENTITIES_MAX) {
      const some = serials.slice(first, first + IDENTITIES_MAX);
      all.push(...(await this.#runPinned((attempt) => fetchIdentities(attempt, some))));
    }
    return all;
  }

  getReceipt(of: ReceiptOf): Promise<{ receipt: Receipt; leaf: LogLeaf }> {
    const { crypto } = this.#connector.settings;
    return this.#run((attempt) => fetchReceipt(attempt, of, crypto), PIN);
  }

  getLeaves(range: LeafRange = {}): Promise<FetchedLeaves> {
    const { crypto } = this.#connector.settings;
    return this.#run((attempt) => fetchLeaves(attempt, range, this.#anchors, crypto), PIN);
  }

  getCertificates(): Promise<readonly WorkloadCertificates[]> {
    return this.#run(fetchCertificates);
  }

  getMembers(options?: { readonly withEvidence?: boolean }): Promise<MembersAnswer> {
    return this.#run((attempt) => fetchMembers(attempt, options?.withEvidence === true));
  }

  canStop(slot: string, release: boolean = false): Promise<StopAnswer> {
    return this.#run((attempt) => askCanStop(attempt, { slot, release }));
  }

  stepDown(term: number): Promise<StepDownAnswer> {
    return this.#run((attempt) => askStepDown(attempt, term));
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

  saveBackup(): Promise<SavedBackup> {
    const { crypto } = this.#connector.settings;
    return this.#runPinned((attempt) => fetchBackup(attempt, this.#anchors, crypto));
  }

  async restoreBackup(file: Uint8Array): Promise<void> {
    const send = (attempt: Attempt) => sendBackup(attempt, file).then(() => undefined);
    const failed = (await this.#atEach(this.#connector.endpoints, send)).find(Boolean);
    if (failed !== undefined) throw failed.error;
  }

  getTrust(request: TrustRequest = {}): Promise<Trust> {
    const endsAtMs = performance.now() + (request.waitMs ?? 0);
    const ask = (attempt: Attempt, signal = request.signal): ReturnType<typeof fetchTrust> => {
      const rest = { ...request, ...(signal && { signal }), waitMs: endsAtMs - performance.now() };
      return fetchTrust(attempt, rest, this.#connector.settings);
    };
    return request.isHedged === true
      ? this.#hedge(ask, request.signal)
      : this.#runAsWorkload(ask, PIN);
  }

  getRotations(): Promise<RotationsAnswer> {
    return this.#run(fetchRotations);
  }

  getRootCertificates(): Promise<RootCertificates> {
    return this.#runPinned((attempt) => fetchRootCertificates(attempt, this.#anchors));
  }

  rotate(request: RotateRequest): Promise<RecordedRotation> {
    const requestKey = this.#requestKey();
    return this.#change((attempt) => sendRotation(attempt, request, requestKey, this.#anchors));
  }

  getRevocations(): Promise<RevocationsAnswer> {
    return this.#runPinned(fetchRevocations);
  }

  listVolumes(workload: string = ''): Promise<VolumeList> {
    return this.#run((attempt) => fetchVolumes(attempt, workload));
  }

  changeVolume(request: ChangeVolumeRequest): Promise<void> {
    const requestKey = this.#requestKey();
    return this.#change((attempt) => sendVolumeChange(attempt, request, requestKey, this.#anchors));
  }

  listSecrets(): Promise<SecretList> {
    return this.#run(fetchSecrets);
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
      status: await fetchStatus(attempt, this.#anchors),
    }));
  }

  async verify(expectedManifest?: ValidatedManifest | ExpectedPart): Promise<VerifyReport> {
    await this.#recallOnce();
    const states: CheckedState[] = [];
    const runAt: RunAt = async (endpoint, operation) => {
      const checked = await this.#connector.runAt(endpoint, (attempt) =>
        this.#guard.run(attempt, operation),
      );
      states.push(...checked.states);
      return checked.value;
    };
    const outcome = await verifyReplicas(this.#connector, this.#anchors, expectedManifest, runAt);
    if (outcome.report.ok) {
      const { log, settled } = outcome.facts;
      if (log !== undefined) this.#anchors.acceptLog(log.head);
      this.#anchors.acceptVerified(partToKeep(outcome.facts));
      await this.#keep(states, true, settled.at(-1)?.deployment);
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
        const { value, states } = await connector.runAt(endpoint, (attempt) =>
          this.#guard.run(attempt, operation),
        );
        // The status must stay available with a read-only store.
        await this.#keep(states, false).catch((error: unknown) => {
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

  async #run<Value>(operation: Operation<Value>, keep: Keep<Value> = {}): Promise<Value> {
    await this.#recallOnce();
    const { value, states } = await this.#connector.run((attempt) =>
      this.#guard.run(attempt, operation, keep.otherFloor),
    );
    await this.#keep(states, keep.pins === true, keep.manifestOf?.(value));
    return value;
  }

  /** For responses that do not carry the history key. @throws ClientError CLIENT_NO_MANIFEST */
  async #runPinned<Value>(operation: Operation<Value>): Promise<Value> {
    if (this.known.historyPublicKey === undefined) await this.getDeployment();
    if (this.known.historyPublicKey === undefined) throw new ClientError('CLIENT_NO_MANIFEST');
    return await this.#run(operation, PIN);
  }

  /** A cluster that the first owners did not approve is not asked for anything else. */
  #runAsWorkload<Value>(operation: Operation<Value>, keep?: Keep<Value>): Promise<Value> {
    return this.#run(async (attempt) => {
      const approvedFor = this.#options.approvedBuilds?.clusterId;
      if (approvedFor !== undefined) this.#anchors.bind(approvedFor);
      await this.#checkOwners(attempt, 'workload');
      return await operation(attempt);
    }, keep);
  }

  /** Asks two replicas. The one that responds first gets the following requests. */
  async #hedge<Value>(request: HedgedRequest<Value>, signal?: AbortSignal): Promise<Value> {
    // The checks of the first contact run once, on one connection.
    if (this.#pair === undefined) await this.#runAsWorkload(() => Promise.resolve());
    this.#pair ??= new ConnectorPair(
      this.#connector,
      new Connector(this.#options, () => this.#anchors.known.clusterId),
    );
    const { value: checked, connector } = await this.#pair.race(
      (attempt, ended) => this.#guard.run(attempt, (guarded) => request(guarded, ended)),
      signal,
    );
    this.#connector = connector;
    await this.#keep(checked.states, true);
    return checked.value;
  }

  #learnBuilds({ mark, manifest: { bytes } }: SeenManifest): void {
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
    if (firstOwners === undefined || this.#isOwnersCluster) return;
    if ((await store?.load(cluster)) !== undefined) return;
    this.#anchors.bind(cluster);
    await this.#run((attempt) => this.#checkOwners(attempt, 'owner'));
  }

  /** Returns only when the floor, and the stored one, include the change (I15). */
  async #change<Value>(operation: Operation<Value>, keep?: Keep<Value>): Promise<Value> {
    this.#changed = this.#anchors.known.floor === undefined ? 'first' : 'later';
    const value = await this.#run(operation, keep);
    await this.#requireRecord();
    return value;
  }

  /** Pins and stores the cluster, if no response so far had all that it takes. */
  async #requireRecord(): Promise<void> {
    const { floor } = this.known;
    const { store } = this.#options;
    const isKept = floor && (store === undefined || (await store.load(floor.clusterId)));
    if (!isKept) await this.getDeployment();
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

  /** Raises the floor to the states of an operation that has succeeded, and stores it. */
  async #keep(states: readonly CheckedState[], pins: boolean, seen?: SeenManifest): Promise<void> {
    const cluster = states.at(-1)?.clusterId;
    if (cluster === undefined) return;
    if (seen !== undefined) await this.#checkFirstContact(cluster);
    if (pins) this.#anchors.bind(cluster);
    else if (this.#anchors.knownOf(cluster).historyPublicKey === undefined) return;
    for (const state of states) this.#anchors.accept(state);
    const { store } = this.#options;
    if (store === undefined) return;
    const known = this.#anchors.knownOf(cluster);
    const { endpoints } = this.#connector;
    const record = recordOf({ known, states, seen, endpoints }, await store.load(cluster));
    if (record !== undefined) await store.save(record);
  }
}
