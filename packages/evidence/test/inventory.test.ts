/** Endorsements that move between stores, for evidence that carries none. */
import { afterEach, beforeEach, expect, it } from 'vitest';
import { AMD_ROOTS, INTEL_ROOTS, type Evidence } from '@witan/attestation';
import { healthyTdReport } from '@witan/attestation/testing';
import { concatBytes, unixMillis, utf8 } from '@witan/core';
import { openGatherer } from '../src/endorsements/store.ts';
import {
  decodeEndorsementList,
  encodeEndorsementList,
  EndorsementInventory,
  EndorsementsError,
  endorsementSettings,
  type EndorsementStoreOptions,
} from '../src/index.ts';
import { createIntelVendor } from '../testing/index.ts';
import { createBench, DAY_MS, type Bench } from './support/bench.ts';

let bench: Bench;
beforeEach(async () => {
  bench = await createBench();
}, 60_000);
afterEach(() => bench.close());

function open(offline = true, more: Partial<EndorsementStoreOptions> = {}) {
  const { url } = bench.mirror;
  const store = openGatherer({
    ...endorsementSettings({}, {}),
    ...more,
    offline,
    proxy: 'none',
    clock: { now: () => unixMillis(bench.nowMs) },
    baseUrls: { amdKds: url, intelPcs: url, intelCertificates: url },
    roots: {
      snp: { production: AMD_ROOTS, development: [bench.amd.authorities.fingerprint] },
      tdx: { production: INTEL_ROOTS, development: [bench.intel.hierarchy.fingerprint] },
    },
  });
  return Object.assign(new EndorsementInventory(store), { keeper: store.context.keeper });
}

const bare = (tee: 'snp' | 'tdx'): Evidence =>
  tee === 'snp'
    ? bench.amd.evidence()
    : { kind: 'tdx', quote: bench.intel.hierarchy.quote(healthyTdReport()), endorsements: {} };

async function fetched(tee: 'snp' | 'tdx') {
  const online = open(false);
  expect(await online.missingFor(bare(tee), Infinity)).toEqual([]);
  return decodeEndorsementList(encodeEndorsementList(online.items()));
}

it.each([
  ['snp', 'owner'],
  ['snp', 'copy'],
  ['tdx', 'owner'],
  ['tdx', 'copy'],
] as const)(
  'completes %s evidence offline, also after a restart (sender: %s)',
  async (tee, sender) => {
    const [items, first, restarted] = [await fetched(tee), open(), open()];
    expect(await first.missingFor(bare(tee), 0)).not.toEqual([]);
    expect(await first.add(items, sender)).toEqual(items.map(() => 'added'));
    expect(await first.add(items, sender)).toEqual(items.map(() => 'known'));
    await restarted.add(first.items(), 'copy');
    expect(await restarted.missingFor(bare(tee), 0)).toEqual([]);
    // Only an owner can silence the alert, or postpone a download.
    await first.missingFor(bare(tee), 0);
    expect(first.freshness()?.fetchedAt === bench.nowMs).toBe(sender === 'owner');
    expect(restarted.freshness()?.fetchedAt).toBeLessThan(bench.nowMs);
  },
);

it('completes its own evidence beyond the maximum age, until the CRL expires', async () => {
  const times = { fetchedAt: bench.nowMs, validUntil: bench.nowMs + 100 * DAY_MS };
  bench.mirror.fail('/crl', {
    kind: 'answer',
    body: bench.amd.crl({ nextUpdate: times.validUntil }),
  });
  const [items, store] = [await fetched('snp'), open()];
  await store.add(items, 'owner');
  bench.nowMs += 99 * DAY_MS;
  expect(await store.missingFor(bare('snp'), 0)).toEqual([]);
  bench.nowMs += 2 * DAY_MS;
  expect(store.freshness()).toBeUndefined();
  expect(await store.missingFor(bare('snp'), 0)).toEqual(['amd-crl/Milan/VCEK']);
  expect(store.freshness()).toEqual(times);
  expect(await open().add(items, 'owner')).toContain('expired');
});

it('keeps the newer of two CRLs, also if they arrive together', async () => {
  const crls = async () =>
    (await fetched('snp')).filter(({ content }) => content.key.includes('crl'));
  const older = await crls();
  const body = bench.amd.crl({ thisUpdate: bench.nowMs });
  bench.mirror.fail('/crl', { kind: 'answer', body });
  const [newer, store] = [await crls(), open()];
  await Promise.all([store.add(newer, 'owner'), store.add(older, 'owner')]);
  bench.nowMs += DAY_MS;
  const replayed = older.map((one) => ({ ...one, fetchedAt: unixMillis(bench.nowMs) }));
  expect(await store.add(replayed, 'owner')).toEqual(['known']);
  expect(store.items().map(({ content }) => content.body)).toEqual([new Uint8Array(body)]);
});

it('lets only an owner raise the TCB evaluation data number, until it expires', async () => {
  const standard = await fetched('tdx');
  const { answers } = bench.intel;
  const next = createIntelVendor({
    keys: bench.intel.hierarchy.keys,
    qeIdentity: {
      tcbEvaluationDataNumber: 99,
      nextUpdate: new Date(bench.nowMs + DAY_MS).toISOString().replace(/\.\d+/, ''),
    },
  });
  bench.mirror.answers = (path) => {
    const [answer, body] = [answers(path), next.answers(path)?.body];
    return answer && body && path.includes('identity') ? { ...answer, body } : answer;
  };
  const [early, member, store] = [await fetched('tdx'), open(), open()];
  const number = async () =>
    (await store.keeper.find({ kind: 'intel-qe-identity' }))?.item.version.tcbEvaluationDataNumber;
  await store.add(standard, 'owner');
  await member.add(early, 'owner');
  await store.add(member.items(), 'copy');
  expect(await number()).toBeLessThan(99);
  await store.add(early, 'owner');
  expect(await store.add(standard, 'owner')).toContain('superseded');
  expect(await number()).toBe(99);
  // Before it knows its owners, a replica lets a first owner correct the first document.
  const fresh = open();
  await fresh.add(early, 'copy');
  expect(await fresh.add(standard, 'copy')).not.toContain('added');
  expect(await fresh.add(standard, 'first-owner')).toContain('added');
  bench.nowMs += 2 * DAY_MS;
  await store.add(standard, 'owner');
  expect(await number()).toBeLessThan(99);
});

it('waits only once for a silent vendor if it has stored collateral', async () => {
  const store = open(false, { timer: bench.timer, fetch: () => new Promise(() => undefined) });
  await store.add(await fetched('tdx'), 'copy');
  for (const waitMs of [3_000, 0]) {
    expect(await store.missingFor(bare('tdx'), 3_000)).toEqual([]);
    expect(bench.timer.waits.splice(0)).toEqual([waitMs, waitMs]);
  }
});

it.each(['body', 'issuerChain'] as const)('refuses a document with a padded %s', async (part) => {
  const items = (await fetched('tdx')).filter(({ content }) => content.key.includes('identity'));
  const padded = (length: number) =>
    items.map(({ content, fetchedAt }) => {
      const bytes = concatBytes(content[part], utf8('\n'.repeat(length)));
      return { content: { ...content, [part]: bytes }, fetchedAt };
    });
  expect(await open().add([...padded(20_000), ...padded(2)], 'copy')).toEqual(['invalid', 'added']);
});

it('takes no altered item from a damaged list (I10)', async () => {
  const items = (await fetched('snp')).filter(({ content }) => content.key.includes('crl'));
  const bytes = encodeEndorsementList(items);
  for (let at = 0; at < bytes.length; at += at < 70 ? 1 : 61) {
    expect(() => decodeEndorsementList(bytes.subarray(0, at))).toThrow(EndorsementsError);
    const store = open();
    try {
      await store.add(decodeEndorsementList(bytes.with(at, (bytes[at] ?? 0) ^ 0x81)), 'owner');
    } catch (error) {
      if (!(error instanceof EndorsementsError)) throw error;
    }
    for (const { content } of store.items()) expect(content.body).toEqual(items[0]?.content.body);
  }
  expect(() => decodeEndorsementList(bytes, 0)).toThrow(EndorsementsError);
});
