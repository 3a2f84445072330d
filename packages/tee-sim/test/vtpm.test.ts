/** The production provider on the simulated vTPM, judged by the production verifier. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import {
  appraise,
  AttestationError,
  BATCH_MEMBERS_MAX,
  batchMember,
  decodeEvidence,
  encodeEvidence,
  parseReferenceValues,
  type AppraisalContext,
  type AzureEvidence,
} from '@witan/attestation';
import { testCrypto as crypto } from '@witan/attestation/testing';
import { assert, unixMillis, utf8 } from '@witan/core';
import { createVtpmProvider, evidenceService } from '@witan/evidence';
import { describe, expect, it, onTestFinished } from 'vitest';
import { limitedVtpm } from '../src/hardware/vtpm.ts';
import { azureGuest } from '../testing/index.ts';

const reportData = (): Uint8Array => new Uint8Array(randomBytes(64));
const atOnce = (): Promise<void> => Promise.resolve();

describe.each(['az-snp', 'az-tdx'] as const)('evidence of %s on a channel', (tee) => {
  const { provider, values } = azureGuest({ tee });
  const collect = async (data: Uint8Array) => (await provider.collect(data)) as AzureEvidence;
  function verdict(
    evidence: AzureEvidence,
    expectedReportData: Uint8Array,
    entry: unknown = values,
    developmentRoots: AppraisalContext['developmentRoots'] = 'as-listed',
  ): string {
    const result = appraise(
      decodeEvidence(encodeEvidence(evidence)),
      [parseReferenceValues(entry, '')],
      {
        now: unixMillis(Date.now()),
        crypto,
        expectedReportData,
        revocation: 'required',
        developmentRoots,
      },
    );
    return result.kind === 'accepted' ? result.kind : result.code;
  }

  it('covers every member of a batch, and nobody else (I1)', async () => {
    const [a, b, outsider] = [reportData(), reportData(), reportData()];
    const [first, second, repeated] = await Promise.all([collect(a), collect(b), collect(a)]);
    expect(second.tpmQuote).toBe(first.tpmQuote);
    expect([verdict(first, a), verdict(second, b), verdict(repeated, a)]).toEqual(
      Array(3).fill('accepted'),
    );
    for (const list of [[], [a, b], [a, a, b], [a, b, outsider]]) {
      const others = list.map((one) => batchMember(one, crypto));
      expect(verdict({ ...first, others }, outsider)).toBe('AZURE_NONCE');
    }
  });

  it('is refused with a fresh quote and an old hardware report', async () => {
    const [old, data] = [await collect(reportData()), reportData()];
    const { tpmQuote } = await collect(data);
    expect(verdict({ ...old, tpmQuote }, data)).toBe('AZURE_USER_DATA');
  });

  it('must match each PCR, and is refused by a production build (I11)', async () => {
    const [data, other] = [reportData(), 'ab'.repeat(32)];
    const evidence = await collect(data);
    const withPcr = (pcr: number) => ({
      ...values,
      pcrs: { ...(values['pcrs'] as object), [pcr]: [other] },
    });
    for (const pcr of [4, 9, 11, 12])
      expect(verdict(evidence, data, withPcr(pcr))).toBe('AZURE_PCR');
    expect(verdict(evidence, data, { ...values, initData: other })).toBe('AZURE_INIT_DATA');
    expect(verdict(evidence, data, values, 'refused')).toMatch(/ROOT_UNTRUSTED/);
    for (const invalid of [withPcr(7), { ...values, pcrs: 'any' }, { ...values, gpus: {} }]) {
      expect(() => parseReferenceValues(invalid, '')).toThrow(AttestationError);
    }
  });

  it('has one bounded encoding (I10)', async () => {
    const evidence = { ...(await collect(reportData())), endorsements: {} };
    const bytes = encodeEvidence(evidence);
    for (let at = 0; at < bytes.length; at += 7) {
      expect(() => decodeEvidence(bytes.subarray(0, at))).toThrow(AttestationError);
    }
    const others = Array<string>(BATCH_MEMBERS_MAX).fill('00'.repeat(32));
    expect(() => decodeEvidence(encodeEvidence({ ...evidence, others }))).toThrow(AttestationError);
  });
});

describe('the vTPM provider', () => {
  const { vtpm } = azureGuest({ tee: 'az-snp' }).hardware;
  assert(vtpm !== undefined, 'a guest on Azure has a vTPM');
  /** A vTPM whose calls end when the test says so. */
  const held = () => {
    const calls: { ms: number; end: () => void }[] = [];
    const service = limitedVtpm(vtpm, (ms) => new Promise((end) => calls.push({ ms, end })));
    const begun = (count: number) =>
      expect.poll(() => calls.length, { timeout: 20_000 }).toBe(count);
    return { calls, service, begun };
  };

  it('is tested against Azure’s limits', async () => {
    const { calls, service } = held();
    expect((await service.call(new Uint8Array(51))).kind).toBe('transient');
    const first = service.call(new Uint8Array(50));
    expect((await service.call(new Uint8Array(32))).kind).toBe('transient');
    expect(calls.map(({ ms }) => ms > 3000)).toEqual([true]);
    calls[0]?.end();
    expect((await first).kind).toBe('done');
  });

  it('serves a full batch with the next call, however many callers have left', async () => {
    const { calls, service, begun } = held();
    const provider = createVtpmProvider(service, { attemptsMax: 1 });
    const first = provider.collect(reportData());
    await begun(1);
    for (let count = 0; count < 2 * BATCH_MEMBERS_MAX; count += 1) {
      const abort = new AbortController();
      const left = provider.collect(reportData(), abort);
      abort.abort();
      await expect(left).rejects.toMatchObject({ code: 'ATTESTER_ABORTED' });
    }
    const rest = Array.from({ length: BATCH_MEMBERS_MAX }, () => provider.collect(reportData()));
    await expect(provider.collect(reportData())).rejects.toMatchObject({ code: 'ATTESTER_BUSY' });
    calls[0]?.end();
    expect((await first).others).toEqual([]);
    await begun(2);
    calls[1]?.end();
    for (const { others } of await Promise.all(rest))
      expect(others).toHaveLength(BATCH_MEMBERS_MAX - 1);
  });

  it('sends 32 bytes over HTTP, and retries while another container holds the vTPM', async () => {
    const sizes: number[] = [];
    const server = createServer(({ url = '' }, response) => {
      const nonce = Buffer.from(/runtime_data=([^&]*)/.exec(url)?.[1] ?? '', 'base64url');
      if (sizes.push(nonce.length) < 3) response.writeHead(500).end('busy');
      else response.end(vtpm(nonce));
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => server.close().closeAllConnections());
    const provider = createVtpmProvider(evidenceService(server.address() as AddressInfo));
    await provider.collect(reportData());
    expect([provider.kind, sizes]).toEqual(['az-snp', [32, 32, 32]]);
  });

  it.each([
    ['ATTESTER_VTPM_STALE', vtpm(new Uint8Array(32))],
    ['ATTESTER_REST_FAILED', utf8('{"svn":"1","report_data":""}')],
  ])('reports %s, and goes on', async (code, answer) => {
    const answers = [answer];
    const provider = createVtpmProvider(
      limitedVtpm((nonce) => answers.pop() ?? vtpm(nonce), atOnce),
    );
    await expect(provider.collect(reportData())).rejects.toMatchObject({ code });
    expect((await provider.collect(reportData())).kind).toBe('az-snp');
  });
});
