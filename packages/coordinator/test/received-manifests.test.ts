/** A manifest that is expensive to parse needs an owner's signature or share first (I10). */
import { generateKeyPairSync } from 'node:crypto';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { clusterId, sha256Hex, utf8, type Secret } from '@witan/core';
import {
  createSeed,
  dealShares,
  encodeShare,
  generateOwnerKeyPair,
  loadApprovalPublicKey,
  loadOwnerPrivateKey,
  nodeCrypto,
  openShare,
  signP256,
  spkiFingerprint,
  spkiOf,
} from '@witan/keys';
import {
  approvalBytes,
  encodeRecoveryHeader,
  manifestDigest,
  NO_TRANSITION,
} from '@witan/manifest';
import { requestKey } from '@witan/state-machine';
import { packManifest } from '@witan/transport';
import { measureJson } from '../src/json-size.ts';
import type { ServiceContext } from '../src/services/context.ts';
import { byApprovals, byShare, type CheckSender } from '../src/services/owner/manifest-senders.ts';
import { acceptableManifest } from '../src/services/owner/received-manifests.ts';

const CLUSTER = clusterId('c1'.repeat(32));
const HEAD = sha256Hex('7a'.repeat(32));
const objects = (count: number): Uint8Array => utf8(`[${'{},'.repeat(count)}{}]`);
const [LIGHT, HEAVY, HEAVIEST] = [objects(10_000), objects(30_000), objects(500_000)];
const PARSED = new Error('parsed');

function newOwner() {
  const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const fingerprint = spkiFingerprint(spkiOf(publicKey));
  const approve = (manifest: Uint8Array, previousTransition = HEAD) => {
    const subject = {
      clusterId: CLUSTER,
      previousTransition,
      manifestDigest: manifestDigest(manifest, nodeCrypto),
    };
    const signature = signP256(privateKey, approvalBytes(subject));
    return {
      requestKey: requestKey(new Uint8Array(16)),
      previousTransition,
      approvals: [{ ownerFingerprint: fingerprint, signature }],
    };
  };
  return {
    name: 'o',
    keyKind: 'p256',
    publicKey: spkiOf(publicKey),
    fingerprint,
    roles: ['update'],
    approve,
  };
}

function contextOf(state: object, more: object = {}): ServiceContext {
  const machine = {
    clusterId: CLUSTER,
    head: HEAD,
    transitions: [],
    resultOf: () => undefined,
    ...state,
  };
  const cluster = { engine: { readBarrier: () => Promise.resolve() }, state: { machine } };
  const parseManifest = (): never => {
    throw PARSED;
  };
  const signing = { confirmed: () => undefined };
  return {
    replica: { cluster },
    signing,
    crypto: nodeCrypto,
    parseManifest,
    ...more,
  } as unknown as ServiceContext;
}

/** `parsed`, or the code of the refusal that came before. */
async function outcome(
  context: ServiceContext,
  manifest: Uint8Array,
  check: CheckSender,
): Promise<unknown> {
  return acceptableManifest(context, await packManifest(manifest), check).catch(
    (error: { code: string }) => (Object.is(error, PARSED) ? 'parsed' : error.code),
  );
}

describe('a manifest with approvals', () => {
  const [owner, stranger] = [newOwner(), newOwner()];
  const send = (
    context: ServiceContext,
    manifest: Uint8Array,
    request: Parameters<typeof byApprovals>[1],
  ) => outcome(context, manifest, byApprovals(context, request));

  it('is parsed if it is light, or if one owner of the active manifest signed it', async () => {
    const context = contextOf({ manifest: { owners: [owner, newOwner()], updateThreshold: 2 } });
    const padded = utf8(' '.repeat(2_000_000));
    expect(await send(context, LIGHT, stranger.approve(LIGHT))).toBe('parsed');
    expect(await send(context, HEAVIEST, owner.approve(HEAVIEST))).toBe('parsed');
    expect(await send(context, HEAVY, stranger.approve(HEAVY))).toBe('APPROVAL_UNKNOWN_OWNER');
    expect(await send(context, padded, stranger.approve(padded))).toBe('APPROVAL_UNKNOWN_OWNER');
    expect(await send(context, HEAVY, owner.approve(LIGHT))).toBe('APPROVAL_SIGNATURE_INVALID');
    expect(await send(context, HEAVY, { ...owner.approve(HEAVY), approvals: [] })).toBe(
      'APPROVALS_TOO_FEW',
    );
    expect(await send(context, HEAVY, owner.approve(HEAVY, NO_TRANSITION))).toBe('CONFLICT');
  });

  it('can be retried by an owner whom it removed, but not replayed from the history', async () => {
    const request = stranger.approve(HEAVY, NO_TRANSITION);
    const transition = {
      previous: NO_TRANSITION,
      manifestDigest: manifestDigest(HEAVY, nodeCrypto),
      approvals: request.approvals,
    };
    const state = {
      manifest: { owners: [owner], updateThreshold: 1 },
      transitions: [{ transition }],
    };
    expect(await send(contextOf({ ...state, resultOf: () => ({}) }), HEAVY, request)).toBe(
      'parsed',
    );
    expect(await send(contextOf(state), HEAVY, request)).toBe('CONFLICT');
  });

  it('needs a first owner if it is the first, and is limited where there are none', async () => {
    const [open, bound] = [
      contextOf({}),
      contextOf({}, { firstOwners: { owners: [owner], threshold: 1 } }),
    ];
    expect(await send(bound, HEAVIEST, owner.approve(HEAVIEST, NO_TRANSITION))).toBe('parsed');
    expect(await send(bound, HEAVY, stranger.approve(HEAVY, NO_TRANSITION))).toBe(
      'FIRST_OWNERS_DIFFER',
    );
    expect(await send(open, HEAVY, stranger.approve(HEAVY, NO_TRANSITION))).toBe('parsed');
    expect(await send(open, HEAVIEST, stranger.approve(HEAVIEST, NO_TRANSITION))).toBe(
      'MANIFEST_TOO_LARGE',
    );
  });
});

it('parses a heavy manifest of a recovery only for a valid share', async () => {
  async function deal() {
    const pair = generateOwnerKeyPair();
    const owners = [spkiOf(loadApprovalPublicKey(pair.publicKeyPem))];
    const header = await dealShares({
      seed: createSeed(),
      clusterId: CLUSTER,
      resharing: 1,
      threshold: 1,
      owners,
    });
    const share = await openShare(
      header.shares[0]?.jwe ?? '',
      loadOwnerPrivateKey(pair.privateKeyPem),
    );
    return { headers: [encodeRecoveryHeader(header)], share: encodeShare(share) };
  }
  const [own, foreign] = [await deal(), await deal()];
  const send = (progress: object | undefined, share: Secret) => {
    const context = contextOf({}, { restore: { recoveryProgress: () => progress } });
    return outcome(context, HEAVY, byShare(context, share));
  };
  expect(await send(own, own.share)).toBe('parsed');
  expect(own.share.expose().some((byte) => byte !== 0)).toBe(true);
  expect(await send(own, foreign.share)).toMatch(/^KEYS_SHARE_/);
  expect(await send(undefined, own.share)).toBe('REPLICA_NOT_RECOVERING');
});

it('measures any JSON as a parser sees it', () => {
  function sizeOf(value: unknown): { containers: number; members: number; commas: number } {
    if (typeof value !== 'object' || value === null)
      return { containers: 0, members: 0, commas: 0 };
    const parts = Object.values(value).map(sizeOf);
    const sum = (key: keyof (typeof parts)[number]): number =>
      parts.reduce((all, one) => all + one[key], 0);
    return {
      containers: 1 + sum('containers'),
      members: (Array.isArray(value) ? 0 : parts.length) + sum('members'),
      commas: Math.max(0, parts.length - 1) + sum('commas'),
    };
  }
  const stringUnit = fc.constantFrom('"', '\\', '{', '[', ',', ':', 'a', 'ü');
  fc.assert(
    fc.property(fc.json({ stringUnit }), (text) => {
      expect(measureJson(utf8(text))).toEqual(sizeOf(JSON.parse(text)));
    }),
    { numRuns: 1000 },
  );
});
