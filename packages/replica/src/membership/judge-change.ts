/**
 * Decides whether the cluster keeps a live quorum after a manifest update or a slot change (I14).
 * A pure function of the leader's view.
 */
import type { SlotName } from '@witan/core';
import type { PeerIdentity } from '../identity.ts';
import type { StopFacts } from './judge-stop.ts';

/** The effect of a change on the members. */
export interface MemberChange {
  /** The slots after the change. */
  readonly slots: readonly SlotName[];
  /** Whether the manifest after the change accepts a member. */
  readonly accepts: (member: PeerIdentity) => boolean;
}

/** A set of voters that would be left without a majority. */
export interface QuorumLoss {
  /** The quorum size. */
  readonly needed: number;
  /** Voters that would keep working. */
  readonly ready: readonly SlotName[];
  /** Voters that are running, but that the manifest does not accept. */
  readonly excluded: readonly SlotName[];
  /** Voters that are unreachable, far behind, or about to stop. */
  readonly down: readonly SlotName[];
}

/** @returns undefined if every configuration from now to the final one has a quorum */
export function quorumLossOf(change: MemberChange, facts: StopFacts): QuorumLoss | undefined {
  const { voters, votersOutgoing } = facts.configuration;
  const membersOf = (ids: readonly number[]): readonly PeerIdentity[] =>
    facts.members.filter(({ nodeId }) => ids.includes(nodeId));
  const current = membersOf(voters);
  // The leader may still promote a learner into a vacant slot before it notices its exclusion.
  const incoming = facts.members.filter(
    (peer) => !current.some(({ slot }) => slot === peer.slot) && !change.accepts(peer),
  );
  const final = [...current, ...incoming].filter(({ slot }) => change.slots.includes(slot));
  return [current, ...(votersOutgoing.length > 0 ? [membersOf(votersOutgoing)] : []), final]
    .map((group) => countVoters(group, change, facts))
    .find(({ ready, needed }) => ready.length < needed);
}

function countVoters(
  voters: readonly PeerIdentity[],
  { accepts }: MemberChange,
  { isReady, heldMs }: StopFacts,
): QuorumLoss {
  const isUp = ({ nodeId }: PeerIdentity): boolean => isReady(nodeId) && heldMs(nodeId) === 0;
  const slotsWhere = (holds: (voter: PeerIdentity) => boolean): readonly SlotName[] =>
    voters
      .filter(holds)
      .map(({ slot }) => slot)
      .toSorted();
  return {
    needed: Math.floor(voters.length / 2) + 1,
    ready: slotsWhere((voter) => isUp(voter) && accepts(voter)),
    excluded: slotsWhere((voter) => isUp(voter) && !accepts(voter)),
    down: slotsWhere((voter) => !isUp(voter)),
  };
}
