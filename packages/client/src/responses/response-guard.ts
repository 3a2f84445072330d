/**
 * The one place where responses are checked against the pinned keys, the floor and the recoveries
 * since the floor (I6, I15). Operations get a connection that returns no response before that.
 */
import type { DescMethod } from '@bufbuild/protobuf';
import type { ClusterId } from '@witan/core';
import {
  compareRecoveriesToFloor,
  compareToFloor,
  GENERATION_MAX,
  type Floor,
  type VerifiedRecoveries,
} from '@witan/manifest';
import { UserService, WorkloadService } from '@witan/protocol';
import { RemoteError } from '@witan/transport';
import { followAcceptedLoss, mayBeAcceptedLoss } from './accepted-loss.ts';
import { clusterOfAnswer, type Anchors, type AnswerAnchors } from '../connection/anchors.ts';
import type { Attempt, Connection } from '../connection/connector.ts';
import type { AppraisalSettings } from '../trust/coordinator-verifier.ts';
import { fetchRecoveries, type AskHistory } from '../connection/history.ts';
import { refuseBelow } from '../trust/refuse-below.ts';
import { ruleOf, stateFieldsOf, type StateFields } from './response-rules.ts';
import { rootLinksFromWire } from '../trust/root-links.ts';
import { followSeeds, mayBeLaterKey, type KnownApprovers } from './seed-links.ts';
import { clusterIdFromWire, markFromWire } from '../wire.ts';

/** A state that a quorum has confirmed, and that continues from the floor. */
export interface CheckedState extends AnswerAnchors {
  /** All recoveries up to its epoch; absent in the first epoch. */
  readonly recovered?: VerifiedRecoveries;
}

/** The result of an operation, and the states of its responses in order. */
export interface Checked<Value> {
  readonly value: Value;
  readonly states: readonly CheckedState[];
}

/** One run of an operation on one replica. */
interface Run {
  /** With the unguarded connection. */
  readonly attempt: Attempt;
  /** Applies in addition to the client's own floor. */
  readonly otherFloor: Floor | undefined;
  readonly states: CheckedState[];
}

/** A page of the history that has a mark but no records. */
export const EMPTY_PAGE: { readonly fromGeneration: bigint } = {
  fromGeneration: BigInt(GENERATION_MAX + 1),
};

export class ResponseGuard {
  readonly #anchors: Anchors;
  readonly #settings: AppraisalSettings;
  readonly #ask: AskHistory;
  readonly #approvers: KnownApprovers | undefined;
  /**
   * A mark names its epoch, but not the recovery that began it, and a host can recover the same
   * disks twice. A replica cannot change sides within an epoch, so each connection is asked once.
   */
  readonly #recovered = new WeakMap<Connection, VerifiedRecoveries>();

  constructor(
    anchors: Anchors,
    settings: AppraisalSettings,
    ask: AskHistory,
    approvers?: KnownApprovers,
  ) {
    this.#approvers = approvers;
    this.#anchors = anchors;
    this.#settings = settings;
    this.#ask = ask;
  }

  /**
   * Runs an operation with a guarded connection. It runs again if owners have rotated the history
   * key or accepted a loss. The floor is not raised here, because the operation can still fail.
   *
   * @param otherFloor applies in addition to the client's own floor
   * @throws ClientError; RemoteError, TransportError
   */
  run<Value>(
    attempt: Attempt,
    operation: (attempt: Attempt) => Promise<Value>,
    otherFloor?: Floor,
  ): Promise<Checked<Value>> {
    return this.#following(attempt, async () => {
      const run: Run = { attempt, otherFloor, states: [] };
      const value = await operation({ ...attempt, connection: this.#guarded(run) });
      return { value, states: run.states };
    });
  }

  #guarded(run: Run): Connection {
    const { connection } = run.attempt;
    return {
      get peer() {
        return connection.peer;
      },
      closed: connection.closed,
      ping: () => connection.ping(),
      reverify: () => connection.reverify(),
      close: (reason) => connection.close(reason),
      unary: async (method, request, options) => {
        for (;;) {
          const { floor } = this.#anchors.known;
          const response = await connection.unary(method, request, options);
          if (await this.#check(run, method, response, floor)) return response;
          const before = run.states.at(-1)?.mark.mark ?? floor;
          const after = await this.#readState(run);
          // A mark covers the response before it, unless a recovery may have come between them.
          if (after === undefined || after.epoch === (before ?? after).epoch) return response;
        }
      },
      stream: (method, requests, options) => {
        const { floor } = this.#anchors.known;
        const responses = connection.stream(method, requests, options);
        const checked = this.#checkedStream(run, method, responses, floor);
        return { [Symbol.asyncIterator]: () => checked, cancel: () => responses.cancel() };
      },
    };
  }

  /** One mark, read before the first message is passed on, covers a stream without marks. */
  async *#checkedStream<Message extends object>(
    run: Run,
    method: DescMethod,
    responses: AsyncIterable<Message>,
    floor: Floor | undefined,
  ): AsyncGenerator<Message> {
    let hasRead = false;
    for await (const response of responses) {
      if (!(await this.#check(run, method, response, floor)) && !hasRead) {
        await this.#readState(run);
        hasRead = true;
      }
      yield response;
    }
  }

  /**
   * @param floor the floor when the request was sent, because responses may arrive out of order
   * @returns false if the response still needs a mark
   */
  async #check(
    run: Run,
    method: DescMethod,
    response: object,
    floor: Floor | undefined,
  ): Promise<boolean> {
    const rule = ruleOf(method);
    const fields = stateFieldsOf(method, response);
    const { highWaterMark, clusterId } = fields;
    // A replica that is in no cluster yet, or in another one, may still report its status.
    if (method === UserService.method.getStatus && highWaterMark === undefined) return true;
    const cluster = clusterId && clusterOfAnswer(clusterId, this.#anchors);
    if (method === UserService.method.getDeployment && cluster !== undefined) {
      // It shows the newest recovery to its caller, so that is verified anew.
      this.#recovered.delete(run.attempt.connection);
      if (fields.generation === 0n) {
        this.#anchors.checkEmpty(cluster);
        return true;
      }
    }
    // An excerpt has only records that never change.
    if (method === WorkloadService.method.followHistory && fields === response) return true;
    if (highWaterMark === undefined && rule !== 'marked') return rule === 'stateless';
    await this.#checkState(run, fields, floor);
    return true;
  }

  /** Without a known history key, there is no floor either, and nothing can be checked. */
  async #checkState(run: Run, fields: StateFields, atRequest: Floor | undefined): Promise<void> {
    const signed = markFromWire(fields.highWaterMark);
    const { mark } = signed;
    const clusterId = fields.clusterId ? clusterIdFromWire(fields.clusterId) : mark.clusterId;
    const historyPublicKey = fields.historyPublicKey ?? this.#keyOf(run, clusterId);
    if (historyPublicKey === undefined) return;
    const { rootCertificate } = fields;
    const rootLinks = rootLinksFromWire(fields.rootLinks ?? fields.trust?.rootLinks ?? []);
    const root = rootCertificate && { rootCertificate, rootLinks };
    const answer = { clusterId, historyPublicKey, mark: signed, ...root };
    const known = this.#anchors.knownOf(clusterId);
    const floor = atRequest ?? known.floor;
    if (fields.highWaterMarkConfirmed === false) {
      // An unconfirmed mark may be below the floor by now; any other mismatch is rejected.
      const isLower = floor !== undefined && compareToFloor(mark, floor).kind.startsWith('lower');
      this.#anchors.check(answer, isLower ? mark : floor);
      return;
    }
    this.#anchors.check(answer, floor);
    // This client may have followed an accepted loss before the one that has the other floor.
    const isOtherValid = (run.otherFloor?.epoch ?? 0) >= (known.lossEpoch ?? 0);
    const other = isOtherValid ? run.otherFloor : undefined;
    if (other !== undefined) refuseBelow(compareToFloor(mark, other));
    if (mark.epoch === 1) {
      run.states.push(answer);
      return;
    }
    // The entries of a later epoch raise the index, so only the recoveries can show a rollback.
    const recovered = await this.#recoveriesOf(run.attempt, answer, floor);
    for (const one of [floor, other].filter((each) => each !== undefined)) {
      refuseBelow(compareRecoveriesToFloor(recovered, one, known.recovery), 'recoveries');
    }
    const hash = recovered.hashes.at(-1);
    const recovery = hash && { recovery: { epoch: mark.epoch, hash } };
    run.states.push({ ...answer, ...recovery, recovered });
  }

  async #recoveriesOf(
    attempt: Attempt,
    answer: AnswerAnchors,
    floor: Floor | undefined,
  ): Promise<VerifiedRecoveries> {
    const before = this.#recovered.get(attempt.connection);
    if (before?.recoveries.at(-1)?.epoch === answer.mark.mark.epoch) return before;
    const request = { ask: this.#ask, answer, floor };
    const recovered = await fetchRecoveries(attempt, this.#anchors, this.#settings, request);
    this.#recovered.set(attempt.connection, recovered);
    return recovered;
  }

  /**
   * Reads a mark through a quorum, so it includes every change that was acknowledged before (I5).
   *
   * @returns undefined if the cluster is not pinned, or has no manifest
   */
  async #readState(run: Run): Promise<Floor | undefined> {
    const { connection, timeoutMs } = run.attempt;
    const { clusterId: joined } = connection.peer;
    const cluster = this.#anchors.known.clusterId ?? (joined && clusterIdFromWire(joined));
    if (cluster === undefined || this.#keyOf(run, cluster) === undefined) return undefined;
    try {
      // The request itself may have replaced the history key.
      await this.#following(run.attempt, async () => {
        const { floor } = this.#anchors.known;
        await this.#checkState(run, await this.#ask(connection, EMPTY_PAGE, { timeoutMs }), floor);
      });
    } catch (error) {
      if (!(error instanceof RemoteError) || error.detail?.code !== 'NO_MANIFEST') throw error;
      this.#anchors.checkEmpty(cluster);
      return undefined;
    }
    return run.states.at(-1)?.mark.mark;
  }

  /** The pinned history key or, at first contact, that of an earlier response. */
  #keyOf({ states }: Run, cluster: ClusterId): Uint8Array | undefined {
    return this.#anchors.knownOf(cluster).historyPublicKey ?? states.at(-1)?.historyPublicKey;
  }

  /** Retries once after each of: a rotation of the history key, and an accepted loss. */
  async #following<Value>(attempt: Attempt, operation: () => Promise<Value>): Promise<Value> {
    const tried = new Set<unknown>();
    for (;;) {
      const before = this.#anchors.known;
      try {
        return await operation();
      } catch (error) {
        const follow = mayBeLaterKey(error) ? followSeeds : followAcceptedLoss;
        if (!(mayBeLaterKey(error) || mayBeAcceptedLoss(error)) || tried.has(follow)) throw error;
        tried.add(follow);
        const isFollowed = await follow(
          attempt,
          this.#anchors,
          this.#settings,
          this.#ask,
          this.#approvers,
        );
        // A concurrent request may have followed the same loss first.
        if (!isFollowed && this.#anchors.known.lossEpoch === before.lossEpoch) throw error;
      }
    }
  }
}
