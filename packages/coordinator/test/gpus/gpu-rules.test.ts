/** Roots and sources of OCSP responses; an integration test has the requests. */
import {
  gpuNonce,
  parseGpuReferenceValues,
  parseReferenceValues,
  type ReferenceValues,
} from '@witan/attestation';
import {
  gpuEvidenceOf,
  GpuVendor,
  issueGpuCertificate,
  SIMULATED_GPU_VALUES,
  simulatedValuesSignedBy,
} from '@witan/attestation/testing';
import { nodeCrypto, systemClock } from '@witan/keys';
import { expect, it, vi } from 'vitest';
import { GpuRules, type GpuRulesOptions } from '../../src/gpus/gpu-rules.ts';
import { requireGpus } from '../../src/gpus/require-gpus.ts';

const usual = { profile: 'development', crypto: nodeCrypto, clock: systemClock } as const;
const vendor = new GpuVendor();
const nonce = new Uint8Array(32);
const answers = [vendor.answer(0, nonce)];
const entry = parseReferenceValues(
  {
    tee: 'snp',
    measurement: ['11'.repeat(48)],
    hostData: '22'.repeat(32),
    products: ['Milan'],
    minimumTcb: { bootloader: 0, tee: 0, snp: 0, microcode: 0 },
    developmentRoots: [vendor.rootFingerprint],
    gpus: { count: 1, ...SIMULATED_GPU_VALUES },
  },
  '',
);

function check(
  options: Partial<GpuRulesOptions>,
  evidence = gpuEvidenceOf(answers, vendor.ocspResponses([0], { thisUpdateMs: Date.now() - 1e5 })),
  values: ReferenceValues = entry,
): Promise<void> {
  return new GpuRules({ ...usual, ...options }).require('llm', [values], { evidence, nonce });
}

function serving(responses: readonly Uint8Array[]): Partial<GpuRulesOptions> {
  const ocspResponses = () => Promise.resolve(responses);
  return { endorsements: { complete: (evidence) => Promise.resolve(evidence), ocspResponses } };
}

it('accepts a simulated GPU only in development, under a root of its entry (I11)', async () => {
  const refused = { code: 'GPU_ROOT_UNTRUSTED' };
  await check({});
  await expect(check({ profile: 'production' })).rejects.toMatchObject(refused);
  const real = { ...entry, developmentRoots: [] } as ReferenceValues;
  await expect(check({}, undefined, real)).rejects.toMatchObject(refused);
});

it('needs OCSP responses (I13), and prefers a newer one to that of the pod', async () => {
  const plain = gpuEvidenceOf(answers);
  await check(serving(vendor.ocspResponses([0])), plain);
  await expect(check(serving([]), plain)).rejects.toMatchObject({ code: 'GPU_OCSP_MISSING' });
  const revoked = serving(vendor.ocspResponses([0], { status: 'revoked' }));
  await expect(check(revoked)).rejects.toMatchObject({ code: 'GPU_REVOKED' });
});

it('refuses the whole proof of another channel, with its salt (I1)', async () => {
  const [own, other, salt] = [new Uint8Array(32), new Uint8Array(32).fill(1), new Uint8Array(16)];
  const evidence = vendor.evidence(gpuNonce(own, salt, nodeCrypto), 1);
  const proof = { $typeName: 'witan.workload.v1.GpuProof', salt, evidence } as const;
  const context = { rules: { gpus: new GpuRules(usual) }, crypto: nodeCrypto };
  const claims = { gpuEntries: new Map([['llm', [entry]]]) };
  const on = (channelBinding: Uint8Array) =>
    requireGpus(context, { channelBinding }, [claims, 'llm'], proof);
  await on(own);
  await expect(on(other)).rejects.toMatchObject({ code: 'GPU_NONCE' });
});

it('checks the signatures of forged evidence once, however many entries match (I10)', async () => {
  const evidence = new GpuVendor().evidence(nonce, 1);
  const checksFor = async (entries: readonly ReferenceValues[]): Promise<number> => {
    const verify = vi.fn<typeof nodeCrypto.verify>((signed) => nodeCrypto.verify(signed));
    const rules = new GpuRules({ ...usual, crypto: { ...nodeCrypto, verify } });
    const refused = { code: 'GPU_ROOT_UNTRUSTED' };
    await expect(rules.require('llm', entries, { evidence, nonce })).rejects.toMatchObject(refused);
    return verify.mock.calls.length;
  };
  expect(await checksFor([entry, entry, entry])).toBe(await checksFor([entry]));
});

it.each(['drivers', 'vbios'] as const)('checks the signer of the running %s', async (kind) => {
  const signer = issueGpuCertificate(vendor.root, 'RIM signer', []);
  const signed = simulatedValuesSignedBy(signer)[kind];
  const valuesWith = (releases: readonly object[]): ReferenceValues => ({
    ...entry,
    gpus: parseGpuReferenceValues({ ...entry.gpus, [kind]: releases }, ''),
  });
  const rated = (status: 'good' | 'revoked') =>
    serving([vendor.ocsp(signer, vendor.root, { status })]);
  const values = valuesWith(signed);
  await check(rated('good'), undefined, values);
  await expect(check(rated('revoked'), undefined, values)).rejects.toMatchObject({
    code: 'GPU_REVOKED',
  });
  await expect(check({}, undefined, values)).rejects.toMatchObject({ code: 'GPU_OCSP_MISSING' });
  const unused = { ...signed[0], version: '1' };
  await check(rated('revoked'), undefined, valuesWith([unused, ...SIMULATED_GPU_VALUES[kind]]));
  for (const signerChain of ['text', '-----BEGIN CERTIFICATE-----', 7]) {
    expect(() => valuesWith([{ ...unused, signerChain }])).toThrow(
      expect.objectContaining({ code: 'REFERENCE_VALUES_INVALID' }) as Error,
    );
  }
});
