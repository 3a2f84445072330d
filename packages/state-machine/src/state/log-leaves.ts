/** Helpers that build audit log entries. Each command defines its own entries in `audit`. */
import { unixMillis, type Crypto } from '@witan/core';
import {
  recoveryHash,
  type Approval,
  type LeafEvent,
  type LeafMember,
  type LogLeaf,
  type SignedRecovery,
} from '@witan/manifest';
import type { MembershipResult, StateView } from './view.ts';

type StatePosition = Pick<StateView, 'epoch' | 'generation'>;

/** Returns one leaf per configuration change, including the exit from a joint configuration. */
export function leavesOfMembership(
  after: StatePosition & Pick<StateView, 'members'>,
  index: number,
  { added, removed }: MembershipResult,
): readonly LogLeaf[] {
  const voters = after.members.filter(({ role }) => role === 'voter').map(({ slot }) => slot);
  const event: LeafEvent = {
    kind: 'membership',
    added: added.map(memberOf),
    removed: removed.map(memberOf),
    voters: [...new Set(voters)].toSorted(),
  };
  return placed(after, index, 0, [event]);
}

export function leavesOfRecovery(
  after: StatePosition,
  index: number,
  { recovery }: SignedRecovery,
  crypto: Crypto,
): readonly LogLeaf[] {
  const { key, owners, participants, acceptedMissing, timeMs } = recovery;
  const hash = recoveryHash(recovery, crypto);
  const who = { key, owners, participants, acceptedMissing };
  return placed(after, index, timeMs, [{ kind: 'recovery', recoveryHash: hash, ...who }]);
}

/** Returns one `approval` event for each owner who approved `action`. */
export function approvedBy(approvals: readonly Approval[], action: string): readonly LeafEvent[] {
  return approvals.map(({ ownerFingerprint: owner }) => ({ kind: 'approval', owner, action }));
}

function memberOf({ slot, incarnation }: LeafMember): LeafMember {
  return { slot, incarnation };
}

/** Adds the log position and time to events. */
export function placed(
  { epoch, generation }: StatePosition,
  index: number,
  timeMs: number,
  events: readonly LeafEvent[],
): readonly LogLeaf[] {
  return events.map((event) => ({
    index,
    epoch,
    generation,
    timeMs: unixMillis(timeMs),
    ...event,
  }));
}
