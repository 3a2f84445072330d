/**
 * Runs the calls of a client, for pods and owners alike. Every response is verified before it is
 * returned, and each verified response raises the floor (I6).
 */
import type { ClusterId } from '@witan/core';
import type { Floor, FirstOwners } from '@witan/manifest';
import { Anchors } from '../connection/anchors.ts';
import { Connector, type Attempt } from '../connection/connector.ts';
import type { AppraisalSettings } from '../trust/coordinator-verifier.ts';
import { fetchDeployment, type Deployment } from '../responses/deployment.ts';
import { ClientError } from '../errors.ts';
import { checkFirstOwners, fetchFirstTransition } from '../responses/first-manifest.ts';
import { askAsOwner, askAsWorkload } from '../connection/history.ts';
import type { ClientOptions } from '../options.ts';
import { ResponseGuard, type CheckedState } from '../responses/response-guard.ts';
import { recordOf, type SeenManifest } from '../responses/to-record.ts';
import { readApproved } from '../trust/approved-builds.ts';

const REQUEST_KEY_BYTES = 16;

/** Requests to one replica. They may be repeated on others. */
export type Operation<Value> = (attempt: Attempt) => Promise<Value>;

/** What the client keeps of the responses. By default, a pinned cluster's floor rises. */
export interface Keep<Value> {
  /** Whether a cluster that is not pinned yet becomes the client's. */
  readonly pins?: boolean;
  /** Whether the responses are only checked, and raise no floor. */
  readonly checksOnly?: boolean;
  /** The manifest that the operation has verified. A cluster's first record needs one. */
  readonly manifestOf?: (value: Value) => SeenManifest | undefined;
  /** Applies in addition to the client's own floor. */
  readonly otherFloor?: Floor | undefined;
}

/** Makes the cluster that responds the client's. */
export const PIN = { pins: true };
/** As `PIN`, for a result that has a verified manifest. */
export const WITH_MANIFEST: Keep<SeenManifest> = { pins: true, manifestOf: (value) => value };

export class CallRunner {
  readonly options: ClientOptions;
  readonly settings: AppraisalSettings;
  readonly anchors: Anchors;
  readonly guard: ResponseGuard;
  readonly connector: Connector;
  /** By the last verified response. */
  clockAheadMs = 0;
  #recalled: Promise<void> | undefined;
  #isOwnersCluster = false;

  /** @throws ClientError CLIENT_ENDPOINTS_INVALID */
  constructor(options: ClientOptions) {
    this.options = options;
    this.connector = new Connector(options, () => this.anchors.known.clusterId);
    this.settings = this.connector.settings;
    this.anchors = new Anchors(options.expected ?? {}, this.settings.crypto);
    const ask = options.prover === undefined ? askAsOwner : askAsWorkload;
    this.guard = new ResponseGuard(this.anchors, this.settings, ask, (floor) =>
      this.#approversAt(floor),
    );
  }

  close(): void {
    this.connector.close();
  }

  /** Fetches and pins the cluster's description of itself. */
  getDeployment(needs?: 'cluster'): Promise<Deployment> {
    return this.run((attempt) => fetchDeployment(attempt, this.settings, needs), {
      pins: true,
      manifestOf: (deployment) => (deployment.kind === 'settled' ? deployment : undefined),
    });
  }

  /** Runs an operation on some replica, and keeps what its responses have proved. */
  async run<Value>(operation: Operation<Value>, keep: Keep<Value> = {}): Promise<Value> {
    await this.recallOnce();
    const { value, states } = await this.connector.run((attempt) =>
      this.guard.run(attempt, operation, keep.otherFloor),
    );
    if (keep.checksOnly === true) return value;
    await this.keep(states, keep.pins === true, keep.manifestOf?.(value));
    return value;
  }

  /** For responses that do not carry the history key. @throws ClientError CLIENT_NO_MANIFEST */
  async runPinned<Value>(operation: Operation<Value>): Promise<Value> {
    if (this.anchors.known.historyPublicKey === undefined) await this.getDeployment();
    if (this.anchors.known.historyPublicKey === undefined)
      throw new ClientError('CLIENT_NO_MANIFEST');
    return await this.run(operation, PIN);
  }

  /** A cluster that the first owners did not approve is not asked for anything else. */
  runAsWorkload<Value>(operation: Operation<Value>, keep?: Keep<Value>): Promise<Value> {
    return this.run(async (attempt) => {
      const approvedFor = this.options.approvedBuilds?.clusterId;
      if (approvedFor !== undefined) this.anchors.bind(approvedFor);
      await this.#checkOwners(attempt, 'workload');
      return await operation(attempt);
    }, keep);
  }

  /** Accepts the Coordinator builds of a verified manifest from now on. */
  learnBuilds({ mark, manifest: { bytes } }: SeenManifest): void {
    this.options.approvedBuilds?.learn(mark, bytes, this.anchors.known.lossEpoch);
  }

  /** An older manifest may list owners who have left, and the host can write a pod's store. */
  async #approversAt(floor: Floor): Promise<FirstOwners | undefined> {
    const { prover, approvedBuilds, store } = this.options;
    if (prover !== undefined) return approvedBuilds?.approversAt(floor);
    const stored = await store?.load(floor.clusterId);
    if (stored?.floor.transitionHash !== floor.transitionHash || stored.hasOlderManifest)
      return undefined;
    return readApproved(stored.manifest, this.settings.crypto).approvers;
  }

  async #checkOwners(attempt: Attempt, role: 'owner' | 'workload'): Promise<void> {
    const { firstOwners } = this.options;
    if (firstOwners === undefined || this.#isOwnersCluster) return;
    const first = await fetchFirstTransition(attempt, this.anchors, role);
    this.anchors.bind(checkFirstOwners(first, firstOwners, this.settings));
    this.#isOwnersCluster = true;
  }

  /** The stored record is an owner's trust anchor, so a cluster is checked before it gets one. */
  async #checkFirstContact(cluster: ClusterId): Promise<void> {
    const { firstOwners, store } = this.options;
    if (firstOwners === undefined || this.#isOwnersCluster) return;
    if ((await store?.load(cluster)) !== undefined) return;
    this.anchors.bind(cluster);
    await this.run((attempt) => this.#checkOwners(attempt, 'owner'));
  }

  /** Reads the store before the first request, so that its floors hold for every replica. */
  async recallOnce(): Promise<void> {
    const { store } = this.options;
    if (store === undefined) return;
    this.#recalled ??= store.list().then((records) => {
      this.anchors.recall(new Map(records.map((record) => [record.clusterId, record])));
    });
    await this.#recalled;
  }

  /** A new idempotency key. */
  requestKey(): Uint8Array {
    return this.connector.random.bytes(REQUEST_KEY_BYTES);
  }

  /** Raises the floor to the states of an operation that has succeeded, and stores it. */
  async keep(states: readonly CheckedState[], pins: boolean, seen?: SeenManifest): Promise<void> {
    const cluster = states.at(-1)?.clusterId;
    if (cluster === undefined) return;
    if (seen !== undefined) await this.#checkFirstContact(cluster);
    if (pins) this.anchors.bind(cluster);
    else if (this.anchors.knownOf(cluster).historyPublicKey === undefined) return;
    for (const state of states) {
      this.anchors.accept(state);
      this.clockAheadMs = state.mark.mark.timeMs - this.settings.clock.now();
    }
    const { store } = this.options;
    if (store === undefined) return;
    const known = this.anchors.knownOf(cluster);
    const { endpoints } = this.connector;
    const record = recordOf({ known, states, seen, endpoints }, await store.load(cluster));
    if (record !== undefined) await store.save(record);
  }
}
