/** From RIMs to reference values, and from those to a manifest. */
import { once } from 'node:events';
import { readFile, rm } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { toPem, type GpuFirmware } from '@witan/attestation';
import {
  GpuVendor,
  issueGpuCertificate,
  SIMULATED_GPU_VALUES,
  simulatedValuesSignedBy,
  type OcspPlan,
} from '@witan/attestation/testing';
import { fromUtf8, utf8 } from '@witan/core';
import { testData } from '@witan/testkit/needs';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { gpuFields } from '../../src/generator/gpus.ts';
import { signedRim } from '../../testing/gpu/signed-rim.ts';
import { deployment, GenerateFixture, IMAGE } from '../support/generate-fixture.ts';
import { parseStored } from '../../src/manifests/manifest-file.ts';

const DATA = testData('vectors/nvidia');
const EXAMPLES = join(import.meta.dirname, '../../../../deploy/examples/gpu');
let fixture: GenerateFixture;

beforeEach(async () => {
  fixture = await GenerateFixture.open();
});
afterEach(() => fixture.desk.close());

/** Returns the exit code and the output. Tests never reach NVIDIA's services. */
async function gpuValues(...argv: readonly string[]): Promise<readonly [number, string]> {
  const out = fixture.desk.path('gpu-values.json');
  await rm(out, { force: true });
  const said = await fixture.desk.witan([
    'evidence',
    'gpu-values',
    '--out',
    out,
    '--json',
    ...argv,
  ]);
  return [said.code, said.stdout];
}

const failure = (code: number, text: string): unknown => [code, expect.stringContaining(text)];

describe('gpu-values', () => {
  it('writes values that a real H100 matches', DATA.needed, async () => {
    const sample = (name: string): string => join(DATA.path, name);
    const evidence = sample('evidence/h100-550.json');
    const argv = [
      ['--offline', '--evidence', evidence],
      ['--rim', sample('rims/NV_GPU_DRIVER_GH100_550.90.07.xml')],
      ['--rim', sample('rims/NV_GPU_VBIOS_1010_0200_882_96009F0001.xml')],
    ].flat();
    const [ocsp, at] = [
      ['--ocsp', sample('ocsp')],
      ['--at', '2025-10-24T12:00:00Z'],
    ];
    expect(await gpuValues(...argv, ...at)).toEqual(failure(3, 'GPU_OCSP_MISSING'));
    expect(await gpuValues(...argv, ...ocsp, '--at', '2026-12-26')).toEqual(
      failure(3, 'GPU_CERTIFICATE_VALIDITY'),
    );
    expect(await gpuValues(...argv, ...ocsp, ...at)).toEqual(failure(0, '96.00.9F.00.01'));
    const verify = async (file: string) => {
      const values = [
        '--reference-values',
        fixture.desk.path('gpu-values.json'),
        '--allow-unknown-revocation',
      ];
      return (
        await fixture.desk.witan(['evidence', 'verify', sample(`evidence/${file}`), ...values])
      ).stdout;
    };
    expect(await verify('h100-550.json')).toContain('ACCEPTED');
    expect(await verify('h100-570.json')).toContain('REFUSED: GPU_DRIVER');
    expect(await verify('hopper-ppcie.json')).toContain('REFUSED: GPU_PROTECTED_PCIE');
  });

  it('downloads the RIMs of a device and their status, and trusts neither service', async () => {
    const vendor = new GpuVendor();
    const signer = issueGpuCertificate(vendor.root, 'RIM signer', []);
    const served: { driver?: Partial<GpuFirmware>; ocsp?: OcspPlan } = {};
    const server = createServer(({ url = '' }, response) => {
      const rims = url.includes('DRIVER')
        ? SIMULATED_GPU_VALUES.drivers.map((one) => ({ ...one, ...served.driver }))
        : SIMULATED_GPU_VALUES.vbios;
      const rim = Buffer.from(rims.map((one) => signedRim(one, signer)).join('')).toString(
        'base64',
      );
      response.end(
        url === '/' ? vendor.ocsp(signer, vendor.root, served.ocsp) : JSON.stringify({ rim }),
      );
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void server.close());
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const root = toPem('CERTIFICATE', vendor.root.chain[0] ?? utf8(''));
    const argv = [
      [
        '--evidence',
        await fixture.write('gpus.json', fromUtf8(vendor.evidence(new Uint8Array(32), 2))),
      ],
      ['--rim-url', url, '--mirror', `ocsp=${url}`, '--proxy', 'none', '--ocsp-max-age', '72'],
      ['--trust-root', await fixture.write('root.pem', root)],
    ].flat();
    expect((await gpuValues(...argv))[0]).toBe(0);
    const written: unknown = JSON.parse(await fixture.desk.read('gpu-values.json'));
    expect(written).toEqual({ ...simulatedValuesSignedBy(signer), ocspMaxAgeSeconds: 72 * 3600 });
    const exported = await fixture.desk.witan([
      'endorsements',
      'export',
      `--gpu-values=${fixture.desk.path('gpu-values.json')}`,
      `--out=${fixture.desk.path('bundle.json')}`,
      `--endorsements=${fixture.desk.path('empty')}`,
      `--mirror=ocsp=${url}`,
      '--proxy=none',
      ...argv.slice(-2),
    ]);
    expect(exported.stdout).toContain('nvidia-ocsp/');
    served.driver = { version: '535.86.09' };
    expect(await gpuValues(...argv)).toEqual(failure(2, 'the version in its ID'));
    served.driver = { measurements: { 7: ['ab'.repeat(48)] } };
    expect(await gpuValues(...argv)).toEqual(failure(3, 'GPU_MEASUREMENT'));
    served.driver = { measurements: { 9: ['ab'.repeat(48)] } };
    expect(await gpuValues(...argv)).toEqual(failure(2, 'distinct indexes'));
    Object.assign(served, { driver: {}, ocsp: { status: 'revoked' } });
    const fresh = ['--endorsements', fixture.desk.path('other-cache')];
    expect(await gpuValues(...argv, ...fresh)).toEqual(failure(3, 'GPU_REVOKED'));
  });
});

describe('generate --gpu-values', () => {
  const container = (name: string, gpus: number) => ({
    name,
    image: IMAGE,
    resources: { limits: { 'nvidia.com/pgpu': gpus } },
  });
  const runtimeClassName = 'kata-qemu-nvidia-gpu-snp';
  const LLM = deployment('llm', {
    runtimeClassName,
    containers: [container('a', 2), container('b', 1)],
  });
  const VALUES = ['--gpu-values', join(EXAMPLES, 'simulated-gpu-values.json')];
  const manifest = async () => parseStored(await readFile(fixture.desk.path('made/manifest.json')));
  const gpusOf = async (name: string) =>
    (await manifest()).workloads.get(name)?.referenceValues.map(({ gpus }) => gpus);
  const keep = async () => [
    '--keep',
    await fixture.write('active.json', await fixture.desk.read('made/manifest.json')),
  ];

  it('takes the count from the limits, and tells the pod and the signers', async () => {
    const { stdout } = await fixture.generate(LLM + deployment('web'), ...VALUES);
    expect(stdout).toContain('3 attested GPUs: driver SIM100 595.58.03');
    expect(await gpusOf('llm')).toEqual([{ count: 3, ...SIMULATED_GPU_VALUES }]);
    expect(await gpusOf('web')).toEqual([undefined]);
    expect((await manifest()).stateVersion).toBe(4);
    expect(await fixture.desk.read('made/initdata/llm.toml')).toMatch(/"gpus": ?3,\s*"kind"/);
  });

  it('prepares the vLLM example with its GPU and the mesh', async () => {
    const example = await readFile(join(EXAMPLES, 'vllm.yaml'), 'utf8');
    // The key broker needs the root CA of a running cluster.
    const text = example
      .replace(/(?<=image: )registry.*/, IMAGE)
      .replace(/witan.dev\/image-keys/, 'a');
    const { error, stdout } = await fixture.generate(text, ...VALUES, '--mesh');
    expect([error, stdout]).toEqual([undefined, expect.stringContaining('1 attested GPU:')]);
    expect((await manifest()).mesh?.workloads.has('vllm')).toBe(true);
  });

  it('names GPUs that the host could give to an init container alone', async () => {
    const spec = {
      runtimeClassName,
      initContainers: [container('a', 1)],
      containers: [container('b', 1)],
    };
    const { stdout } = await fixture.generate(deployment('llm', spec), ...VALUES);
    expect(stdout).toContain('get 2 GPUs in all, and only 1 are attested');
  });

  it('does not count attestation as a protection without a guest policy (I13)', async () => {
    const { stdout } = await fixture.generate(LLM, ...VALUES, '--no-policy');
    expect(stdout).toContain('no current guest policy keeps the host from relaying');
  });

  it('tells signers if the pod’s programs can get its evidence (I13)', async () => {
    const text = 'its programs can get the guest’s evidence';
    expect((await fixture.generate(LLM, ...VALUES)).stdout).toContain(text);
    expect((await fixture.generate(LLM, ...VALUES, '--mesh')).stdout).not.toContain(text);
  });

  it('keeps unattested pods during the rollout, as a missing protection', async () => {
    expect((await fixture.generate(LLM)).stdout).toContain('GPUs are not attested');
    expect((await fixture.generate(LLM, ...VALUES, ...(await keep()))).stdout).toContain(
      'GPUs are not attested',
    );
    expect(await gpusOf('llm')).toMatchObject([{ count: 3 }, undefined]);
  });

  it('does not drop the attestation when the option is forgotten (I13)', async () => {
    await fixture.generate(LLM, ...VALUES);
    const active = await keep();
    expect((await fixture.generate(LLM, ...active)).error?.code).toBe('CLI_DOWNGRADE_REFUSED');
    const longer = await fixture.write('longer.json', {
      ...SIMULATED_GPU_VALUES,
      ocspMaxAgeSeconds: 1e5,
    });
    expect((await fixture.generate(LLM, '--gpu-values', longer, ...active)).error?.code).toBe(
      'CLI_DOWNGRADE_REFUSED',
    );
    expect((await fixture.generate(LLM + deployment('web'), ...VALUES, ...active)).code).toBe(0);
  });

  it('does not drop the signers of the firmware (I13)', async () => {
    const values = simulatedValuesSignedBy(new GpuVendor().family);
    const signed = await fixture.generate(
      LLM,
      '--gpu-values',
      await fixture.write('signed.json', values),
    );
    expect(signed.stdout).not.toContain('stays accepted after a revocation');
    expect((await fixture.generate(LLM, ...VALUES, ...(await keep()))).stdout).toContain(
      'revocation of GPU firmware is loosened',
    );
  });

  it('needs a guest that serves evidence', () => {
    const fieldsIn = (commandLine: string) =>
      gpuFields({ gpus: 1, object: 'Pod llm' }, SIMULATED_GPU_VALUES, {
        commandLine,
        runtimeClass: runtimeClassName,
      });
    expect(fieldsIn('quiet agent.guest_components_rest_api=attestation').gpus?.count).toBe(1);
    expect(() => fieldsIn('quiet')).toThrow(
      expect.objectContaining({ code: 'CLI_GUEST_WITHOUT_GPU_EVIDENCE' }) as Error,
    );
  });

  it('refuses a manifest with GPUs for Coordinators, or without their number', async () => {
    await fixture.generate(LLM, ...VALUES);
    const text = await fixture.desk.read('made/manifest.json');
    const document = JSON.parse(text) as { workloads: { llm: { referenceValues: unknown } } };
    const coordinators = document.workloads.llm.referenceValues;
    for (const changed of [
      JSON.stringify({ ...document, coordinators }),
      text.replace(/"count": 3,/, ''),
    ]) {
      expect(() => parseStored(utf8(changed))).toThrow(
        expect.objectContaining({ code: expect.stringMatching(/^MANIFEST_/) as string }) as Error,
      );
    }
  });
});
