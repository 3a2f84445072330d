/** Snapshots in chunks: whole, resumed, and refused where something does not fit. */
import { createHash, randomBytes } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { create } from '@bufbuild/protobuf';
import { describe, expect, it } from 'vitest';
import { fromHex, incarnationId, slotName } from '@witan/core';
import {
  SendSnapshotRequestSchema,
  SendSnapshotResponseSchema,
  type SendSnapshotRequest,
  type SendSnapshotResponse,
} from '@witan/protocol';
import type {
  ArrivedSnapshot,
  PeerIdentity,
  SnapshotOutcome,
  SnapshotParcel,
  SnapshotTransfer,
} from '@witan/replica';
import { nodeIdOf } from '@witan/state-machine';
import { type ResponseStream } from '@witan/transport';
import { CHUNK_BYTES, SNAPSHOT_BYTES_MAX, WINDOW_BYTES } from '../src/peers/snapshot-chunks.ts';
import { SnapshotInbox } from '../src/peers/snapshot-in.ts';
import { sendSnapshot, type SnapshotOutOptions } from '../src/peers/snapshot-out.ts';
import { memberToWire } from '../src/peers/wire.ts';
import { nodeScheduler } from '../src/scheduler.ts';

const incarnation = incarnationId('ab'.repeat(32));
const self: PeerIdentity = {
  nodeId: nodeIdOf(incarnation),
  slot: slotName('witan-0'),
  incarnation,
  address: 'host:1',
};
const origin = { clusterId: fromHex('cd'.repeat(32)), epoch: 1n, self: memberToWire(self) };
const message = Uint8Array.of(1, 2, 3);
const hashOf = (bytes: Uint8Array): string => createHash('sha256').update(bytes).digest('hex');

interface Receiver {
  readonly inbox: SnapshotInbox;
  readonly arrived: ArrivedSnapshot[];
  nowMs: number;
}

function receiver(expects = true): Receiver {
  const arrived: ArrivedSnapshot[] = [];
  const made = { nowMs: 0 };
  const inbox = new SnapshotInbox({
    expects: () => expects,
    onArrived: (snapshot) => arrived.push(snapshot),
    scheduler: { monotonicMs: () => made.nowMs, after: () => () => undefined },
  });
  return Object.assign(made, { inbox, arrived });
}

function send(parcel: SnapshotParcel, open: SnapshotOutOptions['open']): SnapshotTransfer {
  return sendSnapshot({
    parcel,
    origin,
    open,
    onBroken: () => undefined,
    scheduler: nodeScheduler,
  });
}

/** Runs a transfer against an inbox; `breakAt` ends streams once they have carried so much. */
function transfer(
  state: Uint8Array,
  to: Receiver,
  breakAt: readonly number[] = [],
): {
  outcome: Promise<SnapshotOutcome>;
  starts: number[];
  seen: { aheadMax: number; sent: number };
} {
  const starts: number[] = [];
  const seen = { aheadMax: 0, sent: 0 };
  const breaks = [...breakAt];
  const open: SnapshotOutOptions['open'] = (requests) => {
    const breakAfter = breaks.shift();
    let held = 0;
    async function* counted(): AsyncGenerator<SendSnapshotRequest> {
      for await (const init of requests) {
        const request = create(SendSnapshotRequestSchema, init);
        const end = Number(request.offset) + request.chunk.byteLength;
        seen.sent += request.chunk.byteLength;
        seen.aheadMax = Math.max(seen.aheadMax, end - held);
        if (breakAfter !== undefined && end > breakAfter) throw new Error('line lost');
        yield request;
      }
    }
    async function* responses(): AsyncGenerator<SendSnapshotResponse> {
      let isFirst = true;
      for await (const { nextOffset } of to.inbox.receive(counted(), incarnation)) {
        if (isFirst) starts.push(Number(nextOffset));
        isFirst = false;
        held = Number(nextOffset);
        yield create(SendSnapshotResponseSchema, { nextOffset });
      }
    }
    const stream: ResponseStream<SendSnapshotResponse> = {
      cancel: () => undefined,
      [Symbol.asyncIterator]: responses,
    };
    return Promise.resolve(stream);
  };
  return { outcome: send({ message, state }, open).finished, starts, seen };
}

describe('a snapshot', () => {
  it.each([0, 1, CHUNK_BYTES, CHUNK_BYTES + 1, 2 * WINDOW_BYTES + CHUNK_BYTES - 1])(
    'of %i bytes arrives as it was sent, within the window',
    async (byteLength) => {
      const to = receiver();
      const state = randomBytes(byteLength);
      const { outcome, seen } = transfer(state, to);
      expect(await outcome).toBe('arrived');
      expect(to.arrived).toHaveLength(1);
      expect(hashOf(to.arrived[0]?.state ?? new Uint8Array(1))).toBe(hashOf(state));
      expect(to.arrived[0]?.message).toEqual(message);
      expect(seen.aheadMax).toBeLessThanOrEqual(WINDOW_BYTES + CHUNK_BYTES);
    },
  );

  it('goes on behind a broken stream where it stopped', async () => {
    const to = receiver();
    const state = randomBytes(40 * CHUNK_BYTES);
    const { outcome, starts, seen } = transfer(state, to, [10 * CHUNK_BYTES, 25 * CHUNK_BYTES]);
    expect(await outcome).toBe('arrived');
    expect(hashOf(to.arrived[0]?.state ?? new Uint8Array(1))).toBe(hashOf(state));
    expect(starts).toEqual([0, 10 * CHUNK_BYTES, 25 * CHUNK_BYTES]);
    // What was under way when a stream broke is all that travels twice.
    expect(seen.sent).toBeLessThanOrEqual(state.byteLength + 2 * WINDOW_BYTES);
  });

  it('is given up when it is cancelled', async () => {
    const open = () => Promise.reject(new Error('no way'));
    const parcel = { message, state: new Uint8Array(10) };
    const sent = send(parcel, open);
    sent.cancel();
    expect(await sent.finished).toBe('failed');
  });
});

describe('a receiver of snapshots', () => {
  const header = (more: object = {}) => ({
    header: { ...origin, transferId: new Uint8Array(16), message, sizeBytes: 100_000n, ...more },
  });
  const chunk = (offset: number, byteLength: number, crc?: number) => {
    const bytes = new Uint8Array(byteLength);
    const whole = crc32(new Uint8Array(offset + byteLength));
    return { offset: BigInt(offset), chunk: bytes, crc32: crc ?? whole };
  };
  const run = async (
    to: Receiver,
    requests: readonly object[],
    caller: string = incarnation,
  ): Promise<number[]> => {
    async function* all(): AsyncGenerator<SendSnapshotRequest> {
      for (const request of requests) yield create(SendSnapshotRequestSchema, request);
    }
    const offsets: number[] = [];
    for await (const { nextOffset } of to.inbox.receive(all(), caller)) {
      offsets.push(Number(nextOffset));
    }
    return offsets;
  };

  it.each([
    [
      'another sender than its channel proved (I1)',
      [header()],
      'IDENTITY_MISMATCH',
      'cd'.repeat(32),
    ],
    [
      'a size above the limit',
      [header({ sizeBytes: BigInt(SNAPSHOT_BYTES_MAX) + 1n })],
      'SNAPSHOT_TOO_LARGE',
    ],
    ['no header', [chunk(0, 10)], 'COORDINATOR_WIRE_MALFORMED'],
    ['a gap', [header(), chunk(CHUNK_BYTES, 100_000 - CHUNK_BYTES)], 'SNAPSHOT_UNEXPECTED'],
    ['a short chunk in the middle', [header(), chunk(0, 10)], 'SNAPSHOT_UNEXPECTED'],
    ['an empty chunk', [header(), chunk(0, 0)], 'SNAPSHOT_UNEXPECTED'],
    ['a wrong checksum', [header(), chunk(0, CHUNK_BYTES, 1)], 'SNAPSHOT_UNEXPECTED'],
    ['more than was announced', [header({ sizeBytes: 10n }), chunk(0, 11)], 'SNAPSHOT_UNEXPECTED'],
  ])('refuses %s', async (_, requests, code, caller: string = incarnation) => {
    const to = receiver();
    await expect(run(to, requests, caller)).rejects.toMatchObject({ code });
    expect(to.arrived).toEqual([]);
  });

  it('refuses whom it does not expect, before it sets memory aside', async () => {
    await expect(run(receiver(false), [header()])).rejects.toMatchObject({
      code: 'SNAPSHOT_UNEXPECTED',
    });
  });

  /** A sender begins, or comes back, and breaks off behind these chunks. */
  const sendFrom = (to: Receiver, digit: string, chunks = [chunk(0, CHUNK_BYTES)]) => {
    const other = incarnationId(digit.repeat(64));
    const peer = { ...self, incarnation: other, nodeId: nodeIdOf(other) };
    return run(to, [header({ self: memberToWire(peer) }), ...chunks], other);
  };

  it('takes what each of six leaders sends, one after the other', async () => {
    const to = receiver();
    for (const digit of '123456') expect(await sendFrom(to, digit)).toEqual([0, CHUNK_BYTES]);
    // More than that would be memory without a bound (I10).
    await expect(sendFrom(to, '7')).rejects.toMatchObject({ code: 'TOO_MANY_SNAPSHOTS' });
  });

  it('gives the places of transfers that stand still to a new sender', async () => {
    const to = receiver();
    for (const digit of '12345') await sendFrom(to, digit);
    to.nowMs = 3_000;
    await sendFrom(to, '6');
    to.nowMs = 4_000;
    expect(await sendFrom(to, '7')).toEqual([0, CHUNK_BYTES]);
    expect(await sendFrom(to, '6', [])).toEqual([CHUNK_BYTES]);
    expect(await sendFrom(to, '1', [])).toEqual([0]);
  });

  it('takes nothing more of a transfer that made way for another (I10)', async () => {
    const to = receiver();
    const gate = Promise.withResolvers<undefined>();
    async function* old(): AsyncGenerator<SendSnapshotRequest> {
      yield create(SendSnapshotRequestSchema, header());
      await gate.promise;
      yield create(SendSnapshotRequestSchema, chunk(0, CHUNK_BYTES));
    }
    const stream = to.inbox.receive(old(), incarnation);
    await stream.next();
    await run(to, [header({ transferId: new Uint8Array(16).fill(1) })]);
    gate.resolve(undefined);
    await expect(stream.next()).rejects.toMatchObject({ code: 'SNAPSHOT_UNEXPECTED' });
  });
});
