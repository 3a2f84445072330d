/** Downloads from a local repository. */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import { CONVERSIONS } from './conversions.ts';
import { download, type Source } from './download.ts';

const BYTES = Buffer.from([0, 0xff, 0x0d, 0x0a]);
const input = { path: 'a report.bin', sha256: createHash('sha256').update(BYTES).digest('hex') };
let root: string;
let directory: string;
let source: Source;

beforeAll(() => {
  root = mkdtempSync(join(tmpdir(), 'witan-test-data-'));
  const cwd = join(root, 'vendor/samples');
  mkdirSync(cwd, { recursive: true });
  const identity = ['-c', 'user.name=Test', '-c', 'user.email=test@example.com'];
  const git = (...args: string[]): string =>
    execFileSync('git', [...identity, ...args], { cwd, encoding: 'utf8' }).trim();
  git('init', '--quiet');
  for (const content of [BYTES, 'a later version']) {
    writeFileSync(join(cwd, input.path), content);
    git('add', '.');
    git('commit', '--quiet', '--no-gpg-sign', '--message', 'Update the report');
  }
  const files = { 'set/report': { from: [input] } };
  source = {
    repository: 'vendor/samples',
    commit: git('rev-parse', 'HEAD~'),
    license: 'MIT',
    files,
  };
});
beforeEach(() => {
  directory = join(mkdtempSync(join(root, 'cache-')), 'data');
});
afterAll(() => rmSync(root, { recursive: true }));

const run = (sources: readonly Source[], mirror = root): void =>
  download(sources, { mirror, directory, log: () => undefined });
const report = (): string => join(directory, 'vectors/set/report');

it('stores the file of the pinned commit, and repairs it without the repository', () => {
  run([source]);
  expect(readFileSync(report())).toEqual(BYTES);
  writeFileSync(report(), 'edited');
  run([source], join(root, 'absent'));
  expect(readFileSync(report())).toEqual(BYTES);
});

it('replaces a damaged download, and keeps the data until it can', () => {
  run([source]);
  writeFileSync(join(directory, '../sha256', input.sha256), 'damaged');
  expect(() => run([source], join(root, 'absent'))).toThrow('--mirror');
  expect(readFileSync(report())).toEqual(BYTES);
  run([source]);
  expect(readFileSync(report())).toEqual(BYTES);
});

it('resumes after a failure', () => {
  const files = { other: { from: [{ ...input, sha256: '00' }] } };
  expect(() => run([source, { ...source, commit: '1'.repeat(40), files }])).toThrow('--mirror');
  expect(readdirSync(dirname(directory))).toEqual(['sha256']);
  run([source], join(root, 'absent'));
  expect(readFileSync(report())).toEqual(BYTES);
});

it.each<[string, Source['files']]>([
  [`${input.sha256}, expected 00`, { file: { from: [{ ...input, sha256: '00' }] } }],
  ['git cat-file failed', { file: { from: [{ ...input, path: 'absent' }] } }],
  ['unknown conversion zip', { file: { from: [input], convert: 'zip' } }],
  ['must not contain', { '../../../file': { from: [input] } }],
])('leaves no data after the error "%s"', (message, files) => {
  expect(() => run([{ ...source, files }])).toThrow(message);
  expect(readdirSync(dirname(directory))).toEqual(['sha256']);
});

const device = { evidence: btoa('report'), certificate: btoa('leaf\nroot\n') };
const chain = [{ pem: btoa('leaf\n') }, { pem: btoa('root\n') }];
const pickled = { 'py/b64': device.evidence };
const board = {
  gpus: [
    { AttestationReport: pickled, CertificateChains: { GpuAttestationCertificateChain: chain } },
  ],
  nvswitches: [{ attestation_report: pickled, attestation_cert_chain: chain }],
};
const evidence = (...devices: object[]): string =>
  JSON.stringify({ nvidia: { device_evidence_list: devices } });

it.each([
  ['base64', [`${btoa('response')}\n`], 'response'],
  ['azure-envelope', ['{"platform":"az-snp","evidence":{"version":1}}'], '{"version":1}'],
  ['gpu-list', [JSON.stringify([device])], evidence(device)],
  ['gpu-report', ['report', 'leaf\nroot\n'], evidence(device)],
  ['gpu-report', ['7265706f7274\n', 'leaf\nroot\n'], evidence(device)],
  ['gpu-board', [JSON.stringify(board)], evidence(device, device)],
])('converts %s', (name, inputs, expected) => {
  expect(CONVERSIONS[name]?.(...inputs.map((text) => Buffer.from(text))).toString()).toBe(expected);
});
