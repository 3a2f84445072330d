/** When `witan recover` and `witan backup restore` stop waiting for a missing state. */
import type { Client } from '@witan/client';
import { clusterId } from '@witan/core';
import { expect, it, onTestFinished, vi } from 'vitest';
import type { CommandContext } from '../../src/context.ts';
import { describeProgress } from '../../src/recovery/progress-text.ts';
import { watchRecovery, type RecoveryObservation } from '../../src/recovery/watch.ts';

const CLUSTER = clusterId('c1'.repeat(32));

function sealed(slot: string, answered: readonly string[], code: string, seed = 'shares'): object {
  const recovery = {
    seed,
    answered,
    best: { epoch: 2, generation: 1, index: 9, transitionHash: 'ab'.repeat(32) },
    expected: ['witan-0', 'witan-1', 'witan-2'],
    givenUp: [],
    shares: { received: 2, threshold: 2, owners: [], missing: [] },
    obstacle: { code, slots: code === 'STATE_MISSING' ? ['witan-0'] : [] },
  };
  return { kind: 'ok', status: { slot, phase: 'sealed', recovery } };
}

function leaderless(epoch: number): object {
  return { kind: 'ok', status: { slot: 'witan-0', phase: 'serving', leader: '', epoch } };
}

const waiting = (slot: string): object => sealed(slot, ['witan-1', 'witan-2'], 'STATE_MISSING');

/** Watches polls of these durations, after which the cluster serves. */
async function watch(late: object, pollsMs: readonly number[]): Promise<RecoveryObservation> {
  let nowMs = 0;
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
  onTestFinished(() => clock.mockRestore());
  const serving = { kind: 'ok', status: { phase: 'serving', leader: 'x', clusterId: CLUSTER } };
  const left = [...pollsMs];
  const getStatus = (): Promise<readonly object[]> => {
    const pollMs = left.shift();
    if (pollMs === undefined) return Promise.resolve([serving]);
    nowMs += pollMs;
    return Promise.resolve([late, waiting('witan-1'), waiting('witan-2')]);
  };
  const context = { printer: { note: () => undefined } } as unknown as CommandContext;
  const submitted = { owners: [], submitAgain: () => Promise.resolve() };
  const client = { getStatus } as unknown as Client;
  return await watchRecovery(context, client, CLUSTER, undefined, submitted);
}

it.each([
  ['is still decrypting its disk', sealed('witan-0', [], 'SEED_UNCONFIRMED', 'none'), true],
  ['has its state', sealed('witan-0', ['witan-0'], 'SHARES_MISSING', 'none'), true],
  ['is sending the new epoch to the others', leaderless(3), true],
  ['is still in the old epoch', leaderless(2), false],
  ['has lost its disk', waiting('witan-0'), false],
  ['is unreachable', { kind: 'failed' }, false],
])('with a replica that %s', async (_, late, waits) => {
  expect(await watch(late, [2_000, 2_000, 2_000, 2_000])).toMatchObject({ serving: waits });
  const { serving, view, slow } = await watch(late, [31_000]);
  expect(serving).toBe(false);
  const report = view && describeProgress(view, (owner) => owner, slow);
  expect(report?.includes('witan-0 may still be decrypting or sending its state')).toBe(waits);
});

it('does not give up on responses that have aged while one replica was slow', async () => {
  expect(await watch({ kind: 'failed' }, [100, 5_000])).toMatchObject({ serving: true });
});
