/**
 * Decides whether a slot's process can stop without the cluster losing quorum. A pure function of
 * the leader's view, so that every case can be tested. Readiness is determined by the caller.
 */
import type { SlotName } from '@witan/core';
import type { Configuration } from '../engine/consensus-engine.ts';
import type { PeerIdentity } from '../identity.ts';

/** Why a slot may not stop now. */
export type StopRefusal =
  /** The cluster has no such slot, and no member of it. */
  | 'SLOT_UNKNOWN'
  /** A member is being replaced or removed: wait until that is done. */
  | 'SWAP_UNDER_WAY'
  /** Another slot holds the stop reservation: wait until its process is back. */
  | 'STOP_RESERVED'
  /** Too few of the other voters are reachable and have caught up. */
  | 'QUORUM_WOULD_BE_LOST';

/** The verdict and the facts behind it. */
export interface StopVerdict {
  readonly safe: boolean;
  /** Absent where it is safe. */
  readonly code?: StopRefusal;
  /** The quorum size. */
  readonly needed: number;
  /** Voters that would remain, reachable and caught up. */
  readonly ready: readonly SlotName[];
  /** Voters that would remain and are not. */
  readonly missing: readonly SlotName[];
  /** With STOP_RESERVED: the slot that may stop. */
  readonly holder?: SlotName;
  /**
   * Duration of the reservation in milliseconds: if safe, how long other slots are refused; with
   * STOP_RESERVED, the holder's maximum remaining time. Absent if nothing is reserved.
   */
  readonly reservedMs?: number;
}

/** The leader's view of the members. */
export interface StopFacts {
  readonly slots: readonly SlotName[];
  readonly members: readonly PeerIdentity[];
  readonly configuration: Configuration;
  /** Reachable and caught up. */
  readonly isReady: (nodeId: number) => boolean;
  /** Remaining milliseconds of the node's stop reservation; 0 if it has none. */
  readonly heldMs: (nodeId: number) => number;
  /** Whether the node has been told to shut down; undefined if it did not say. */
  readonly isLeaving: (nodeId: number) => boolean | undefined;
}

/** Decides by the active configuration, which stopping a process does not change. */
export function decideStop(slot: SlotName, facts: StopFacts): StopVerdict {
  const { members, configuration, isReady } = facts;
  const { voters, votersOutgoing, learners } = configuration;
  const needed = Math.floor(voters.length / 2) + 1;
  const rest = members.filter((peer) => voters.includes(peer.nodeId) && peer.slot !== slot);
  const slotsOf = (wanted: boolean): readonly SlotName[] =>
    rest.filter(({ nodeId }) => isReady(nodeId) === wanted).map((peer) => peer.slot);
  const counts = { needed, ready: slotsOf(true), missing: slotsOf(false) };
  const refuse = (code: StopRefusal): StopVerdict => ({ safe: false, code, ...counts });
  if (!facts.slots.includes(slot) && !members.some((peer) => peer.slot === slot)) {
    return refuse('SLOT_UNKNOWN');
  }
  // An unreachable learner is not joining: its process has exited.
  const isJoining = members.some(
    (peer) => peer.slot !== slot && learners.includes(peer.nodeId) && isReady(peer.nodeId),
  );
  if (votersOutgoing.length > 0 || isJoining) return refuse('SWAP_UNDER_WAY');
  const [holder] = rest
    .map(({ nodeId, slot: held }) => ({ holder: held, reservedMs: facts.heldMs(nodeId) }))
    .filter(({ reservedMs }) => reservedMs > 0);
  if (holder !== undefined) return { ...refuse('STOP_RESERVED'), ...holder };
  if (counts.ready.length < needed) return refuse('QUORUM_WOULD_BE_LOST');
  // Anybody can ask for a reservation, again and again. Replicas that are shutting down go first,
  // or they would all time out and stop together (I14).
  const waiting = rest.find(({ nodeId }) => facts.isLeaving(nodeId) === true);
  const yields = members.some(
    (peer) => peer.slot === slot && facts.isLeaving(peer.nodeId) === false,
  );
  if (waiting !== undefined && yields) return { ...refuse('STOP_RESERVED'), holder: waiting.slot };
  return { safe: true, ...counts };
}
