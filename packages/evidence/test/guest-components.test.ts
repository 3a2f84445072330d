import { readFileSync } from 'node:fs';
import { createServer } from 'node:net';
import fc from 'fast-check';
import { afterEach, describe, expect, it } from 'vitest';
import { parseTdxQuote, SNP_OFFSETS as AT } from '@witan/attestation';
import { testData } from '@witan/testkit/needs';
import {
  AttesterError,
  bytesInList,
  createGuestComponentsProvider,
  createGuestProvider,
  snpEvidenceOfJson,
  type AnyEvidence,
  type GuestEvidenceSource,
} from '../src/index.ts';
import { fakeTsm, type Knobs } from './support/fake-tsm.ts';
import { snpJson } from '../testing/snp-json.ts';
import { serveGuestComponents } from './support/fake-guest-components.ts';
import type { Agent, FakeGuestComponents, ServiceKnobs } from './support/fake-guest-components.ts';

/** Bytes that are no UTF-8 text and need every letter of base64url. */
const reportData = new Uint8Array(64).map((_, index) => 255 - index * 4);
const accept = ['snp', 'tdx'] as const;
const retry = { attemptsMax: 2, delayMs: 1, delayMsMax: 1 };
const DATA = testData('vectors/attestation/trustee');
const SIGNED = testData('vectors/attestation/trustee/snp/e2e-report.reconstructed.bin');
const vectors = `${DATA.path}/`;

const open: FakeGuestComponents[] = [];
afterEach(async () => {
  await Promise.all(open.splice(0).map(async (service) => await service.close()));
});

async function serve(agent: Agent, knobs?: ServiceKnobs): Promise<FakeGuestComponents> {
  const service = await serveGuestComponents(agent, knobs);
  open.push(service);
  return service;
}

async function collect(agent: Agent, knobs?: ServiceKnobs): Promise<AnyEvidence | AttesterError> {
  const { port } = await serve(agent, knobs);
  const provider = createGuestComponentsProvider({ accept, port, retry });
  return await provider.collect(reportData).catch((error: AttesterError) => error);
}

/** A report with something at every place that hardware writes, and zeros elsewhere. */
function reportOver(data: Uint8Array, family = 0x19): Uint8Array {
  const report = new Uint8Array(1184);
  const fill = (at: number, length: number): void => {
    for (let index = at; index < at + length; index += 1) report[index] = (index * 7) % 251;
  };
  report[AT.version] = 5;
  report[AT.cpuid] = family;
  const numbers = [AT.guestSvn, AT.policy, AT.platformInfo, AT.keyInfo, AT.launchMitigations];
  for (const at of [...numbers, AT.currentMitigations]) fill(at, 3);
  fill(AT.familyId, 32);
  for (const at of [AT.measurement, AT.idKeyDigest, AT.authorKeyDigest]) fill(at, 48);
  for (const at of [AT.hostData, AT.reportId, AT.reportIdMigrationAgent]) fill(at, 32);
  fill(AT.chipId, 64);
  const parts = family === 0x1a ? [0, 1, 2, 3, 7] : [0, 1, 6, 7];
  for (const at of [AT.currentTcb, AT.reportedTcb, AT.committedTcb, AT.launchTcb]) {
    for (const part of parts) fill(at + part, 1);
  }
  for (const at of [AT.currentFirmware, AT.committedFirmware]) fill(at, 3);
  fill(AT.signatureR, 144);
  report.set(data, AT.reportData);
  return report;
}

function quoteOver(data: Uint8Array): Buffer {
  const quote = Buffer.alloc(5000);
  quote[0] = 4;
  quote.set(data, 48 + 520);
  return quote;
}

const tdxJson = (data: Uint8Array): string =>
  JSON.stringify({ cc_eventlog: 'AAAA', quote: quoteOver(data).toString('base64') });

describe('evidence through the guest components', () => {
  it('asks for exactly the 64 bytes, in the one encoding that carries them', async () => {
    const service = await serve((data) => snpJson(reportOver(data)));
    const provider = createGuestComponentsProvider({ accept, port: service.port, retry });
    expect(() => provider.kind).toThrow(AttesterError);
    await provider.collect(reportData);
    expect(provider.kind).toBe('snp');
    const expected = Buffer.from(reportData).toString('base64url');
    expect(service.log).toEqual([`/aa/evidence?runtime_data=${expected}&encoding=base64`]);
  });

  it.each([0x19, 0x1a])('puts a report of family %i together as it was', async (family) => {
    const chain = [
      { cert_type: 'ARK', data: [3] },
      { cert_type: 'VLEK', data: [1] },
      { cert_type: 'ASK', data: [2] },
      { cert_type: { OTHER: 'x' }, data: [4] },
    ];
    expect(await collect((data) => snpJson(reportOver(data, family), chain))).toEqual({
      kind: 'snp',
      report: reportOver(reportData, family),
      endorsements: {
        vek: Uint8Array.of(1),
        intermediate: Uint8Array.of(2),
        root: Uint8Array.of(3),
      },
    });
  });

  it('takes the quote of a TDX guest', async () => {
    const quote = new Uint8Array(quoteOver(reportData));
    expect(await collect(tdxJson)).toEqual({ kind: 'tdx', quote, endorsements: {} });
  });

  it('asks again while the hardware is busy', async () => {
    let refusals = 1;
    const agent: Agent = (data) => {
      refusals -= 1;
      return refusals < 0 ? tdxJson(data) : { refuses: 'busy' };
    };
    expect(await collect(agent)).toMatchObject({ kind: 'tdx' });
  });
});

describe('guest components without evidence', () => {
  const snp: Agent = (data) => snpJson(reportOver(data));
  const other = new Uint8Array(64);
  it.each<readonly [string, Agent, ServiceKnobs, string]>([
    ['serve resources alone', snp, { feature: 'resource' }, 'ATTESTER_REST_WITHOUT_EVIDENCE'],
    ['are too old', snp, { isOld: true }, 'ATTESTER_REST_FAILED'],
    ['refuse', () => ({ refuses: 'no' }), {}, 'ATTESTER_REST_FAILED'],
    ['give a sample', () => '{"svn":"1","report_data":"AA=="}', {}, 'ATTESTER_NO_TEE'],
    ['know another TEE', () => '{"hcl_report":[],"tpm_quote":{}}', {}, 'ATTESTER_PROVIDER_UNKNOWN'],
    ['give no JSON', () => 'evidence', {}, 'ATTESTER_REST_FAILED'],
    ['give a list', () => '[]', {}, 'ATTESTER_REST_FAILED'],
    ['give half a report', () => '{"attestation_report":{}}', {}, 'ATTESTER_REST_FAILED'],
    ['give no base64', () => '{"quote":"%"}', {}, 'ATTESTER_REST_FAILED'],
    ['give a huge quote', () => `{"quote":"${'A'.repeat(40_000)}"}`, {}, 'ATTESTER_REST_FAILED'],
    ['give no end', () => 'A'.repeat(5 * 1024 * 1024), {}, 'ATTESTER_REST_FAILED'],
    ['give a short quote', () => '{"quote":"AAAA"}', {}, 'ATTESTER_REPORT_SIZE'],
    ['bind other data', () => snpJson(reportOver(other)), {}, 'ATTESTER_REPORT_DATA_MISMATCH'],
    ['quote other data', () => tdxJson(other), {}, 'ATTESTER_REPORT_DATA_MISMATCH'],
  ])('that %s give a typed error', async (_what, agent, knobs, code) => {
    const outcome = await collect(agent, knobs);
    expect(outcome).toBeInstanceOf(AttesterError);
    expect(outcome).toMatchObject({ code });
  });

  it('that are too old say so, and what to do', async () => {
    expect(await collect(snp, { isOld: true })).toMatchObject({
      fields: {
        said: expect.stringContaining('no more than 64 bytes') as string,
        nextStep: expect.stringContaining('Kata') as string,
      },
    });
  });

  it('that never answer are left after a while', async () => {
    const server = createServer(() => undefined);
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    const { port } = server.address() as { port: number };
    try {
      const provider = createGuestComponentsProvider({ accept, port, retry, timeoutMs: 50 });
      const waiting = provider.collect(reportData);
      await expect(waiting).rejects.toMatchObject({ code: 'ATTESTER_REST_FAILED' });
      const patient = createGuestComponentsProvider({ accept, port, retry });
      const aborted = patient.collect(reportData, { signal: AbortSignal.timeout(50) });
      await expect(aborted).rejects.toMatchObject({ code: 'ATTESTER_ABORTED' });
    } finally {
      server.close();
    }
  });
});

describe('the way that a guest has', () => {
  const snp: Agent = (data) => snpJson(reportOver(data));
  interface Found {
    readonly sources: readonly GuestEvidenceSource[];
    readonly outcome: AnyEvidence | AttesterError;
    readonly asked: number;
  }
  async function find(tsm: Knobs, service: ServiceKnobs | 'absent', times = 1): Promise<Found> {
    const served = await serve(snp, service === 'absent' ? {} : service);
    if (service === 'absent') await served.close();
    const sources: GuestEvidenceSource[] = [];
    const provider = createGuestProvider({
      accept,
      fs: fakeTsm(tsm).fs,
      port: served.port,
      retry,
      onSource: (source) => sources.push(source),
    });
    let outcome: AnyEvidence | AttesterError | undefined;
    for (let time = 0; time < times; time += 1) {
      outcome = await provider.collect(reportData).catch((error: AttesterError) => error);
    }
    if (outcome === undefined) throw new Error('nothing was collected');
    if (!(outcome instanceof AttesterError)) expect(provider.kind).toBe(outcome.kind);
    return { sources, outcome, asked: served.log.length };
  }

  it('is configfs-tsm where there is one, and the service is not asked', async () => {
    const { sources, outcome, asked } = await find({}, {}, 3);
    expect(outcome).toMatchObject({ kind: 'snp' });
    expect(sources).toEqual([{ source: 'configfs-tsm' }]);
    expect(asked).toBe(0);
  });

  it.each([
    ['ENOENT', 'ATTESTER_NO_TSM'],
    ['EACCES', 'ATTESTER_FORBIDDEN'],
    ['EROFS', 'ATTESTER_FORBIDDEN'],
    ['ENXIO', 'ATTESTER_NO_TEE'],
  ])('is the service where mkdir gives %s, with the reason, told once', async (errno, code) => {
    const { sources, outcome, asked } = await find({ errno: { mkdir: errno } }, {}, 3);
    expect(outcome).toMatchObject({ kind: 'snp' });
    expect(sources).toMatchObject([{ source: 'guest-components', reason: { code } }]);
    expect(asked).toBe(3);
  });

  it('is not the service when configfs-tsm fails for another reason', async () => {
    const { outcome, asked } = await find({ errno: { 'read outblob': 'ENOTTY' } }, {});
    expect(outcome).toMatchObject({ code: 'ATTESTER_VMPCK_DISABLED' });
    expect(asked).toBe(0);
  });

  it('is missing: the error names both ways out', async () => {
    const { outcome, sources } = await find({ errno: { mkdir: 'ENOENT' } }, 'absent');
    expect(sources).toEqual([]);
    expect(outcome).toMatchObject({
      code: 'ATTESTER_NO_TSM',
      fields: {
        guestComponents: 'ATTESTER_REST_ABSENT',
        nextStep: expect.stringMatching(/hostPath.*guest_components_rest_api/) as string,
      },
    });
  });

  it('is a service without attestation: that is the error', async () => {
    const { outcome } = await find({ errno: { mkdir: 'EACCES' } }, { feature: 'resource' });
    expect(outcome).toMatchObject({
      code: 'ATTESTER_REST_WITHOUT_EVIDENCE',
      fields: { configfs: 'ATTESTER_FORBIDDEN' },
    });
  });
});

describe('SNP evidence as JSON', () => {
  interface Answer {
    readonly attestation_report: Readonly<Record<string, unknown>>;
  }
  const good = JSON.parse(snpJson(reportOver(reportData))) as Answer;

  it('gives a report that says the same, or names a member, whatever was changed (I10)', () => {
    let acceptedCount = 0;
    const run = (name: string, value: unknown, chain: unknown): void => {
      const changed = { ...good.attestation_report, [name]: value };
      const json = { attestation_report: changed, cert_chain: chain };
      const found = snpEvidenceOfJson(json, bytesInList);
      if ('missing' in found) {
        // The family decides how the members with firmware versions are read.
        if (name !== 'cpuid_fam_id') expect(found.missing).toContain(name);
        return;
      }
      acceptedCount += 1;
      const told = JSON.parse(snpJson(found.report)) as Answer;
      // Absent numbers are zeros in the report.
      const expected = value === null || Object.is(value, -0) ? 0 : value;
      expect(told.attestation_report).toEqual({ ...changed, [name]: expected });
    };
    const values = fc.oneof(
      fc.jsonValue(),
      fc.double(),
      fc.bigInt(),
      fc.nat(),
      fc.array(fc.nat(300), { maxLength: 80 }),
      fc.constantFrom(16, 32, 48, 64, 72).map((length) => Array.from({ length }, () => 7)),
    );
    const names = fc.constantFrom(...Object.keys(good.attestation_report));
    fc.assert(fc.property(names, values, fc.jsonValue(), run), { numRuns: 5000 });
    expect(acceptedCount).toBeGreaterThan(100);
  });
});

describe('what real guests gave', DATA.needed, () => {
  it('SEV-SNP: the report that was signed', SIGNED.needed, async () => {
    const text = readFileSync(`${vectors}snp/e2e-evidence.json`, 'utf8');
    const report = new Uint8Array(readFileSync(SIGNED.path));
    const { port } = await serve(() => text);
    const provider = createGuestComponentsProvider({ accept, port, retry });
    const evidence = await provider.collect(report.slice(0x50, 0x90));
    const vek = new Uint8Array(readFileSync(`${vectors}snp/e2e-vcek.extracted.der`));
    expect(evidence).toEqual({ kind: 'snp', report, endorsements: { vek } });
  });

  it.each(['tdx_quote_4.dat', 'tdx_quote_5.dat'])('TDX: %s', async (name) => {
    const quote = new Uint8Array(readFileSync(`${vectors}tdx/${name}`));
    const json = { cc_eventlog: null, quote: Buffer.from(quote).toString('base64') };
    const { port } = await serve(() => JSON.stringify(json));
    const provider = createGuestComponentsProvider({ accept, port, retry });
    const evidence = await provider.collect(parseTdxQuote(quote).body.reportData);
    expect(evidence).toEqual({ kind: 'tdx', quote, endorsements: {} });
  });
});
