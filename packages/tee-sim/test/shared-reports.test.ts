/** The production provider on slow SEV-SNP and TDX hardware, judged by the production verifier. */
import { randomBytes } from 'node:crypto';
import { setImmediate } from 'node:timers/promises';
import {
  appraise,
  AttestationError,
  BATCH_MEMBERS_MAX,
  batchMember,
  decodeEvidence,
  encodeEvidence,
  EVIDENCE_KINDS,
  hardwareOf,
  parseReferenceValues,
  VERIFIABLE_TYPES,
  withoutBatch,
  type Evidence,
} from '@witan/attestation';
import { testCrypto as crypto } from '@witan/attestation/testing';
import { concatBytes, unixMillis } from '@witan/core';
import { createTsmProvider, proveWith, type TsmFileSystem } from '@witan/evidence';
import { describe, expect, it } from 'vitest';
import { withEndorsements } from '../src/hardware/endorsed.ts';
import { timingOf, treeFileSystem, withTiming } from '../src/index.ts';
import { azureGuest } from '../testing/index.ts';

const reportData = (): Uint8Array => new Uint8Array(randomBytes(64));
const CURRENT = { role: 'replica', evidenceTypes: VERIFIABLE_TYPES };
const RELEASED = { role: 'replica', evidenceTypes: EVIDENCE_KINDS };

function guestOn(tee: 'snp' | 'tdx') {
  const { hardware } = azureGuest({ tee });
  const tree = treeFileSystem(hardware.tree);
  const reads = { total: 0, open: 0, openMax: 0 };
  const readFile: TsmFileSystem['readFile'] = async (path, bytesMax) => {
    if (path.endsWith('/outblob')) {
      reads.total += 1;
      reads.open += 1;
      reads.openMax = Math.max(reads.openMax, reads.open);
      await setImmediate();
      reads.open -= 1;
    }
    return await tree.readFile(path, bytesMax);
  };
  const bare = createTsmProvider({ fs: { ...tree, readFile }, accept: [tee] });
  const prove = proveWith(withEndorsements(bare, () => Promise.resolve(hardware.endorsements())));
  const collect = async (
    data = reportData(),
    verifier = CURRENT,
    { signal } = new AbortController(),
  ) => decodeEvidence(await prove(data, signal, verifier));
  return { reads, collect };
}

describe.each(['snp', 'tdx'] as const)('reports of %s', (tee) => {
  const values = hardwareOf(parseReferenceValues(azureGuest({ tee: `az-${tee}` }).values, ''));
  /** Whether the evidence is genuine and passes the check of its report data. */
  function covers(evidence: Evidence, expectedReportData: Uint8Array): boolean {
    const result = appraise(evidence, [values], {
      now: unixMillis(Date.now()),
      crypto,
      expectedReportData,
      revocation: 'required',
      developmentRoots: 'as-listed',
    });
    const checks = result.kind === 'accepted' ? result.checks : result.refusals[0]?.checks;
    return (
      checks?.some(({ code, passed }) => passed && /^(SNP|TDX)_REPORT_DATA/.test(code)) === true
    );
  }

  it('cover every member of a batch, and nobody else (I1)', async () => {
    const { collect, reads } = guestOn(tee);
    const [a, b, outsider] = [reportData(), reportData(), reportData()];
    const [first, second] = await Promise.all([collect(a), collect(b)]);
    expect([reads.total, covers(first, a), covers(second, b)]).toEqual([1, true, true]);
    for (const list of [[], [a], [b], [a, b], [a, b, outsider]]) {
      const others = list.map((one) => batchMember(one, crypto));
      expect(covers({ ...first, others }, outsider)).toBe(false);
    }
    const plain = withoutBatch({ evidence: first, reportData: a }, crypto);
    expect(plain.evidence).not.toHaveProperty('others');
    expect(covers(plain.evidence, plain.reportData)).toBe(true);
  });

  it('are made one at a time, and unshared for released verifiers', async () => {
    const { collect, reads } = guestOn(tee);
    const verifiers = [RELEASED, CURRENT, RELEASED, CURRENT, CURRENT];
    const sizes = verifiers.map(async (verifier) => {
      const data = reportData();
      const evidence = await collect(data, verifier);
      expect(covers(evidence, data)).toBe(true);
      return evidence.others?.length;
    });
    expect(await Promise.all(sizes)).toEqual([undefined, 2, undefined, 2, 2]);
    expect(reads).toMatchObject({ total: 3, openMax: 1 });
  });

  it('reach others while strangers ask for their own, and skip those who left', async () => {
    const { collect, reads } = guestOn(tee);
    const leaving = Array.from({ length: 50 }, () => new AbortController());
    const strangers = Promise.allSettled(
      leaving.map((one) => collect(reportData(), { ...RELEASED, role: 'client' }, one)),
    );
    await Promise.all([collect(), collect(reportData(), RELEASED)]);
    for (const one of leaving) one.abort();
    await strangers;
    await collect(reportData(), { ...RELEASED, role: 'client' });
    expect(reads.total).toBeLessThanOrEqual(5);
    expect(reads.openMax).toBe(1);
  });

  it('have one bounded encoding (I10)', async () => {
    const evidence = { ...(await guestOn(tee).collect()), endorsements: {} };
    const sharedWith = (count: number): Uint8Array =>
      encodeEvidence({ ...evidence, others: Array<string>(count).fill('ab'.repeat(32)) });
    const [single, shared] = [sharedWith(0), sharedWith(1)];
    expect(single).toEqual(encodeEvidence(evidence));
    expect(decodeEvidence(sharedWith(BATCH_MEMBERS_MAX - 1)).others).toHaveLength(255);
    const nested = concatBytes(shared.subarray(0, -single.length), shared);
    const empty = concatBytes(Uint8Array.of(1, 5, 0, 0, 0, 0), single);
    const cut = Array.from({ length: 64 }, (_, at) => shared.subarray(0, at));
    for (const bytes of [nested, empty, sharedWith(BATCH_MEMBERS_MAX), ...cut]) {
      expect(() => decodeEvidence(bytes)).toThrow(AttestationError);
    }
  });
});

describe('the simulated kernel', () => {
  it.each([
    ['', []],
    ['tdx', [1015, 2030, 3045, 4060, 5075]],
    ['snp', [8, 16, 24, 32, 40]],
    ['snp-throttled', [8, 16, 2024, 2032, 4040]],
  ])('delays five concurrent reads with the timing "%s"', async (name, expected) => {
    const waits: number[] = [];
    const time = { nowMs: () => 0, wait: (ms: number) => Promise.resolve(void waits.push(ms)) };
    const tree = treeFileSystem(azureGuest({ tee: 'snp' }).hardware.tree);
    const fs = withTiming(tree, timingOf({ WITAN_SIM_TIMING: name }), time);
    await Promise.all(
      Array.from({ length: 5 }, () => createTsmProvider({ fs }).collect(reportData())),
    );
    expect(waits).toEqual(expected);
  });

  it('refuses an unknown timing', () => {
    expect(() => timingOf({ WITAN_SIM_TIMING: 'slow' })).toThrow('timing');
  });
});
