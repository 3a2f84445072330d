/** Intel's `early` collateral can rate a platform as outdated that its `standard` one accepts. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { healthyTdReport } from '@witan/attestation/testing';
import { fromHex, unixMillis, utf8 } from '@witan/core';
import {
  addEndorsementsBytes,
  encodeEndorsementList,
  EndorsementInventory,
  endorsementSettings,
  openEndorsements,
  type CachedItem,
} from '@witan/evidence';
import { createIntelVendor } from '@witan/evidence/testing';
import type { FirstOwners } from '@witan/manifest';
import { approvalOf, testKey, type TestKey } from '@witan/manifest/testing';
import type { EventLog } from '@witan/telemetry';
import { assert, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { KeptEndorsements } from '../../src/evidence/kept-endorsements.ts';
import { endorsementService } from '../../src/services/endorsements.ts';

const { hierarchy } = createIntelVendor();
const identity = JSON.parse(new TextDecoder().decode(hierarchy.endorsements.qeIdentity)) as {
  issueDate: string;
};
const now = unixMillis(Date.parse(identity.issueDate) + 1000);

function collateral(tcbEvaluationDataNumber: number): readonly CachedItem[] {
  const { answers } = createIntelVendor({
    keys: hierarchy.keys,
    qeIdentity: { tcbEvaluationDataNumber },
  });
  const body = answers('/tdx/certification/v4/qe/identity')?.body ?? utf8('');
  const issuerChain = hierarchy.endorsements.qeIdentityIssuerChain ?? utf8('');
  return [{ content: { key: 'intel-qe-identity', issuerChain, body }, fetchedAt: now }];
}

const [standard, early] = [collateral(18), collateral(19)];
const [alice, eve] = [testKey(), testKey()];
const BINDING = new Uint8Array(32);
const firstOwners: FirstOwners = {
  threshold: 1,
  owners: [
    {
      name: 'alice',
      keyKind: 'p256',
      publicKey: alice.spki,
      fingerprint: alice.fingerprint,
      roles: ['update'],
    },
  ],
};
let directory = '';

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'witan-collateral-'));
  return () => rm(directory, { recursive: true });
});

/** Starts a replica's store, after stopping the previous one. */
async function start(previous?: KeptEndorsements): Promise<KeptEndorsements> {
  await previous?.stop();
  const { store } = openEndorsements({
    settings: endorsementSettings({ 'endorsements-offline': true }, {}),
    profile: 'development',
    developmentRoots: [hierarchy.fingerprint],
    clock: { now: () => now },
    onEvent: () => undefined,
  });
  assert(store !== undefined);
  const own = { kind: 'tdx', quote: hierarchy.quote(healthyTdReport()), endorsements: {} } as const;
  const log = { info: () => undefined } as unknown as EventLog;
  const kept = new KeptEndorsements(new EndorsementInventory(store), own, directory, log);
  await kept.start();
  return kept;
}

async function push(
  kept: KeptEndorsements,
  items: readonly CachedItem[],
  key?: TestKey,
  binding = BINDING,
): Promise<string> {
  const approval = key && approvalOf(key, addEndorsementsBytes(binding));
  const signature = approval && {
    ...approval,
    ownerFingerprint: fromHex(approval.ownerFingerprint),
  };
  const add = endorsementService(kept, firstOwners).methods[0]?.handle as unknown as (
    request: object,
    call: object,
  ) => Promise<{ outcomes: string[] }>;
  const peer = { role: 'client', channelBinding: BINDING };
  return (await add({ items: encodeEndorsementList(items), signature }, { peer })).outcomes.join();
}

it('lets only a first owner change the variant, and keeps that over a restart', async () => {
  let kept = await start();
  expect(await push(kept, [...early, ...standard])).toBe('added,skipped');
  expect(await push(kept, standard, alice)).toBe('added');
  kept = await start(kept);
  expect(await push(kept, early)).toBe('skipped');
  expect(await push(kept, early, eve)).toBe('skipped');
  expect(await push(kept, early, alice, new Uint8Array(32).fill(1))).toBe('skipped');
  await kept.stop();
});

it('stores the choice of an unknown sender only once there is a manifest', async () => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  onTestFinished(() => void vi.useRealTimers());
  let kept = await start();
  for (const [items, hasManifest] of [
    [early, false],
    [standard, true],
  ] as const) {
    expect(await push(kept, items, eve)).toBe('added');
    kept.shareWith({
      list: () => [],
      hasManifest: () => hasManifest,
      send: () => Promise.resolve(),
    });
    vi.advanceTimersToNextTimer();
    kept = await start(kept);
  }
  expect(await push(kept, [...early, ...standard])).toBe('skipped,known');
  await kept.stop();
});
