/** The real client and audit service on a log with a small window, without a network. */
import { clusterId, epoch, generation, sha256Hex, unixMillis } from '@witan/core';
import { createSeed, deriveHistorySigningKey, nodeCrypto, spkiOf, systemClock } from '@witan/keys';
import {
  ManifestError,
  MerkleLog,
  NO_TRANSITION,
  openSparse,
  prunedBefore,
  type LeafEvent,
} from '@witan/manifest';
import { AuditArchive, AuditLog, LeafWindow } from '@witan/state-machine/testing';
import { PublicError, RemoteError } from '@witan/transport';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import {
  fetchLeaves,
  fetchReceipt,
  type LeafRange,
} from '../../../packages/client/src/owner/audit-log.ts';
import {
  consistencyOf,
  leavesOf,
  receiptOf,
} from '../../../packages/coordinator/src/services/owner/receipts.ts';
import { fetchRecordedChanges } from '../../../packages/client/src/owner/recorded-changes.ts';
import * as changes from '../../../packages/coordinator/src/services/owner/approved-changes.ts';
import { Signing } from '../../../packages/coordinator/src/services/trust/signing.ts';

const CLUSTER = clusterId('c1'.repeat(32));
const DIGEST = sha256Hex('ab'.repeat(32));
const seed = createSeed();
const RENEWAL: LeafEvent = {
  kind: 'release',
  serial: '5e'.repeat(16),
  workload: 'web',
  secrets: [],
};
const OPEN: LeafEvent = { kind: 'volume', action: 'open', volume: 'db/data/0', id: '', counter: 1 };
const UPDATE: readonly LeafEvent[] = [
  { kind: 'approval', owner: DIGEST, action: 'generation 100000' },
  { kind: 'approval', owner: DIGEST, action: 'generation 100000' },
  { kind: 'update', transitionHash: DIGEST, manifestDigest: DIGEST },
  { kind: 'revocation', workloads: ['orders'] },
];

/** Each change is followed by 251 entries of pods, so some span two pages. */
function logOf(changes: number, events = UPDATE, archiveBytes?: number): AuditLog {
  const limits = { tileLevel: 8, blockLevel: 12, leafHashesMax: 512, tiledLeavesMax: 2 ** 13 };
  const leaves = new LeafWindow(0, { leavesMax: 512, bytesMax: 2 ** 30 });
  const log = new AuditLog(nodeCrypto, { tree: new MerkleLog(nodeCrypto, limits), leaves });
  log.archive = new AuditArchive(archiveBytes);
  for (let at = 1; at <= changes; at += 1) {
    const place = { epoch: epoch(1), generation: generation(at), timeMs: unixMillis(at) };
    for (const event of events) log.append({ ...place, index: 2 * at, ...event }, 5);
    for (let pod = 0; pod < 251; pod += 1)
      log.append({ ...place, index: 2 * at + 1, ...(pod === 0 ? OPEN : RENEWAL) }, 5);
  }
  return log;
}

function clientOf(log: AuditLog, records: readonly { number: number }[] = []) {
  const floor = {
    clusterId: CLUSTER,
    epoch: epoch(1),
    commitIndex: 999,
    generation: 99,
    transitionHash: NO_TRANSITION,
  };
  const historyPublicKey = spkiOf(deriveHistorySigningKey(seed, CLUSTER));
  const machine = {
    log,
    historyPublicKey,
    floor: () => floor,
    manifest: {},
    slotChanges: [],
    rotations: { seeds: { number: 1 }, records, count: records.at(-1)?.number },
  };
  const engine = { readBarrier: () => Promise.resolve(999) };
  const cluster = { clusterId: CLUSTER, seeds: { of: () => seed }, engine, state: { machine } };
  const context = { replica: { cluster }, signing: new Signing(systemClock) } as never;
  const methods = {
    GetApprovedChanges: changes.approvedChangesOf,
    GetLeaves: leavesOf,
    GetReceipt: receiptOf,
    GetConsistency: consistencyOf,
  };
  const unary = ({ name }: { name: keyof typeof methods }, request: never) =>
    methods[name](context, request).catch((detail: unknown) => {
      if (!(detail instanceof PublicError)) throw detail;
      throw Object.assign(Object.create(RemoteError.prototype) as Error, { detail });
    });
  const attempt = { connection: { unary, peer: {} } } as never;
  return {
    changes: () => fetchRecordedChanges(attempt),
    receipt: (number: number) =>
      fetchReceipt(attempt, { kind: 'generation', generation: number }, nodeCrypto),
    async generations(range: LeafRange = {}) {
      const fetched = await fetchLeaves(
        attempt,
        { kinds: ['update'], ...range },
        {} as never,
        nodeCrypto,
      );
      return fetched.leaves.map(({ leaf }) => leaf.generation);
    },
  };
}

const from = (first: number, last: number): number[] =>
  Array.from({ length: last - first + 1 }, (_, at) => first + at);

it("lists and proves owners' changes after renewals have filled the window (I17)", async () => {
  const log = logOf(20);
  const client = clientOf(log);
  expect(log.leavesFrom).toBe(18 * 256);
  expect(await client.generations()).toEqual(from(1, 20));
  expect(await client.generations({ from: 300, to: 1000 })).toEqual([3, 4]);
  expect(await client.generations({ kinds: ['volume'] })).toEqual([20]);
  for (const number of from(1, 20))
    expect((await client.receipt(number)).leaf.generation).toBe(number);
  // The figure in docs/security/receipts.md.
  const bytes = log.archive.tiles.reduce((sum, tile) => sum + tile.bytes.byteLength, 0);
  expect(bytes / 19).toBeLessThan((32 * 2 ** 20) / 50_000);
});

it('drops the oldest changes beyond its size, and those that it can no longer prove', async () => {
  const small = clientOf(logOf(20, UPDATE, 2200));
  expect(await small.generations()).toEqual(from(17, 20));
  await expect(small.receipt(16)).rejects.toMatchObject({ detail: { code: 'LEAF_UNKNOWN' } });
  expect(await clientOf(logOf(50)).generations()).toEqual(from(18, 50));
});

it('sends large entries in pages of a limited size', async () => {
  const secrets = from(1, 256).map((version) => ({ name: 'a'.repeat(253), version }));
  const log = logOf(
    4,
    from(1, 20).map(() => ({ kind: 'secret', action: 'delete', secrets })),
  );
  expect(log.archived(0, 100_000).tree.byteLength).toBeLessThan(200_000);
  expect(await clientOf(log).generations({ kinds: ['secret'] })).toHaveLength(80);
});

it('refuses an altered archive (I6)', async () => {
  const log = logOf(5);
  const { tree } = log.archived(0, 10_000);
  const isAccepted = (at: number, mask: number): boolean => {
    const bytes = tree.map((byte, index) => (index === at ? byte ^ mask : byte));
    try {
      const { root } = openSparse({ start: 0, end: log.size, bytes }, nodeCrypto);
      return Buffer.compare(root, log.head().root) === 0;
    } catch (error) {
      if (error instanceof ManifestError) return false;
      throw error;
    }
  };
  fc.assert(
    fc.property(
      fc.nat(tree.length - 1),
      fc.nat(255),
      (at, mask) => isAccepted(at, mask) === (mask === 0),
    ),
    { numRuns: 1000 },
  );
  log.archive.tiles[0]?.bytes.fill(0, 60, 70);
  await expect(clientOf(log).generations()).rejects.toMatchObject({
    code: 'CLIENT_LOG_INCONSISTENT',
  });
});

it('pages through the latest rotation steps and requires all of them', async () => {
  const approvals = [{ ownerFingerprint: DIGEST, signature: new Uint8Array(300) }];
  const fields = { step: { target: 'sealing' }, transition: DIGEST, approvals, timeMs: 1 };
  const numbers = from(5001, 5000 + 4096);
  const records = numbers.map((number) => ({ ...fields, number, index: number }));
  const { rotations } = await clientOf(logOf(1), records).changes();
  expect(rotations.map(({ number }) => number)).toEqual(numbers);
  expect([rotations, rotations.slice(1)].map(prunedBefore)).toEqual([5000, 0]);
});

it("archives no deployer's release, so that none displaces the owners' changes (I17)", () => {
  const approval = { kind: 'approval', owner: DIGEST, action: 'deploy key: generation 9' } as const;
  const events = [approval, approval, approval, ...UPDATE.slice(2)];
  expect([logOf(8).archive.isEmpty, logOf(8, events).archive.isEmpty]).toEqual([false, true]);
});
