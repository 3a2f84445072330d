/** When a member knows that its cluster can never have a majority again (I2). */
import { expect, it } from 'vitest';
import { incarnationId, slotName, type SlotName } from '@witan/core';
import type { PeerStatus, PeerStatusKind } from '../../src/discovery/peer-status.ts';
import { isStranded } from '../../src/discovery/probe-peers.ts';
import type { PeerIdentity } from '../../src/identity.ts';

const SLOTS = ['witan-0', 'witan-1', 'witan-2'].map(slotName);

function peer(nodeId: number, slot: number): PeerIdentity {
  const incarnation = incarnationId(String(nodeId).repeat(64));
  return { nodeId, slot: SLOTS[slot] as SlotName, incarnation, address: '', version: 1 };
}

const [former, self, leader, learner, newcomer] = [
  peer(1, 0),
  peer(2, 1),
  peer(3, 2),
  peer(4, 0),
  peer(5, 2),
] as const;

/** The learner waits to take the place of the former replica of its slot. */
function strandedBy(...answers: readonly (readonly [PeerIdentity, PeerStatusKind])[]): boolean {
  const own = {
    self,
    members: [former, self, leader, learner],
    configuration: { voters: [1, 2, 3], votersOutgoing: [], learners: [4] },
    isGivenUp: () => false,
  };
  const told = answers.map(([one, kind]): [SlotName, PeerStatus] => {
    return [one.slot, { kind, self: one, slots: SLOTS }];
  });
  return isStranded(own, new Map(told));
}

it('is stranded where the leader died while it let a newcomer in', () => {
  expect(strandedBy([learner, 'member'], [newcomer, 'sealed'])).toBe(true);
});

it('is not while the leader may come back, or lives', () => {
  expect(strandedBy([learner, 'member'])).toBe(false);
  expect(strandedBy([learner, 'member'], [leader, 'member'])).toBe(false);
  expect(strandedBy([former, 'member'], [newcomer, 'sealed'])).toBe(false);
});
