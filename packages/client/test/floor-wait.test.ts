/** When a change counts as held by the floor keeper (I13). */
import {
  clusterId,
  epoch,
  generation,
  sha256Hex,
  slotName,
  toBase64,
  unixMillis,
} from '@witan/core';
import { encodeFloorCheckpoint, NO_TRANSITION } from '@witan/manifest';
import { expect, it } from 'vitest';
import { waitUntilKept } from '../src/owner/floor-wait.ts';
import type { ReplicaStatus, StatusMark } from '../src/owner/status.ts';

/** A replica at index 10 of epoch 2, whose keeper holds the given place. */
function statusOf(
  keptEpoch: number,
  commitIndex: number,
  change: Partial<StatusMark> = {},
): ReplicaStatus {
  const mark = {
    clusterId: clusterId('c1'.repeat(32)),
    epoch: epoch(keptEpoch),
    commitIndex,
    generation: generation(2),
    transitionHash: sha256Hex('7a'.repeat(32)),
    timeMs: unixMillis(1_700_000_000_000),
    log: { size: 1, root: new Uint8Array(32) },
  };
  const kept = { mark, recovery: NO_TRANSITION, writtenBy: slotName('witan-0') };
  const keptMark = toBase64(encodeFloorCheckpoint({ kept, signature: new Uint8Array(64) }));
  const own = { confirmed: true, verified: true, epoch: 2, commitIndex: 10, ...change };
  return { mark: own, floorKeeper: { keptMark, failure: '' } } as ReplicaStatus;
}

it.each([
  ['the same index', statusOf(2, 10), 'kept'],
  ['an earlier index', statusOf(2, 9), 'not-kept'],
  ['a higher index of an earlier epoch', statusOf(1, 99), 'not-kept'],
  ['a replica without a quorum', statusOf(2, 10, { confirmed: false }), 'not-kept'],
  ['a replica of an unknown cluster', statusOf(2, 10, { verified: false }), 'not-kept'],
  ['no keeper', {} as ReplicaStatus, 'no-keeper'],
])('judges %s', async (_name, status, kind) => {
  expect(await waitUntilKept(() => Promise.resolve(status), 0, undefined)).toMatchObject({ kind });
});

it('does not chase certificates that are issued while it waits', async () => {
  const answers = [statusOf(2, 9), statusOf(2, 10, { commitIndex: 50 })];
  const ask = (): Promise<ReplicaStatus> =>
    Promise.resolve(answers.shift() ?? ({} as ReplicaStatus));
  expect(await waitUntilKept(ask, 60_000, undefined)).toEqual({ kind: 'kept' });
});
