/** A leader whose host lies about the time (I5). */
import { describe, expect, it } from 'vitest';
import { incarnationId, slotName, unixMillis } from '@witan/core';
import type { PeerIdentity } from '@witan/replica';
import { ClockWatch, type WatchedCluster } from '../../src/services/clock-watch.ts';

const NOW_MS = Date.UTC(2026, 0, 2);
const YEAR_MS = 365 * 86_400_000;

function peer(nodeId: number): PeerIdentity {
  const incarnation = incarnationId(String(nodeId).repeat(64));
  const slot = slotName(`witan-${nodeId}`);
  return { nodeId, slot, incarnation, address: `witan-${nodeId}:7070`, version: 1 };
}

/** @param offsets by which others are ahead of the leader, node 1; undefined: no answer */
async function successorOf(
  offsets: readonly (number | undefined)[],
  role: 'leader' | 'voter' = 'leader',
): Promise<{ readonly slot: string | undefined; readonly moved: readonly number[] }> {
  const moved: number[] = [];
  const members = [peer(1), ...offsets.map((_, at) => peer(at + 2))];
  const cluster = {
    status: () => ({ role }),
    members: () => members,
    engine: {
      status: () => ({ nodeId: 1, configuration: { voters: members.map((one) => one.nodeId) } }),
      transferLeadership: (nodeId: number) => moved.push(nodeId),
    },
  } as unknown as WatchedCluster;
  const watch = new ClockWatch({
    cluster: () => cluster,
    read: async ({ nodeId }) => {
      const offset = offsets[nodeId - 2];
      if (offset === undefined) throw new Error('no answer');
      return await Promise.resolve(NOW_MS + offset);
    },
    clock: { now: () => unixMillis(NOW_MS) },
    log: { warn: () => undefined },
  });
  try {
    return { slot: await watch.look(), moved };
  } finally {
    watch.stop();
  }
}

describe('the clock of a leader', () => {
  it.each([
    ['ahead by a year', [-YEAR_MS, -YEAR_MS - 2_000]],
    ['behind by an hour, one of five dead', [3_600_000, undefined, 3_601_000, 3_599_000]],
  ])('that is %s by a majority lets a replica lead that agrees with it', async (_name, offsets) => {
    const { slot, moved } = await successorOf(offsets);
    expect(slot).toBe('witan-2');
    expect(moved).toEqual([2]);
  });

  it.each([
    ['agrees with the others', [100, -2_000]],
    ['is contradicted by one of two', [YEAR_MS, 0]],
    ['is contradicted by both, who disagree', [YEAR_MS, -YEAR_MS]],
    ['is contradicted by one while the other is away', [YEAR_MS, undefined]],
    ['is compared with times that no calendar has', [1e18, 1e18]],
  ])('stays where it %s', async (_name, offsets) => {
    expect(await successorOf(offsets)).toEqual({ slot: undefined, moved: [] });
  });

  it('matters to a leader alone', async () => {
    expect((await successorOf([YEAR_MS, YEAR_MS], 'voter')).moved).toEqual([]);
  });
});
