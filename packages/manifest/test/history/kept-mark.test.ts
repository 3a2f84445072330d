import fc from 'fast-check';
import { expect, it } from 'vitest';
import {
  clusterId,
  epoch,
  generation,
  sha256Hex,
  slotName,
  unixMillis,
  type Sha256Hex,
} from '@witan/core';
import {
  decodeFloorCheckpoint,
  encodeFloorCheckpoint,
  FLOOR_KEEPER_GIVEN_UP,
  highWaterMarkBytes,
  isKeeperOverruled,
  floorCheckpointBytes,
  NO_TRANSITION,
  relationToKept,
  verifyFloorCheckpoint,
  type FloorCheckpoint,
  type Recovery,
  type SignedRecovery,
} from '../../src/index.ts';
import { codeOf, nodeCrypto, signWith, testKey } from '../../testing/index.ts';

const HISTORY = testKey();
const kept: FloorCheckpoint = {
  mark: {
    clusterId: clusterId('c1'.repeat(32)),
    epoch: epoch(3),
    commitIndex: 4711,
    generation: generation(7),
    transitionHash: sha256Hex('7a'.repeat(32)),
    timeMs: unixMillis(1_700_000_000_000),
    log: { size: 12, root: new Uint8Array(32).fill(5) },
  },
  recovery: sha256Hex('4e'.repeat(32)),
  writtenBy: slotName('witan-1'),
};

it('comes back as it was written, with its signature', () => {
  const signature = signWith(HISTORY, floorCheckpointBytes(kept));
  const signed = decodeFloorCheckpoint(encodeFloorCheckpoint({ kept, signature }));
  expect(signed).toEqual({ kept, signature });
  expect(verifyFloorCheckpoint(signed, [testKey().spki, HISTORY.spki], nodeCrypto)).toEqual(kept);
});

it('is refused under the key of another cluster, or with the signature of a plain mark', () => {
  const signature = signWith(HISTORY, floorCheckpointBytes(kept));
  const verify = (signed: Parameters<typeof verifyFloorCheckpoint>[0], key: Uint8Array) =>
    codeOf(() => verifyFloorCheckpoint(signed, [key], nodeCrypto));
  expect(verify({ kept, signature }, testKey().spki)).toBe('MARK_SIGNATURE_INVALID');
  const other = { ...kept, recovery: NO_TRANSITION };
  expect(verify({ kept: other, signature }, HISTORY.spki)).toBe('MARK_SIGNATURE_INVALID');
  const plain = signWith(HISTORY, highWaterMarkBytes(kept.mark));
  expect(verify({ kept, signature: plain }, HISTORY.spki)).toBe('MARK_SIGNATURE_INVALID');
});

it('reads any bytes, or refuses them as malformed', () => {
  const good = encodeFloorCheckpoint({ kept, signature: new Uint8Array(64) });
  const damaged = fc
    .tuple(fc.nat(good.byteLength - 1), fc.integer({ min: 1, max: 255 }))
    .map(([place, mask]) => good.map((byte, index) => (index === place ? byte ^ mask : byte)));
  fc.assert(
    fc.property(fc.oneof(damaged, fc.uint8Array({ maxLength: 900 })), (bytes) => {
      try {
        expect(encodeFloorCheckpoint(decodeFloorCheckpoint(bytes))).toEqual(bytes);
      } catch (error) {
        expect(error).toMatchObject({ code: 'RECORD_MALFORMED' });
      }
    }),
    { seed: 17, numRuns: 500 },
  );
});

/** A recovery as far as its place in the history goes. */
function opened(at: number, from: number, index: number, previous: Sha256Hex): SignedRecovery {
  const recovery: Recovery = {
    clusterId: kept.mark.clusterId,
    epoch: epoch(at),
    previous,
    from: {
      epoch: epoch(from),
      term: 1,
      index,
      generation: kept.mark.generation,
      transitionHash: kept.mark.transitionHash,
    },
    key: 'provider',
    owners: [],
    participants: [],
    acceptedMissing: [],
    timeMs: kept.mark.timeMs,
  };
  return { recovery, signature: new Uint8Array(64) };
}

const other = sha256Hex('0f'.repeat(32));
const { recovery } = kept;

it.each<[string, number, number, Sha256Hex, readonly SignedRecovery[], string]>([
  ['a later state', 3, 4712, recovery, [], 'covers'],
  ['the same state', 3, 4711, recovery, [], 'covers'],
  ['an earlier state', 3, 4710, recovery, [], 'behind'],
  ['the same epoch, opened again', 3, 9999, other, [], 'apart'],
  ['an earlier epoch', 2, 9999, other, [], 'apart'],
  ['an epoch from there', 4, 4712, other, [opened(4, 3, 4711, recovery)], 'covers'],
  ['an epoch from before', 4, 9999, other, [opened(4, 3, 4710, recovery)], 'apart'],
  ['an epoch from an earlier one', 4, 9999, other, [opened(4, 2, 9000, recovery)], 'apart'],
  ['an epoch from another opening', 4, 9999, other, [opened(4, 3, 9000, other)], 'apart'],
  [
    'the second epoch from there',
    7,
    9999,
    other,
    [opened(3, 1, 10, NO_TRANSITION), opened(5, 3, 4711, recovery), opened(7, 5, 4720, other)],
    'covers',
  ],
])('tells %s from the kept mark', (_, at, commitIndex, recoveryHead, recoveries, expected) => {
  const { clusterId: id } = kept.mark;
  const state = { clusterId: id, epoch: epoch(at), commitIndex, recoveryHead, recoveries };
  expect(relationToKept(state, kept)).toBe(expected);
  expect(relationToKept({ ...state, clusterId: clusterId('ee'.repeat(32)) }, kept)).toBe('apart');
});

it('knows that owners opened an epoch without the keeper, until it has a later one', () => {
  const signed = opened(4, 3, 1, recovery);
  const acceptedMissing = [FLOOR_KEEPER_GIVEN_UP];
  const without = { ...signed, recovery: { ...signed.recovery, acceptedMissing } };
  const state = {
    clusterId: kept.mark.clusterId,
    epoch: epoch(4),
    commitIndex: 2,
    recoveryHead: other,
    recoveries: [without],
  };
  const later = { ...kept, mark: { ...kept.mark, epoch: epoch(5) } };
  expect(isKeeperOverruled(state, kept)).toBe(true);
  expect(isKeeperOverruled(state, later)).toBe(false);
  expect(isKeeperOverruled({ ...state, recoveries: [signed] }, kept)).toBe(false);
});
