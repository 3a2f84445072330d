/** Peer messages: what goes out comes back, and nothing else is believed. */
import { create } from '@bufbuild/protobuf';
import { describe, expect, it } from 'vitest';
import {
  epoch,
  generation,
  Secret,
  sha256Hex,
  slotName,
  clusterId,
  incarnationId,
  utf8,
} from '@witan/core';
import { APPROVAL_BYTES_MAX, NO_TRANSITION } from '@witan/manifest';
import { ExecuteRequestSchema, JoinResponseSchema, StandingSchema } from '@witan/protocol';
import type { JoinAnswer, PeerIdentity, PeerStatus } from '@witan/replica';
import { encodeCommand, nodeIdOf, requestKey } from '@witan/state-machine';
import { PeerNetwork } from '../src/peers/network.ts';
import { operationFromWire, operationToWire, plainToWire } from '../src/peers/operation-wire.ts';
import { Outbox } from '../src/peers/outbox.ts';
import {
  joinAnswerFromWire,
  joinAnswerToWire,
  standingFromWire,
  standingToWire,
  toNumber,
} from '../src/peers/wire.ts';
import { decodeResult, encodePlain, decodeAnswer } from '../src/peers/plain-answers.ts';
import type { Operation } from '../src/commands/operations.ts';

const incarnation = incarnationId('ab'.repeat(32));
const self: PeerIdentity = {
  nodeId: nodeIdOf(incarnation),
  slot: slotName('witan-0'),
  incarnation,
  address: 'host:1',
};

describe('the peer protocol', () => {
  it('carries standings', () => {
    const standing: PeerStatus = {
      kind: 'member',
      self,
      slots: [slotName('witan-0')],
      cluster: {
        clusterId: clusterId('cd'.repeat(32)),
        epoch: epoch(2),
        recoveryHash: sha256Hex('0f'.repeat(32)),
        appliedIndex: 7,
        members: [self],
        leader: self,
      },
    };
    expect(standingFromWire(standingToWire(standing))).toEqual(standing);
  });

  it('carries every answer to a newcomer, the seed among them (I1)', () => {
    const answers: JoinAnswer[] = [
      { kind: 'not-leader', leader: self },
      { kind: 'busy', code: 'SWAP_UNDER_WAY' },
      { kind: 'refused', code: 'SLOTS_DIFFER' },
    ];
    for (const answer of answers) {
      expect(joinAnswerFromWire(create(JoinResponseSchema, joinAnswerToWire(answer)))).toEqual(
        answer,
      );
    }
    const seed = new Secret(new Uint8Array(32).fill(7));
    const admitted = joinAnswerFromWire(
      create(
        JoinResponseSchema,
        joinAnswerToWire({
          kind: 'admitted',
          clusterId: clusterId('cd'.repeat(32)),
          epoch: epoch(1),
          recoveryHash: NO_TRANSITION,
          seed,
          slots: [slotName('witan-0')],
          members: [self],
          votes: true,
        }),
      ),
    );
    expect(admitted).toMatchObject({ kind: 'admitted', members: [self], votes: true });
    expect(admitted.kind === 'admitted' && admitted.seed.equals(seed)).toBe(true);
  });

  it('carries operations and results', () => {
    const approval = {
      ownerFingerprint: sha256Hex('11'.repeat(32)),
      signature: new Uint8Array(80),
    };
    const common = {
      kind: 'approve',
      requestKey: requestKey(new Uint8Array(16).fill(4)),
      previousTransition: sha256Hex('00'.repeat(32)),
      approval,
    } as const;
    const step = { target: 'secret', name: 'queue' } as const;
    const slots = [slotName('witan-0')];
    const operations: Operation[] = [
      { ...common, action: { kind: 'rotation', number: 3, step } },
      { ...common, action: { kind: 'slots', number: 2, slots } },
      { ...common, action: { kind: 'manifest', manifest: Uint8Array.of(7) } },
      { kind: 'withdraw', proposal: sha256Hex('12'.repeat(32)), revocation: approval },
      {
        kind: 'rotate',
        requestKey: requestKey(new Uint8Array(16).fill(3)),
        previousTransition: sha256Hex('00'.repeat(32)),
        number: 4,
        step: { target: 'root', step: 'activate', force: true },
        approvals: [
          { ownerFingerprint: sha256Hex('11'.repeat(32)), signature: new Uint8Array(64) },
        ],
      },
      {
        kind: 'set-manifest',
        requestKey: requestKey(new Uint8Array(16).fill(1)),
        manifest: Uint8Array.of(1, 2),
        previousTransition: sha256Hex('00'.repeat(32)),
        approvals: [
          { ownerFingerprint: sha256Hex('11'.repeat(32)), signature: new Uint8Array(64) },
        ],
      },
      {
        kind: 'issue',
        requestKey: requestKey(new Uint8Array(16).fill(2)),
        workload: 'web',
        spkiSha256: sha256Hex('22'.repeat(32)),
        evidenceSha256: sha256Hex('33'.repeat(32)),
        generation: generation(4),
        measurement: 'ab'.repeat(48),
        servedBy: slotName('witan-0'),
      },
    ];
    for (const operation of operations) {
      expect(operationFromWire(operationToWire(operation))).toEqual(operation);
    }
    const result = { kind: 'unknown-workload', workload: 'web' } as const;
    expect(decodeResult(encodePlain(result))).toEqual(result);
  });

  const forwarded = (value: Uint8Array): Operation =>
    operationFromWire(create(ExecuteRequestSchema, { operation: { case: 'command', value } }));

  it('carries a plain command as canonical bytes, but keeps the released message for it', () => {
    const operation: Operation = {
      kind: 'change-slots',
      requestKey: requestKey(new Uint8Array(16).fill(5)),
      previousTransition: NO_TRANSITION,
      number: 2,
      slots: [slotName('witan-0')],
      approvals: [{ ownerFingerprint: sha256Hex('11'.repeat(32)), signature: new Uint8Array(64) }],
    };
    expect(forwarded(plainToWire(operation))).toStrictEqual(operation);
    expect(operationToWire(operation).operation.case).toBe('changeSlots');
    expect(operationFromWire(operationToWire(operation))).toStrictEqual(operation);
  });

  it.each([
    { kind: 'set-manifest', manifest: Uint8Array.of(1) },
    { kind: 'change-slots', number: 0, slots: [] },
    { kind: 'rotate', number: 0, step: { target: 'sealing' } },
  ] as const)('refuses an oversized signature in $kind', (change) => {
    const signature = new Uint8Array(APPROVAL_BYTES_MAX + 1);
    const wire = operationToWire({
      ...change,
      requestKey: requestKey(new Uint8Array(16)),
      previousTransition: NO_TRANSITION,
      approvals: [{ ownerFingerprint: sha256Hex('11'.repeat(32)), signature }],
    });
    expect(() => operationFromWire(wire)).toThrow(
      expect.objectContaining({ code: 'APPROVAL_MALFORMED' }),
    );
  });

  it.each([
    [
      'a forwarded command that only the leader may create',
      () => forwarded(encodeCommand({ kind: 'use-version', version: 1, members: [] })),
    ],
    ['a standing of no kind', () => standingFromWire(create(StandingSchema, {}))],
    ['no standing', () => standingFromWire(undefined)],
    ['a join answer of no kind', () => joinAnswerFromWire(create(JoinResponseSchema, {}))],
    ['no operation', () => operationFromWire(create(ExecuteRequestSchema, {}))],
    [
      'an approval of no action',
      () =>
        operationFromWire(
          create(ExecuteRequestSchema, {
            operation: {
              case: 'approve',
              value: { requestKey: new Uint8Array(16), previousTransition: new Uint8Array(32) },
            },
          }),
        ),
    ],
    ['a number above 2^53', () => toNumber(2n ** 53n)],
    ['a result that is no object', () => decodeResult(Uint8Array.of(0x31))],
    ['a result that is no JSON', () => decodeResult(Uint8Array.of(0x7b))],
    ['a result of no kind', () => decodeResult(utf8('{"kind":"toString"}'))],
    ['a result without a field', () => decodeResult(utf8('{"kind":"unknown-workload"}'))],
    [
      'a record with a number for a text',
      () => decodeResult(utf8('{"kind":"issued","record":{"serial":7}}')),
    ],
    [
      'an answer to another question',
      () => decodeAnswer('members', encodePlain({ from: undefined, to: slotName('a'), term: 1 })),
    ],
  ])('refuses %s', (_, read) => {
    expect(read).toThrow(expect.objectContaining({ code: 'COORDINATOR_WIRE_MALFORMED' }) as Error);
  });
});

it('says which slot cannot be reached', async () => {
  const network = new PeerNetwork({
    self,
    addresses: new Map(),
    connect: () => Promise.reject(new Error('not reached')),
    cluster: () => undefined,
    onLost: () => undefined,
    onEvent: () => undefined,
  });
  const greeting = network.greet(slotName('witan-1'), { kind: 'new', self, slots: [self.slot] });
  await expect(greeting).rejects.toMatchObject({
    code: 'COORDINATOR_PEER_UNREACHABLE',
    fields: { slot: 'witan-1' },
  });
  expect(network.send(self, [], 'bulk')).toBe(false);
  network.close();
});

describe('an outbox', () => {
  it('gives everything in order, joined into batches', async () => {
    const outbox = new Outbox();
    for (let i = 0; i < 10; i += 1) outbox.push([Uint8Array.of(i)]);
    const iterator = outbox[Symbol.asyncIterator]();
    const first = await iterator.next();
    const batch: readonly Uint8Array[] = first.done === true ? [] : first.value;
    expect(batch.map(([byte]) => byte)).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
    outbox.push([Uint8Array.of(10)]);
    expect((await iterator.next()).value).toEqual([Uint8Array.of(10)]);
    outbox.close();
    expect((await iterator.next()).done).toBe(true);
  });

  it('gives large messages for several peers in separate turns, each peer’s in order', async () => {
    const [large, small] = [new Uint8Array(5 * 1024 * 1024), Uint8Array.of(1)];
    const events: string[] = [];
    const drain = async (peer: string): Promise<void> => {
      const outbox = new Outbox();
      outbox.push([large, small]);
      for await (const [message] of outbox) {
        events.push(`${peer} ${message === large ? 'large' : 'small'}`);
        if (message === small) outbox.close();
      }
    };
    setImmediate(() => {
      events.push('turn');
      setImmediate(() => events.push('turn'));
    });
    await Promise.all([drain('a'), drain('b')]);
    expect(events).toEqual(['turn', 'a large', 'a small', 'turn', 'b large', 'b small']);
  });

  it('drops what a peer does not take, instead of growing without bound (I10)', () => {
    const outbox = new Outbox();
    const large = new Uint8Array(64 * 1024 * 1024);
    expect(outbox.push([large])).toBe(true);
    expect(outbox.push([large])).toBe(true);
    expect(outbox.push([large])).toBe(false);
  });
});
