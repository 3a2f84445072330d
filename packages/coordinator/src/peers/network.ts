/**
 * Outgoing connections to the other slots: one each, mutually attested, opened on demand and
 * reopened after a delay. Raft messages use two long-lived streams, so that appends never block
 * heartbeats. Snapshots and calls have their own streams.
 *
 * The replica at a slot's address is identified by the incarnation that its channel authenticated.
 * Messages for another incarnation are not sent to it (I1).
 */
import {
  describeError,
  fromHex,
  incarnationId,
  backoffMs,
  type IncarnationId,
  type SlotName,
} from '@witan/core';
import type { MessageInitShape } from '@bufbuild/protobuf';
import { CallCopyService, EndorsementService, OldPodService, PeerService } from '@witan/protocol';
import type { CallCursor, CallPage, LeadRequestSchema } from '@witan/protocol';
import {
  isSameInstance,
  type Answer,
  type ConfirmAnswer,
  type ConfirmRequest,
  type ConnectionLoss,
  type Genesis,
  type JoinAnswer,
  type JoinRequest,
  type Lane,
  type MessageOrigin,
  type PeerCalls,
  type PeerIdentity,
  type RecoveryNotice,
  type SnapshotParcel,
  type SnapshotTransfer,
  type PeerStatus,
} from '@witan/replica';
import { TransportError } from '@witan/transport';
import { isListed } from '../evidence/rules.ts';
import type { Forwarded, Operation } from '../commands/operations.ts';
import { nodeScheduler } from '../scheduler.ts';
import type { PeerConnection } from './attested-peers.ts';
import {
  askOver,
  deliverReopening,
  deliverSeed,
  exchangeNotices,
  holdStop,
  readClock,
  unreachable,
  type LeadAnswer,
} from './calls.ts';
import { confirmAnswerFromWire, confirmRequestToWire } from './confirm-wire.ts';
import { closeLanes, lifeOf, originOf, requestsOf, type PeerLink, type Slot } from './lanes.ts';
import { operationToWire } from './operation-wire.ts';
import { Outbox } from './outbox.ts';
import { decodeResult } from './plain-answers.ts';
import { AddressBook } from './address-book.ts';
import { sendSnapshot } from './snapshot-out.ts';
import {
  joinAnswerFromWire,
  joinRequestToWire,
  memberFromWire,
  memberToWire,
  standingFromWire,
  standingToWire,
  toNumber,
} from './wire.ts';

const GREET_MS = 2_000;
const CALL_MS = 10_000;
const BACKOFF = { minMs: 50, maxMs: 500 };

export interface NetworkOptions {
  readonly self: PeerIdentity;
  readonly addresses: ReadonlyMap<SlotName, string>;
  /** Opens a channel, which identifies the authenticated incarnation of the peer. */
  readonly connect: (address: string, signal: AbortSignal) => Promise<PeerConnection>;
  /** The cluster that this replica belongs to, for the first batch of a stream. */
  readonly cluster: () => MessageOrigin | undefined;
  /** The members to stay connected to, so that an election does not wait for a handshake. */
  readonly members?: () => readonly PeerIdentity[];
  readonly onLost: (peer: PeerIdentity, loss: ConnectionLoss) => void;
  readonly onEvent: (event: string, fields: Readonly<Record<string, string | number>>) => void;
}

export class PeerNetwork implements PeerCalls {
  readonly #options: NetworkOptions;
  readonly #slots = new Map<SlotName, Slot>();
  readonly #places: AddressBook;
  readonly #abort = new AbortController();
  readonly #connecting = setInterval(() => this.#connectMembers(), BACKOFF.maxMs).unref();
  /** Number of reverification requests. A verdict from before the latest one may be outdated. */
  #reverifications = 0;

  constructor(options: NetworkOptions) {
    this.#options = options;
    this.#places = new AddressBook(options.addresses);
    this.#places.learn(options.self);
  }

  async greet(slot: SlotName, own: PeerStatus): Promise<Answer<PeerStatus>> {
    const line = await this.#line(slot);
    const response = await line.connection.unary(
      PeerService.method.greet,
      { standing: standingToWire(own) },
      { timeoutMs: GREET_MS },
    );
    return { from: incarnationId(line.incarnation), value: standingFromWire(response.standing) };
  }

  async deliverGenesis(
    slot: SlotName,
    receiver: string,
    genesis: Genesis,
  ): Promise<{ readonly accepted: boolean; readonly code: string }> {
    const line = await this.#line(slot);
    // The seed goes only to the incarnation that the genesis lists (I1).
    if (line.incarnation !== receiver) return { accepted: false, code: 'ANOTHER_INCARNATION' };
    const { claims } = line.connection.peer;
    // It never goes to a peer that is only listed (docs/development/decisions.md).
    if (isListed(claims)) return { accepted: false, code: 'NOT_SIMILAR' };
    const { reopening } = genesis;
    if (reopening !== undefined) return deliverReopening(line, genesis, reopening);
    const { accepted, code } = await line.connection.unary(
      PeerService.method.deliverGenesis,
      {
        clusterId: fromHex(genesis.clusterId),
        seed: Uint8Array.from(genesis.seed.expose()),
        members: genesis.members.map(memberToWire),
        slots: [...genesis.slots],
      },
      { timeoutMs: CALL_MS },
    );
    return { accepted, code };
  }

  async join(slot: SlotName, request: JoinRequest): Promise<Answer<JoinAnswer>> {
    const line = await this.#line(slot);
    const response = await line.connection.unary(
      PeerService.method.join,
      joinRequestToWire(request),
      { timeoutMs: CALL_MS },
    );
    const value = joinAnswerFromWire(response);
    if (value.kind === 'not-leader' && value.leader !== undefined) this.#places.learn(value.leader);
    return { from: incarnationId(line.incarnation), value };
  }

  async confirmLog(slot: SlotName, request: ConfirmRequest): Promise<Answer<ConfirmAnswer>> {
    const line = await this.#line(slot);
    const response = await line.connection.unary(
      PeerService.method.confirmLog,
      confirmRequestToWire(request),
      { timeoutMs: CALL_MS },
    );
    return { from: incarnationId(line.incarnation), value: confirmAnswerFromWire(response) };
  }

  readonly deliverSeed: NonNullable<PeerCalls['deliverSeed']> = async (slot, receiver, delivery) =>
    deliverSeed(await this.#line(slot), receiver, delivery);

  readonly holdStop: NonNullable<PeerCalls['holdStop']> = async (slot, receiver, forMs) =>
    holdStop(await this.#line(slot), slot, receiver, forMs);

  /** Reads another replica's wall clock, which its host controls. */
  async readClock({ slot }: Pick<PeerIdentity, 'slot'>): Promise<number> {
    return await readClock(await this.#line(slot));
  }

  /** Reads the calls in the mesh that pods have reported to a member. */
  async copyCalls(member: PeerIdentity, after?: CallCursor): Promise<CallPage | undefined> {
    const { connection, incarnation } = await this.#line(member.slot);
    if (incarnation !== member.incarnation) return undefined;
    const [method, request] = [CallCopyService.method.copyCalls, after ? { after } : {}];
    return (await connection.unary(method, request, { timeoutMs: GREET_MS })).page;
  }

  /** The workloads whose pods at a member cannot read a manifest of this state version. */
  async listOldPods(slot: SlotName, stateVersion: number): Promise<readonly string[]> {
    const { connection } = await this.#line(slot);
    const method = OldPodService.method.listOldPods;
    return (await connection.unary(method, { stateVersion }, { timeoutMs: GREET_MS })).workloads;
  }

  /** Sends an endorsement list to a member. */
  async sendEndorsements({ slot, incarnation }: PeerIdentity, items: Uint8Array): Promise<void> {
    const line = await this.#line(slot);
    if (line.incarnation !== incarnation)
      throw unreachable(slot, 'replaced by another incarnation');
    const method = EndorsementService.method.addEndorsements;
    await line.connection.unary(method, { items }, { timeoutMs: CALL_MS });
  }

  async recover(
    slot: SlotName,
    receiver: IncarnationId,
    notice: RecoveryNotice,
  ): Promise<Answer<RecoveryNotice>> {
    const line = await this.#line(slot);
    // Shares and seed go to the incarnation that was attested for them and to no other (I1).
    if (line.incarnation !== receiver) {
      throw unreachable(slot, 'replaced by another incarnation');
    }
    const value = await exchangeNotices(line.connection, notice);
    return { from: incarnationId(line.incarnation), value };
  }

  /** Runs a write on the leader. */
  async execute(leader: PeerIdentity, operation: Operation, timeoutMs: number): Promise<Forwarded> {
    try {
      this.#places.learn(leader);
      const line = await this.#line(leader.slot);
      if (line.incarnation !== leader.incarnation) return { kind: 'not-leader' };
      const response = await line.connection.unary(
        PeerService.method.execute,
        operationToWire(operation),
        { timeoutMs },
      );
      if (response.code === '') {
        const result = decodeResult(response.result);
        return { kind: 'done', index: toNumber(response.index), result };
      }
      if (response.code !== 'REPLICA_NOT_LEADER') return { kind: 'failed', code: response.code };
      const next = response.leader === undefined ? {} : { leader: memberFromWire(response.leader) };
      return { kind: 'not-leader', ...next };
    } catch (error) {
      this.#options.onEvent('forwarding a write to the leader failed', {
        peer: leader.slot,
        error: describeError(error),
      });
      return { kind: 'failed', code: 'FORWARDING_FAILED' };
    }
  }

  /** Asks the leader what only it can answer. */
  async askLeader(
    leader: PeerIdentity,
    question: MessageInitShape<typeof LeadRequestSchema>,
    timeoutMs: number,
  ): Promise<LeadAnswer> {
    const onFailed = (error: string): void => {
      this.#options.onEvent('forwarding a query to the leader failed', {
        peer: leader.slot,
        error,
      });
    };
    this.#places.learn(leader);
    const line = await this.#line(leader.slot).catch((error: unknown) => {
      onFailed(describeError(error));
    });
    if (line?.incarnation !== leader.incarnation) return { kind: 'not-leader' };
    return askOver(line.connection, question, timeoutMs, onFailed);
  }

  /** @returns false if there is no connection to that incarnation yet; one is being opened */
  send(to: PeerIdentity, messages: readonly Uint8Array[], lane: Lane): boolean {
    const line = this.#slots.get(to.slot)?.line;
    if (line === undefined) {
      this.#places.learn(to);
      this.#line(to.slot).catch(() => undefined);
      return false;
    }
    if (line.incarnation !== to.incarnation) return false;
    this.#keepToLife(line);
    try {
      const outbox = line.lanes[lane] ?? this.#openStream(to, line, lane);
      return outbox?.push(messages) ?? false;
    } catch (error) {
      // The connection has just closed, and its close handler has not run yet.
      if (!(error instanceof TransportError)) throw error;
      return false;
    }
  }

  /** Sends a snapshot to that incarnation, reconnecting as needed. */
  sendSnapshot(to: PeerIdentity, parcel: SnapshotParcel): SnapshotTransfer {
    const origin = originOf(this.#options.self, this.#options.cluster());
    return sendSnapshot({
      parcel,
      origin: origin ?? {},
      open: async (requests) => {
        const line = await this.#line(to.slot);
        const isStillIts = line.incarnation === to.incarnation && origin !== undefined;
        if (!isStillIts) throw unreachable(to.slot, 'replaced by another incarnation');
        return line.connection.stream(PeerService.method.sendSnapshot, requests);
      },
      onBroken: (error, offset) => {
        const fields = { peer: to.slot, offset, error: describeError(error) };
        this.#options.onEvent('snapshot transfer interrupted', fields);
      },
      scheduler: nodeScheduler,
    });
  }

  /** Resets the dial backoff for a slot that has just called this replica. */
  heardFrom(slot: SlotName): void {
    const state = this.#slots.get(slot);
    if (state === undefined) return;
    state.notBeforeMs = 0;
    state.redials = 0;
  }

  /**
   * Appraises all connected peers again after a rule change. Peers being dialled are appraised
   * before anything is sent to them.
   *
   * @returns the number of closed connections
   */
  async reverify(): Promise<number> {
    this.#reverifications += 1;
    const lines = [...this.#slots.values()].flatMap(({ line }) => line ?? []);
    const good = await Promise.all(lines.map(({ connection }) => connection.reverify()));
    return good.filter((isGood) => !isGood).length;
  }

  close(): void {
    this.#abort.abort();
    clearInterval(this.#connecting);
    for (const slot of this.#slots.values()) slot.line?.connection.close('stopping');
  }

  #connectMembers(): void {
    for (const member of this.#options.members?.() ?? []) {
      if (member.slot === this.#options.self.slot) continue;
      this.#places.learn(member);
      this.#line(member.slot).catch(() => undefined);
    }
  }

  /** Redials a member at once. A failure is early evidence that its process has crashed. */
  #reconnect({ incarnation }: PeerLink): void {
    const member = this.#options.members?.().find((one) => one.incarnation === incarnation);
    if (member === undefined) return;
    this.#line(member.slot).catch(() => {
      if (!this.#abort.signal.aborted) this.#options.onLost(member, 'refused');
    });
  }

  /** A stream names its cluster and epoch only once, so another instance needs new streams. */
  #keepToLife(line: PeerLink): void {
    const cluster = this.#options.cluster();
    const isSame =
      cluster === undefined || line.life === undefined
        ? cluster === line.life
        : isSameInstance(cluster, line.life);
    if (isSame) return;
    closeLanes(line);
    line.life = cluster === undefined ? undefined : lifeOf(cluster);
  }

  #openStream(to: PeerIdentity, line: PeerLink, lane: Lane): Outbox | undefined {
    const cluster = this.#options.cluster();
    if (cluster === undefined) return undefined;
    const first = originOf(this.#options.self, cluster);
    const outbox = new Outbox();
    const requests = requestsOf(first, outbox, () => cluster.seedDigests);
    const responses = line.connection.stream(PeerService.method.exchange, requests);
    line.lanes[lane] = outbox;
    void this.#drain(responses, to, { line, lane, outbox });
    return outbox;
  }

  async #drain(
    responses: AsyncIterable<unknown>,
    to: PeerIdentity,
    {
      line,
      lane,
      outbox,
    }: { readonly line: PeerLink; readonly lane: Lane; readonly outbox: Outbox },
  ): Promise<void> {
    try {
      for await (const response of responses) void response;
    } catch (error) {
      this.#options.onEvent('message stream ended', { peer: to.slot, error: describeError(error) });
    }
    outbox.close();
    if (line.lanes[lane] === outbox) delete line.lanes[lane];
    this.#options.onLost(to, 'closed');
  }

  #line(slot: SlotName): Promise<PeerLink> {
    const state = this.#slot(slot);
    if (state.line !== undefined) return Promise.resolve(state.line);
    if (state.dialling !== undefined) return state.dialling;
    const nowMs = performance.now();
    if (nowMs < state.notBeforeMs || this.#abort.signal.aborted) {
      return Promise.reject(unreachable(slot, state.lastError));
    }
    state.dialling = this.#dial(slot, state).finally(() => {
      state.dialling = undefined;
    });
    return state.dialling;
  }

  async #dial(slot: SlotName, state: Slot): Promise<PeerLink> {
    const addresses = this.#places.addressesOf(slot);
    const address = addresses[state.failures % addresses.length];
    if (address === undefined) throw unreachable(slot, 'no address is set');
    try {
      let judgedAt = this.#reverifications;
      const connection = await this.#options.connect(address, this.#abort.signal);
      while (judgedAt !== this.#reverifications) {
        judgedAt = this.#reverifications;
        if (!(await connection.reverify())) throw unreachable(slot, 'lost, or no longer accepted');
      }
      if (this.#abort.signal.aborted) connection.close('stopping');
      const incarnation = connection.peer.spkiSha256;
      const found = this.#places.slotOf(incarnation) ?? slot;
      if (found !== slot) {
        connection.close('another slot');
        throw unreachable(slot, `${found} answers there`);
      }
      const reopenings: PeerLink['reopenings'] = new Map();
      const line: PeerLink = { connection, incarnation, lanes: {}, reopenings, life: undefined };
      state.line = line;
      state.redials = 0;
      this.#options.onEvent('peer attested', { peer: slot, incarnation: line.incarnation });
      void connection.closed.then(() => {
        if (state.line === line) state.line = undefined;
        closeLanes(line);
        this.#reconnect(line);
      });
      return line;
    } catch (error) {
      const text = describeError(error);
      if (text !== state.errors.get(address)) {
        this.#options.onEvent('peer unreachable', { peer: slot, address, error: text });
      }
      state.errors.set(address, text);
      state.lastError = text;
      state.failures += 1;
      state.redials += 1;
      state.notBeforeMs = performance.now() + backoffMs(state.redials, BACKOFF);
      throw error;
    }
  }

  #slot(slot: SlotName): Slot {
    const known = this.#slots.get(slot);
    if (known !== undefined) return known;
    const state: Slot = {
      line: undefined,
      dialling: undefined,
      redials: 0,
      notBeforeMs: 0,
      lastError: '',
      failures: 0,
      errors: new Map(),
    };
    this.#slots.set(slot, state);
    return state;
  }
}
