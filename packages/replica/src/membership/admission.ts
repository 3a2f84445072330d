/**
 * The leader's side of replacing a lost incarnation (I2): admit the joining replica as a learner,
 * wait until it has caught up, then promote it and remove the slot's previous holder in one joint
 * change. A slot that owners added and that has no voter is filled in the same way. Members of
 * slots that owners removed are removed one at a time.
 *
 * A live incarnation is never displaced: its slot is free only once the leader no longer hears from
 * it (liveness.ts). Changes run one at a time. Nothing here adds a slot.
 */
import type { IncarnationId, SlotName } from '@witan/core';
import { nodeIdOf, type MembershipChange } from '@witan/state-machine';
import type { ConsensusEngine, EngineStatus } from '../engine/consensus-engine.ts';
import type { PeerIdentity } from '../identity.ts';
import { Challenges } from './challenges.ts';
import type { ChangeLock } from './change-lock.ts';
import { nextDeparture } from './departures.ts';
import type { JoinRefusal, JoinRequest } from './join.ts';
import type { MemberLiveness } from './liveness.ts';
import { encodeMembershipContext } from './membership-context.ts';
import type { Refusals } from './refusals.ts';
import type { VersionGate } from './versions.ts';

/** Dependencies of `Admission`. */
export interface AdmissionOptions {
  readonly engine: ConsensusEngine;
  /** The slots that the replicated state has: no other one can have a member (I2). */
  readonly slots: () => readonly SlotName[];
  /** Whether a manifest is active. Until then, all measured slot lists must agree. */
  readonly hasManifest: () => boolean;
  readonly admitsBeforeManifest?: boolean;
  /** Members as applied here. */
  readonly members: () => readonly PeerIdentity[];
  /** Returns the reason why a change would violate I2, or undefined if it is allowed. */
  readonly check: (change: MembershipChange) => string | undefined;
  /** The state version that a joining replica must support. */
  readonly versions: Pick<VersionGate, 'floor' | 'settle'>;
  readonly isRetired: (incarnation: IncarnationId) => boolean;
  readonly liveness: MemberLiveness;
  readonly changes: ChangeLock;
  /** Hands leadership to a member that stays; it may take several calls. */
  readonly stepDown: () => void;
  /** Called on every request from a clone, a zombie or an impostor. */
  readonly onRefused: Refusals['note'];
  readonly timeoutMs: number;
  readonly onEvent: (event: string, fields: Readonly<Record<string, string | number>>) => void;
}

/** The result of a join request. */
export type AdmissionAnswer =
  | { readonly kind: 'admitted' }
  | { readonly kind: 'not-leader' }
  | { readonly kind: 'busy'; readonly code: string }
  | { readonly kind: 'refused'; readonly code: JoinRefusal; readonly needed?: number };

/** Maximum number of entries by which a learner may lag the commit index when it is promoted. */
export const CAUGHT_UP_ENTRIES = 64;

/** On the leader, admits joining replicas and removes the members of removed slots. */
export class Admission {
  readonly #options: AdmissionOptions;
  readonly #challenges = new Challenges();

  constructor(options: AdmissionOptions) {
    this.#options = options;
  }

  /** Call at regular intervals. Updates liveness and makes the membership changes that are due. */
  async tick(): Promise<void> {
    const { engine, liveness, changes } = this.#options;
    const status = engine.status();
    liveness.tick(status);
    this.#findClones(status);
    if (status.role !== 'leader' || status.configuration.votersOutgoing.length > 0) return;
    if (changes.isHeld) return;
    if (!(await this.#swapNext(status))) await this.#takeOutNext(status);
  }

  /**
   * @param from the identity that the channel authenticated; must match the request
   * @throws ReplicaError if the change could not be completed
   */
  async admit(request: JoinRequest, from: IncarnationId): Promise<AdmissionAnswer> {
    const refusal = this.#refusal(request, from);
    if (refusal !== undefined) return this.#refuse(refusal, request.self, from);
    const { engine, timeoutMs } = this.#options;
    const status = engine.status();
    if (status.role !== 'leader') {
      // A clone of the leader never asks the leader, because they share a slot.
      const leader = this.#options.members().find(({ nodeId }) => nodeId === status.leaderId);
      if (leader?.slot === request.self.slot) this.#challenges.note(request.self, leader.nodeId);
      return { kind: 'not-leader' };
    }
    // Only a leader confirmed by a quorum may decide on the current membership (I5).
    await engine.readBarrier({ timeoutMs });
    this.#options.versions.settle(status.term);
    const misfit = this.#misfit(request);
    if (misfit !== undefined) return this.#refuse(misfit, request.self, from);
    const self = request.self;
    const { hasManifest, admitsBeforeManifest } = this.#options;
    if (!hasManifest() && admitsBeforeManifest !== true) return this.#beforeManifest(self);
    if (this.#options.members().some((peer) => peer.incarnation === self.incarnation)) {
      return { kind: 'admitted' };
    }
    return this.#change(() => this.#addLearner(self));
  }

  /** Only founders get the seed, so that the first manifest can check all its holders (I12). */
  #beforeManifest({ slot, incarnation }: PeerIdentity): AdmissionAnswer {
    const { engine, members, liveness } = this.#options;
    const founder = members().find((peer) => peer.slot === slot);
    if (founder?.incarnation === incarnation) return busy('GENESIS_PENDING');
    const isLive = founder !== undefined && liveness.isLive(founder, engine.status());
    return busy(isLive ? 'SLOT_HELD_BY_LIVE_INCARNATION' : 'FOUNDER_LOST');
  }

  /** Swaps in one learner that has caught up, if there is one whose slot is free. */
  async #swapNext(status: EngineStatus): Promise<boolean> {
    const ready = this.#learnerToSwap(status);
    if (ready === undefined) return false;
    await this.#change(() => this.#swap(ready));
    return true;
  }

  /** Takes out one member of a slot that owners have removed. */
  async #takeOutNext(status: EngineStatus): Promise<void> {
    const { engine, slots, members, liveness, timeoutMs, onEvent } = this.#options;
    const next = nextDeparture({
      slots: slots(),
      members: members(),
      configuration: status.configuration,
      self: status.nodeId,
      isReady: (nodeId) => this.#isReady(nodeId, status),
    });
    if (next.kind === 'step-down' && liveness.isSettled(engine.status().term))
      this.#options.stepDown();
    if (next.kind !== 'take-out') return;
    const { peer, votes } = next;
    await this.#change(async () => {
      const { voters, learners } = status.configuration;
      const violation = this.#options.check({
        voters: voters.filter((id) => id !== peer.nodeId),
        votersOutgoing: votes ? voters : [],
        learners: learners.filter((id) => id !== peer.nodeId),
      });
      if (violation !== undefined) return busy(violation);
      const context = encodeMembershipContext([]);
      const change = { addLearners: [], promote: [], remove: [peer.nodeId], context };
      await engine.changeMembership({ ...change, removesVoter: votes }, { timeoutMs });
      const fields = { peer: peer.slot, incarnation: peer.incarnation };
      onEvent('member of a removed slot removed', fields);
      return { kind: 'admitted' };
    });
  }

  /** Refuses joining replicas whose slot's holder has sent messages since their request. */
  #findClones(status: EngineStatus): void {
    const { role, nodeId: self, leaderId, leaderHeard, progress } = status;
    const heardOf = (nodeId: number): number | undefined => {
      if (role !== 'leader') return nodeId === leaderId ? leaderHeard : undefined;
      return nodeId === self ? this.#options.liveness.ticksInTerm : progress.get(nodeId)?.heard;
    };
    for (const clone of this.#challenges.tick(heardOf)) this.#options.onRefused('clone', clone);
  }

  #isReady(nodeId: number, status: EngineStatus): boolean {
    if (nodeId === status.nodeId) return true;
    const peer = this.#options.members().find((member) => member.nodeId === nodeId);
    const matchIndex = status.progress.get(nodeId)?.matchIndex ?? 0;
    const isCaughtUp = matchIndex + CAUGHT_UP_ENTRIES >= status.commitIndex;
    return peer !== undefined && isCaughtUp && this.#options.liveness.isResponding(peer, status);
  }

  #refuse(code: JoinRefusal, self: PeerIdentity, incarnation: IncarnationId): AdmissionAnswer {
    const { slot, version: found = 0 } = self;
    if (code === 'VERSION_TOO_OLD') {
      const { floor: needed } = this.#options.versions;
      this.#options.onRefused('version', { slot, incarnation }, { code, found, needed });
      return { kind: 'refused', code, needed };
    }
    const kind = code === 'INCARNATION_RETIRED' ? 'zombie' : 'slot';
    // Before the first manifest, a different slot list is only a configuration error.
    if (kind === 'zombie' || this.#options.hasManifest()) {
      this.#options.onRefused(kind, { slot, incarnation }, { code });
    }
    return { kind: 'refused', code };
  }

  #refusal(request: JoinRequest, from: IncarnationId): JoinRefusal | undefined {
    const { self } = request;
    if (self.incarnation !== from || self.nodeId !== nodeIdOf(from)) return 'IDENTITY_MISMATCH';
    if (this.#options.isRetired(from)) return 'INCARNATION_RETIRED';
    const namesake = this.#options.members().find((peer) => peer.nodeId === self.nodeId);
    if (namesake !== undefined && namesake.incarnation !== from) return 'NODE_ID_TAKEN';
    return undefined;
  }

  /**
   * The measured slot lists must agree as long as the cluster can be bootstrapped again. After
   * that, owners decide which slots exist (docs/development/decisions.md). The joining replica's
   * list must still include its own slot, or the host could have chosen the slot.
   */
  #misfit({ self, slots }: JoinRequest): JoinRefusal | undefined {
    const approved = this.#options.slots();
    const agrees = this.#options.hasManifest()
      ? slots.includes(self.slot)
      : slots.join(',') === approved.join(',');
    if (!agrees) return 'SLOTS_DIFFER';
    if (!approved.includes(self.slot)) return 'SLOT_UNKNOWN';
    return (self.version ?? 0) < this.#options.versions.floor ? 'VERSION_TOO_OLD' : undefined;
  }

  async #addLearner(self: PeerIdentity): Promise<AdmissionAnswer> {
    const { engine, timeoutMs, onEvent, versions } = this.#options;
    const status = engine.status();
    if (status.configuration.votersOutgoing.length > 0) return busy('SWAP_UNDER_WAY');
    // Check again: a version may have been activated while waiting. Nothing waits after this.
    if ((self.version ?? 0) < versions.floor) return busy('VERSION_CHANGES');
    const holders = this.#options.members().filter((peer) => peer.slot === self.slot);
    const live = holders.find((peer) => this.#options.liveness.isLive(peer, status));
    if (live !== undefined) {
      this.#challenges.note(self, live.nodeId);
      return busy('SLOT_HELD_BY_LIVE_INCARNATION');
    }
    const { voters, learners } = status.configuration;
    const stale = holders.map((peer) => peer.nodeId).filter((id) => learners.includes(id));
    const kept = learners.filter((id) => !stale.includes(id));
    const violation = this.#options.check({
      voters,
      votersOutgoing: [],
      learners: [...kept, self.nodeId],
      added: [self],
    });
    if (violation !== undefined) return busy(violation);
    await engine.changeMembership(
      {
        addLearners: [self.nodeId],
        promote: [],
        remove: stale,
        context: encodeMembershipContext([self]),
      },
      { timeoutMs },
    );
    const admitted = this.#options.members().some((peer) => peer.nodeId === self.nodeId);
    if (!admitted) return busy('CHANGE_VOID');
    onEvent('joining replica admitted as a learner', {
      peer: self.slot,
      incarnation: self.incarnation,
    });
    return { kind: 'admitted' };
  }

  async #swap(learner: PeerIdentity): Promise<AdmissionAnswer> {
    const { engine, timeoutMs, onEvent } = this.#options;
    const status = engine.status();
    const holders = this.#holdersOf(learner, status);
    if (holders.some((peer) => this.#options.liveness.isLive(peer, status)))
      return busy('SLOT_HELD_BY_LIVE_INCARNATION');
    // Empty for a vacant slot: the slot list in the state is the owners' approval (I2).
    const left = holders.map(({ nodeId }) => nodeId);
    const { voters, learners } = status.configuration;
    const violation = this.#options.check({
      voters: [...voters.filter((id) => !left.includes(id)), learner.nodeId],
      votersOutgoing: voters,
      learners: learners.filter((id) => id !== learner.nodeId),
    });
    if (violation !== undefined) return busy(violation);
    await engine.changeMembership(
      {
        addLearners: [],
        promote: [learner.nodeId],
        remove: left,
        context: encodeMembershipContext([]),
      },
      { timeoutMs },
    );
    const fields = { peer: learner.slot, incarnation: learner.incarnation };
    onEvent(left.length === 0 ? 'vacant slot filled' : 'joining replica promoted to voter', fields);
    return { kind: 'admitted' };
  }

  #learnerToSwap(status: EngineStatus): PeerIdentity | undefined {
    return this.#options.members().find((peer) => {
      if (!status.configuration.learners.includes(peer.nodeId)) return false;
      if (!this.#options.slots().includes(peer.slot)) return false;
      const progress = status.progress.get(peer.nodeId);
      const caughtUp = (progress?.matchIndex ?? 0) + CAUGHT_UP_ENTRIES >= status.commitIndex;
      const isHeard = (progress?.heard ?? 0) > 0 && this.#options.liveness.isLive(peer, status);
      if (!caughtUp || progress?.matchIndex === 0 || !isHeard) return false;
      // A learner whose slot's holder came back must not keep others waiting.
      return !this.#holdersOf(peer, status).some((holder) =>
        this.#options.liveness.isLive(holder, status),
      );
    });
  }

  /** Voters of the learner's slot. */
  #holdersOf(learner: PeerIdentity, status: EngineStatus): readonly PeerIdentity[] {
    return this.#options
      .members()
      .filter(
        ({ slot, nodeId }) => slot === learner.slot && status.configuration.voters.includes(nodeId),
      );
  }

  async #change(run: () => Promise<AdmissionAnswer>): Promise<AdmissionAnswer> {
    return (await this.#options.changes.run(run)) ?? busy('SWAP_UNDER_WAY');
  }
}

function busy(code: string): AdmissionAnswer {
  return { kind: 'busy', code };
}
