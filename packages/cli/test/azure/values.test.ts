/** `witan evidence azure-values`, the vectors of Azure, and the clouds that are refused. */
import { cpSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { sampleUnifiedImage } from '@witan/attestation/testing';
import { testData } from '@witan/testkit/needs';
import { runAzurePodVectors } from '../../testing/azure/vectors.ts';
import { EvidenceFixture, type Json } from '../support/evidence-fixture.ts';

const DATA = testData('vectors/azure-pods');
const INDEX = testData('vectors/azure-pods/index.json');
let fixture: EvidenceFixture;
let image: string;

beforeAll(async () => {
  fixture = await EvidenceFixture.open();
  image = await fixture.put('BOOTX64.EFI', sampleUnifiedImage());
}, 60_000);

afterAll(async () => {
  await fixture.close();
});

it('prints the PCRs of an image, and says what they do not show', async () => {
  const open = await fixture.put('open.efi', sampleUnifiedImage(260, { '.cmdline': 'quiet' }));
  const said = await fixture.witan('azure-values', open);
  expect(said.stdout).toMatch(/PCR 4 +[0-9a-f]{64}/);
  expect(said.stderr).toMatch(/no evidence confirms[^]*after 259[^]*no roothash/);
  expect((await fixture.witan('azure-values', image)).stderr).not.toContain('roothash');
});

it.each([
  ['no executable', new Uint8Array(4096)],
  ['a cut header', sampleUnifiedImage().subarray(0, 100)],
  ['a damaged kernel', sampleUnifiedImage(256, { '.linux': 'text' })],
])('asks for the unified kernel image if it gets %s', async (_what, content) => {
  const { stderr } = await fixture.witan('azure-values', await fixture.put('bad.efi', content));
  expect(stderr).toContain('BOOTX64.EFI');
  expect(stderr).not.toContain('vmlinuz');
});

it.each([
  ['quiet', 'systemd.gpt_auto=0 nohibernate'],
  ['systemd.gpt_auto=no noresume', 'nohibernate'],
  ['systemd.gpt_auto=0 -- nohibernate', 'nohibernate'],
  ['systemd.gpt_auto=0 a="b nohibernate c"', 'nohibernate'],
  ["nohibernate a='b systemd.gpt_auto=0 c'", 'systemd.gpt_auto=0'],
  ['nohibernate rd.systemd.gpt_auto=0', 'systemd.gpt_auto=0'],
  ['nohibernate systemd.gpt_auto=0 systemd.gpt-auto', 'systemd.gpt_auto=0'],
  ['nohibernate systemd.gpt_auto=0 "rd.systemd.gpt_auto=1"', 'systemd.gpt_auto=0'],
  ['nohibernate systemd.gpt_auto=0 rd.shell', 'no shell'],
  ['systemd.gpt_auto=0 rd.shell=0', 'nohibernate'],
])('gives no reference values for the command line %s (I1)', async (line, expected) => {
  const open = await fixture.put('swaps.efi', sampleUnifiedImage(256, { '.cmdline': line }));
  const { value } = await fixture.json('azure-values', open, '--evidence', open);
  expect(value).toMatchObject({ error: { code: 'CLI_POD_IMAGE_UNSAFE', fields: { expected } } });
});

it('names the firmware inputs that systemd may read', async () => {
  expect((await fixture.witan('azure-values', image)).stderr).toMatch(/SMBIOS[^]*UEFI variables/);
  const line = 'systemd.gpt_auto=0 nohibernate systemd.import_credentials=no efi=noruntime';
  const closed = await fixture.put('closed.efi', sampleUnifiedImage(256, { '.cmdline': line }));
  expect((await fixture.witan('azure-values', closed)).stderr).not.toContain('the parameter');
});

it('refuses a file without a paravisor, evidence of bare metal, and other initdata', async () => {
  const bare = [
    '--evidence',
    await fixture.encoded('snp.bin'),
    '--trust-root',
    await fixture.rootFile(),
  ];
  for (const argv of [['--out', fixture.desk.path('a.json')], bare, ['--initdata', image]]) {
    expect((await fixture.witan('azure-values', image, ...argv)).stderr).toContain('CLI_USAGE');
  }
});

it.each([
  ['aws-snp', 'covers neither'],
  ['gcp', "Google's vTPM"],
])('install refuses --tee %s with the reason', async (tee, reason) => {
  const said = await fixture.desk.witan(['install', '--tee', tee]);
  expect(said.stderr).toContain(reason);
});

describe('with real evidence', DATA.needed, () => {
  it.each([
    ['snp-live.json', '2026-06-01'],
    ['tdx-live.json', '2026-03-20'],
  ])('writes values that %s meets in all but image and initdata', async (name, at) => {
    const [evidence, out] = [join(DATA.path, name), fixture.desk.path(`values-${name}`)];
    const common = ['--at', at, '--endorsements', join(DATA.path, 'collateral')];
    const initdata = await fixture.put('initdata.toml', 'algorithm = "sha384"\n');
    const argv = ['--evidence', evidence, '--initdata', initdata, '--out', out, ...common];
    expect((await fixture.json('azure-values', image, ...argv)).value['confirmed']).toBe(false);
    const { value } = await fixture.json('verify', evidence, '--reference-values', out, ...common);
    // Only the TDX sample has an event in PCR 2.
    expect(readFileSync(out, 'utf8').includes('"2":')).toBe(name === 'tdx-live.json');
    const failed = value.entries?.[0]?.checks.filter(({ passed }) => !passed);
    expect(new Set(failed?.map(({ code }) => code))).toEqual(
      new Set(['AZURE_PCR', 'AZURE_INIT_DATA']),
    );
  });

  it('gives each family of paravisors its own key and minimum SVN', async () => {
    const files = ['snp-live.json', 'snp-report-v2.json'].map((name) => join(DATA.path, name));
    const argv = files.flatMap((file) => ['--evidence', file]);
    const common = ['--at', '2026-06-01', '--endorsements', join(DATA.path, 'collateral')];
    const { value } = await fixture.json('azure-values', image, ...argv, ...common);
    expect(value['referenceValues']).toMatchObject([
      { hardware: { familyId: ['022120'.padEnd(32, '0')], guestSvnMinimum: 10 } },
      { hardware: { familyId: ['01'.padEnd(32, '0')], guestSvnMinimum: 5 } },
    ]);
  });

  it('passes the vectors', INDEX.needed, async () => {
    const outcomes = await runAzurePodVectors(DATA.path);
    expect(outcomes.length).toBeGreaterThan(3);
    expect(outcomes.flatMap(({ problems }) => problems)).toEqual([]);
  });

  it('fails each vector whose index is wrong', INDEX.needed, async () => {
    cpSync(DATA.path, fixture.desk.path('vectors'), { recursive: true });
    const text = readFileSync(join(DATA.path, 'index.json'), 'utf8');
    const index = JSON.parse(text) as { evidence: readonly Json[]; podVm: Json };
    await fixture.put('vectors/cut.json', '{"version": 1');
    const changes = [
      { expected: 'rejected' },
      { quoteNonce: '00' },
      { pcr12: '00'.repeat(32) },
      { at: '2050-01-01' },
      { file: 'cut.json' },
      { file: 'missing.json', expected: 'rejected' },
      { quoteNonce: '00', expected: 'AZURE_PCR_DIGEST' },
      { quoteNonce: '00', expected: 'AZURE_NONCE' },
      { file: 'cut.json', expected: 'rejected' },
    ];
    const evidence = changes.map((one) => ({ ...index.evidence[0], ...one }));
    const podVm = { ...index.podVm, initdata: 'algorithm = "sha256"' };
    await fixture.desk.write('vectors/index.json', { evidence, podVm });
    const outcomes = await runAzurePodVectors(fixture.desk.path('vectors'));
    expect(outcomes.map(({ problems }) => problems.length).join('')).toBe('1111111001');
  });
});
