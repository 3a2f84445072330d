/** Each check of GPU evidence catches its fault. The real samples are in the CLI's tests. */
import { concatBytes, fromHex, unixMillis, utf8 } from '@witan/core';
import { describe, expect, it } from 'vitest';
import {
  checkGpuReferenceValues,
  checkGpusGenuine,
  checkNvidiaRevocation,
  GPU_FIELD,
  gpuOcspChains,
  parseGpuEvidence,
  parseGpuReferenceValues,
  parseGpuReport,
  parseOcspResponse,
  type GpuReferenceValues,
} from '../../src/index.ts';
import {
  extension,
  GPU_CA,
  gpuAnswer,
  gpuEvidenceOf,
  GpuVendor,
  issueGpuCertificate,
  issueGpuLeaf,
  OCSP_RESPONDER,
  SIMULATED_GPU_VALUES,
  testCrypto as crypto,
  type GpuAnswer,
  type GpuIssuer,
  type GpuReportPlan,
  type OcspPlan,
} from '../../testing/index.ts';
import { codeOf } from '../support/code-of.ts';

const HOUR_MS = 3_600_000;
const NONCE = new Uint8Array(32).fill(7);
const vendor = new GpuVendor();
const healthy = vendor.answer(0, NONCE);

interface Fixture {
  readonly answers?: readonly GpuAnswer[];
  readonly responses?: readonly Uint8Array[];
  readonly values?: Partial<GpuReferenceValues>;
  readonly roots?: readonly string[];
}

function failures({ answers = [healthy], responses, values, roots }: Fixture): readonly string[] {
  const { devices } = parseGpuEvidence(gpuEvidenceOf(answers));
  const common = { now: unixMillis(Date.now()), crypto };
  const developmentRoots = roots ?? [vendor.rootFingerprint];
  const parsed = responses?.map(parseOcspResponse);
  const ages = { ...common, maxAgeSeconds: values?.ocspMaxAgeSeconds };
  const checks = [
    ...checkGpusGenuine(devices, { ...common, nonce: NONCE, developmentRoots }),
    ...(parsed ? checkNvidiaRevocation(gpuOcspChains(devices), parsed, ages) : []),
    ...checkGpuReferenceValues(devices, { ...SIMULATED_GPU_VALUES, ...values }),
  ];
  return [...new Set(checks.filter(({ passed }) => !passed).map(({ code }) => code))];
}

const reporting = (plan: GpuReportPlan): Fixture => ({ answers: [vendor.answer(0, NONCE, plan)] });
const under = (device: GpuIssuer): Fixture => ({
  answers: [gpuAnswer(issueGpuLeaf(device), NONCE)],
});
const rated = (plan: OcspPlan): Fixture => ({ responses: vendor.ocspResponses([0], plan) });
const deviceOf = (issuer: GpuIssuer, extensions = GPU_CA, notAfterMs?: number): GpuIssuer =>
  issueGpuCertificate(issuer, 'SIM100 A01 GSP BROM', extensions, notAfterMs);
const hoursAgo = (hours: number): OcspPlan => ({ thisUpdateMs: Date.now() - hours * HOUR_MS });
const responder = (issuer: GpuIssuer, extensions = OCSP_RESPONDER, end?: number): Fixture =>
  rated({ signer: issueGpuCertificate(issuer, 'Responder', extensions, end) });
const OTHER = 'ab'.repeat(48);
const pathLimit = extension('2.5.29.19', fromHex('30060101ff020100'), true);
const noCertSign = extension('2.5.29.15', fromHex('03020780'), true);

describe('GPU evidence', () => {
  it.each<[string, Fixture]>([
    ['a healthy GPU', rated({})],
    ['two GPUs', { answers: [healthy, vendor.answer(1, NONCE)], values: { count: 2 } }],
    ['a report without FWID', reporting({ fields: { [GPU_FIELD.fwid]: undefined } })],
    ['an index that no release lists', reporting({ measurements: { 50: OTHER } })],
    [
      'any value for a disabled NVDEC0',
      reporting({ measurements: { 35: OTHER }, fields: { 11: Uint8Array.of(0x55) } }),
    ],
    ['a response that the issuer signs', rated({ signer: vendor.provisioner })],
    [
      'an expired response within the maximum age',
      { ...rated(hoursAgo(47)), values: { ocspMaxAgeSeconds: 48 * 3600 } },
    ],
  ])('accepts %s', (_, fixture) => {
    expect(failures(fixture)).toEqual([]);
  });

  it.each<[string, string, Fixture]>([
    ['no device', 'GPU_COUNT', { answers: [] }],
    ['a missing GPU', 'GPU_COUNT', { values: { count: 2 } }],
    [
      'an extra GPU',
      'GPU_COUNT',
      { answers: [healthy, vendor.answer(1, NONCE)], values: { count: 1 } },
    ],
    ['a development root that is not listed (I11)', 'GPU_ROOT_UNTRUSTED', { roots: [] }],
    [
      'one device with two leaves',
      'GPU_DUPLICATE',
      { answers: [healthy, gpuAnswer(issueGpuLeaf(vendor.device(0)), NONCE)] },
    ],
    ['a device that another device certified', 'GPU_CHAIN', under(deviceOf(vendor.device(0)))],
    ['a device that is no CA', 'GPU_CHAIN', under(deviceOf(vendor.provisioner, []))],
    [
      'a device whose key may not certify',
      'GPU_CHAIN',
      under(deviceOf(vendor.provisioner, [...GPU_CA.slice(0, 1), noCertSign])),
    ],
    [
      'an exceeded path length',
      'GPU_CHAIN',
      under(deviceOf(issueGpuCertificate(vendor.family, 'Provisioner', [pathLimit]))),
    ],
    [
      'an unknown critical extension',
      'GPU_CHAIN',
      under(deviceOf(vendor.provisioner, [...GPU_CA, extension('1.2.3', fromHex('0500'), true)])),
    ],
    [
      'a forged link',
      'GPU_CHAIN',
      under(deviceOf({ ...vendor.provisioner, sign: vendor.family.sign })),
    ],
    [
      'an expired device',
      'GPU_CERTIFICATE_VALIDITY',
      under(deviceOf(vendor.provisioner, GPU_CA, Date.UTC(2021, 0))),
    ],
    [
      'the report of another device',
      'GPU_REPORT_SIGNATURE',
      { answers: [{ ...healthy, report: vendor.answer(1, NONCE).report }] },
    ],
    ['another nonce', 'GPU_NONCE', { answers: [vendor.answer(0, new Uint8Array(32))] }],
    ['another FWID', 'GPU_FWID', reporting({ fields: { 20: fromHex(OTHER) } })],
    ['protected PCIe', 'GPU_PROTECTED_PCIE', reporting({ fields: { 21: Uint8Array.of(0xaa) } })],
    ['the mode 2', 'GPU_PROTECTED_PCIE', reporting({ fields: { 36: Uint8Array.of(2, 0) } })],
    ['another driver', 'GPU_DRIVER', reporting({ fields: { 3: utf8('1.2\0') } })],
    ['another VBIOS', 'GPU_VBIOS', reporting({ fields: { 6: new Uint8Array(8) } })],
    [
      'another model',
      'GPU_VBIOS',
      { values: { vbios: SIMULATED_GPU_VALUES.vbios.map((one) => ({ ...one, model: 'GH100' })) } },
    ],
    ['a changed driver', 'GPU_MEASUREMENT', reporting({ measurements: { 35: OTHER } })],
    ['a changed VBIOS', 'GPU_MEASUREMENT', reporting({ measurements: { 0: OTHER } })],
    ['the status of another device', 'GPU_OCSP_MISSING', { responses: vendor.ocspResponses([1]) }],
    ['no status of a CA', 'GPU_OCSP_MISSING', { responses: vendor.ocspResponses([0]).slice(1) }],
    ['a revoked device', 'GPU_REVOKED', rated({ status: 'revoked' })],
    ['an unknown device', 'GPU_REVOKED', rated({ status: 'unknown' })],
    [
      'a revocation after a good status',
      'GPU_REVOKED',
      {
        responses: [hoursAgo(1), { status: 'revoked' } as const, hoursAgo(2)].flatMap((plan) =>
          vendor.ocspResponses([0], plan),
        ),
      },
    ],
    ['an expired response', 'GPU_OCSP_STALE', rated(hoursAgo(25))],
    ['a response from the future', 'GPU_OCSP_STALE', rated(hoursAgo(-1))],
    [
      'a response above the maximum age',
      'GPU_OCSP_STALE',
      { ...rated(hoursAgo(3)), values: { ocspMaxAgeSeconds: 7200 } },
    ],
    [
      'an expired responder',
      'GPU_OCSP_STALE',
      responder(vendor.provisioner, OCSP_RESPONDER, Date.UTC(2021, 0)),
    ],
    ['a device that rates itself', 'GPU_OCSP_SIGNATURE', rated({ signer: vendor.device(0) })],
    ['a responder of the device', 'GPU_OCSP_SIGNATURE', responder(vendor.device(0))],
    ['a responder without the purpose', 'GPU_OCSP_SIGNATURE', responder(vendor.provisioner, [])],
  ])('refuses %s with %s', (_, code, fixture) => {
    expect(failures(fixture)).toEqual([code]);
  });
});

describe('malformed input (I10)', () => {
  it('refuses a report that is cut anywhere', () => {
    const { report } = healthy;
    const codes = [...report.keys()].map((at) => codeOf(() => parseGpuReport(report.slice(0, at))));
    expect(new Set(codes)).toEqual(new Set(['GPU_REPORT_MALFORMED']));
    expect(parseGpuReport(concatBytes(report, Uint8Array.of(0))).trailingBytes).toBe(1);
  });

  it('names the encoding of newer firmware', () => {
    const report = concatBytes(healthy.report);
    report.set(utf8('NVDAOD'), 45 + 64 * 55 + 34);
    expect(codeOf(() => parseGpuReport(report))).toBe('GPU_REPORT_ENCODING');
  });

  it.each([
    '{',
    '[]',
    '{"nvidia":{}}',
    '{"nvidia":{"device_evidence_list":[null]}}',
    '{"nvidia":{"device_evidence_list":[{"evidence":"?"}]}}',
    `{"nvidia":{"device_evidence_list":[]}}${' '.repeat(256 * 1024)}`,
  ])('refuses evidence %#', (text) => {
    expect(codeOf(() => parseGpuEvidence(utf8(text)))).toBe('GPU_EVIDENCE_MALFORMED');
  });

  it('refuses the OCSP status tryLater', () => {
    expect(codeOf(() => parseOcspResponse(fromHex('30030a0103')))).toBe('GPU_OCSP_MALFORMED');
  });

  it.each<object>([
    { count: 0 },
    { drivers: [] },
    { vbios: [{ model: 'GH100', version: '1', measurements: {} }] },
    { vbios: [{ model: 'GH100', version: '1', measurements: { '07': [OTHER] } }] },
    { vbios: [{ model: 'GH100', version: '1', measurements: { 7: [] } }] },
    { ocspMaxAgeSeconds: 60 },
    { other: true },
  ])('refuses reference values with %j', (change) => {
    expect(parseGpuReferenceValues(SIMULATED_GPU_VALUES, 'gpus')).toEqual(SIMULATED_GPU_VALUES);
    const values = { ...SIMULATED_GPU_VALUES, ...change };
    expect(codeOf(() => parseGpuReferenceValues(values, 'gpus'))).toBe('REFERENCE_VALUES_INVALID');
  });
});
