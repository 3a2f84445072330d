/** `witan evidence show` and `verify` on GPU evidence and RIMs. */
import { cp, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { parseGpuEvidence, toPem } from '@witan/attestation';
import {
  GpuVendor,
  issueGpuCertificate,
  SIMULATED_GPU_VALUES,
  gpuEvidenceOf,
} from '@witan/attestation/testing';
import { fromUtf8, unixMillis, utf8 } from '@witan/core';
import { testData } from '@witan/testkit/needs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { canonicalXml, parseXml } from '../../src/commands/evidence/gpu/canonical-xml.ts';
import { checkTopology } from '../../src/commands/evidence/gpu/devices.ts';
import { judgeNvidia } from '../../src/commands/evidence/gpu/judge.ts';
import { readDevices } from '../../src/commands/evidence/gpu/sources.ts';
import { signedRim } from '../../testing/gpu/signed-rim.ts';
import { runNvidiaVectors } from '../../testing/gpu/vectors.ts';
import { Desk, type Said } from '../support/desk.ts';

const DATA = testData('vectors/nvidia');
const INDEX = testData('vectors/nvidia/index.json');
const NONCE = '931d8dd0add203ac3d8b4fbde75e115278eefcdceac5b87671a748f32364dfcb';
const sample = (name: string): string => join(DATA.path, name);
const vendor = new GpuVendor();
let desk: Desk;

beforeAll(async () => {
  desk = await Desk.open();
});
afterAll(() => desk.close());

const verify = (...argv: readonly string[]): Promise<Said> =>
  desk.witan(['evidence', 'verify', ...argv]);

describe('real samples', DATA.needed, () => {
  it('agrees with every vector, and notices a wrong index', INDEX.needed, async () => {
    const outcomes = runNvidiaVectors(DATA.path);
    expect(outcomes.length).toBeGreaterThan(30);
    expect(outcomes.filter(({ problems }) => problems.length > 0)).toEqual([]);
    const index = JSON.parse(await readFile(sample('index.json'), 'utf8')) as Record<
      string,
      object[]
    >;
    const [evidence, rim, ocsp] = ['evidence', 'rims', 'ocsp'].map((kind) => index[kind]?.[0]);
    await cp(DATA.path, desk.path('vectors'), {
      recursive: true,
      filter: (path) => !path.endsWith('index.json'),
    });
    const wrong = {
      evidence: [
        { ...evidence, expected: 'reject' },
        { ...evidence, nonce: '00'.repeat(32), expected: 'reject', failedChecks: ['fwid'] },
        { ...evidence, devices: [{ driver: '1' }] },
      ],
      rims: [{ ...rim, version: '1' }],
      ocsp: [{ ...ocsp, expected: 'stale' }],
    };
    await writeFile(desk.path('vectors/index.json'), JSON.stringify(wrong));
    const counts = runNvidiaVectors(desk.path('vectors')).map(({ problems }) => problems.length);
    expect(counts).toEqual([1, 1, 1, 1, 1]);
  });

  it('verifies an H100 with its OCSP responses, as long as they are fresh', async () => {
    const argv = [sample('evidence/h100-550.json'), '--nonce', NONCE];
    const at = (time: string) => verify(...argv, '--endorsements', sample('ocsp'), '--at', time);
    const fresh = await at('2025-08-21T12:00:00Z');
    expect([fresh.code, fresh.stdout]).toEqual([0, expect.stringMatching(/GH100.*550\.90\.07/)]);
    expect(fresh.stdout).not.toContain('not checked');
    expect((await at('2025-08-23')).stdout).toContain('REFUSED: GPU_OCSP_STALE');
    const unknown = await verify(...argv);
    expect([unknown.code, unknown.stdout]).toEqual([
      3,
      expect.stringContaining('REFUSED: GPU_OCSP_MISSING'),
    ]);
    expect(unknown.stdout).toContain('Revocation was not checked');
  });

  it('shows eight B200s and a RIM', async () => {
    const show = async (name: string) =>
      (await desk.witan(['evidence', 'show', sample(name)])).stdout;
    expect(await show('evidence/b200-eight.json')).toMatch(/Device 8\n.*GB100 A01 GSP BROM/);
    expect(await show('rims/NV_GPU_DRIVER_GH100_550.90.07.xml')).toMatch(/version +550\.90\.07/);
  });

  it('needs the whole board for protected PCIe', async () => {
    const devicesIn = async (name: string) =>
      parseGpuEvidence(await readFile(sample(`evidence/${name}.json`))).devices;
    const board = await devicesIn('hopper-ppcie');
    const strangers = [await devicesIn('hopper-ppcie-without-switches'), await devicesIn('switch')];
    const [gpu = [], nvswitch = []] = strangers;
    const boards = [
      board,
      board.slice(1),
      [...gpu, ...board.slice(1)],
      [...board.slice(0, -1), ...nvswitch],
    ];
    expect(boards.flatMap(checkTopology)).toMatchObject(
      [true, false, false, false].map((passed) => ({ code: 'GPU_TOPOLOGY', passed })),
    );
  });
});

describe('simulated GPUs', () => {
  it('are read from a list, as NVIDIA’s SDK saves it, whose nonces are not trusted', async () => {
    const { nvidia } = JSON.parse(fromUtf8(vendor.evidence(new Uint8Array(32), 2))) as {
      nvidia: { device_evidence_list: object[] };
    };
    const list = nvidia.device_evidence_list.map((one) => ({ ...one, nonce: NONCE }));
    const file = await desk.write('list.json', `\uFEFF${JSON.stringify(list)}\r\n`);
    expect(await readDevices(file)).toHaveLength(2);
    expect((await desk.witan(['evidence', 'show', file])).stdout).toContain('Device 2');
    expect((await verify(file, '--nonce', NONCE)).stdout).toMatch(/FAIL +GPU_NONCE/);
  });

  it('are accepted only under a root that the user adds (I11), and with their values', async () => {
    const file = await desk.write('gpus.json', fromUtf8(vendor.evidence(new Uint8Array(32), 2)));
    const root = await desk.write(
      'root.pem',
      toPem('CERTIFICATE', vendor.root.chain[0] ?? utf8('')),
    );
    const result = async (count: number, ...argv: readonly string[]) => {
      const values = await desk.write('values.json', { ...SIMULATED_GPU_VALUES, count });
      const { code, stdout } = await verify(file, '--reference-values', values, '--json', ...argv);
      return [code, JSON.parse(stdout) as unknown];
    };
    expect(await result(2)).toMatchObject([3, { code: 'GPU_ROOT_UNTRUSTED', genuine: false }]);
    expect(await result(2, '--trust-root', root)).toMatchObject([0, { simulated: true }]);
    const answers = [0, 1].map((number) => vendor.answer(number, new Uint8Array(32)));
    await writeFile(file, gpuEvidenceOf(answers, []));
    expect(await result(2, '--trust-root', root)).toMatchObject([3, { code: 'GPU_OCSP_MISSING' }]);
    const allowed = ['--trust-root', root, '--allow-unknown-revocation'];
    const findings = [{ kind: 'revocation-unknown' }, { kind: 'nonce-unchecked' }];
    expect(await result(2, ...allowed)).toMatchObject([0, { simulated: true, findings }]);
    expect(await result(3, ...allowed)).toMatchObject([3, { code: 'GPU_COUNT' }]);
    expect((await verify(file, '--nonce', 'text')).code).toBe(2);
    expect((await verify(file, '--allow-debug')).code).toBe(2);
  });

  it('gives malformed evidence a typed refusal (I10)', async () => {
    const file = await desk.write('bad.json', { nvidia: { device_evidence_list: [{}] } });
    expect((await verify(file)).stdout).toContain('REFUSED: GPU_EVIDENCE_MALFORMED');
    expect((await desk.witan(['evidence', 'show', file])).stdout).toContain('NOT SOUND');
  });
});

describe('RIMs', () => {
  const signer = issueGpuCertificate(vendor.root, 'RIM signer', []);
  const [xml = ''] = SIMULATED_GPU_VALUES.drivers.map((one) => signedRim(one, signer));
  const [other = ''] = SIMULATED_GPU_VALUES.vbios.map((one) => signedRim(one, signer));
  const judged = (text: string) => {
    const request = { now: unixMillis(Date.now()), addedRoots: [vendor.rootFingerprint] };
    return judgeNvidia({ kind: 'rim', bytes: utf8(text) }, request);
  };
  const partOf = (text: string, name: string): string =>
    new RegExp(`<${name}[ >].*</${name}>`, 's').exec(text)?.[0] ?? '';
  const before = (name: string, text: string): string => xml.replace(`<${name}`, `${text}<${name}`);

  it.each([
    ['as signed', xml],
    ['in JSON', JSON.stringify({ id: 'any', rim: Buffer.from(xml).toString('base64') })],
    ['with a declaration', `<?xml version="1.0" encoding="UTF-8"?>\n${xml}\n`],
    ['with other spelling', xml.replaceAll('></Resource>\n', ' />\r\n')],
    ['with a comment', before('Payload', '<!-- <Payload/> -->')],
    ['with unsigned values in the signature', before('KeyInfo', partOf(other, 'Payload'))],
  ])('reads the signed values of a RIM %s', (_, text) => {
    const { genuine, claims } = judged(text);
    expect(genuine.filter(({ passed }) => !passed)).toEqual([]);
    expect(claims).toMatchObject([{ version: '595.58.03', activeIndexes: '7,21,35' }]);
  });

  it.each([
    ['a changed index', 'GPU_RIM_DIGEST', xml.replace('index="7"', 'index="8"')],
    [
      'the signature value of another',
      'GPU_RIM_SIGNATURE',
      xml.replace(partOf(xml, 'SignatureValue'), partOf(other, 'SignatureValue')),
    ],
    ['a second signature', 'GPU_RIM_MALFORMED', before('Signature ', partOf(other, 'Signature'))],
    ['another algorithm', 'GPU_RIM_MALFORMED', xml.replace('ecdsa-sha384', 'hmac-sha384')],
    ['a partial reference', 'GPU_RIM_MALFORMED', xml.replace('URI=""', 'URI="#a"')],
    ['a DTD', 'GPU_RIM_MALFORMED', `<!DOCTYPE SoftwareIdentity [<!ENTITY a "b">]>${xml}`],
    ['an instruction', 'GPU_RIM_MALFORMED', before('Payload', '<?a b?>')],
    [
      'deep nesting',
      'GPU_RIM_MALFORMED',
      before('KeyInfo', `${'<a>'.repeat(2e4)}${'</a>'.repeat(2e4)}`),
    ],
  ])('refuses %s with %s', (_, code, text) => {
    expect(judged(text).genuine.filter(({ passed }) => !passed)).toMatchObject([{ code }]);
  });

  it('orders and escapes as Canonical XML does', () => {
    const text =
      `<e b:x="1" xmlns:b="urn:a" a:x="&#10;\t" z='"' xmlns:a="urn:b">` +
      `<f xmlns:a="urn:b" xmlns="">&#13;&gt;</f></e>`;
    expect(canonicalXml(parseXml(text))).toBe(
      '<e xmlns:a="urn:b" xmlns:b="urn:a" z="&quot;" b:x="1" a:x="&#xA; "><f>&#xD;&gt;</f></e>',
    );
  });
});
