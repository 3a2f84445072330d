/** `witan certificate` with a real Coordinator, OpenSSL as the CA, and two owners. */
import { generateKeyPairSync, randomUUID, type KeyObject } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { beforeAll, expect, it } from 'vitest';
import { clientOf } from '@witan/devcluster';
import { CompanyCa, NEEDS_CA } from '../../support/company-ca.ts';
import { runWitan, useDeployment } from '../../support/deployment.ts';

const test = useDeployment({ slotCount: 1, recoveryOwners: { bob: 'p384' } });
const NAMES = ['--name=Bücher.example.com', '--name=*.shop.example.com'];
let [alice, bob, key, csr] = ['', '', '', ''];
let ca: CompanyCa;

const newPath = (): string => join(test.directory, randomUUID());
const read = (path: string): string => readFileSync(path, 'utf8');

function fileWith(content: string | Buffer): string {
  const path = newPath();
  writeFileSync(path, content);
  return path;
}

const keyFile = ({ privateKey }: { readonly privateKey: KeyObject }): string =>
  fileWith(privateKey.export({ type: 'pkcs8', format: 'pem' }));
const witan = (...argv: readonly string[]) => runWitan(...argv, ...test.current.options, '--json');

async function must(...argv: readonly string[]): Promise<Record<string, unknown>> {
  const { code, stdout, stderr } = await witan(...argv);
  expect(code, stdout + stderr).toBe(0);
  return JSON.parse(stdout) as Record<string, unknown>;
}

const request = (out: string, ...more: readonly string[]): string[] => [
  'certificate',
  'request',
  'shop/tls',
  `--out=${out}`,
  ...more,
];
const set = (chain: string, ...more: readonly string[]): string[] => [
  'certificate',
  'set',
  'shop/tls',
  `--chain=${chain}`,
  ...more,
];

async function finding(): Promise<unknown> {
  const { findings } = JSON.parse((await witan('doctor', '--no-calls')).stdout) as {
    findings: { check: string; state: string }[];
  };
  return findings.find(({ check }) => check === 'https')?.state;
}

const manifest = () =>
  JSON.parse(read(test.current.manifestFile)) as {
    workloads: Record<string, object>;
    owners: object[];
  };

beforeAll(async () => {
  const { ownerKeyFile, manifestFile } = test.current;
  alice = `--owner-key=${ownerKeyFile}`;
  bob = `--owner-key=${join(dirname(ownerKeyFile), 'bob.key.pem')}`;
  [ca, csr] = [new CompanyCa(newPath()), newPath()];
  key = keyFile(generateKeyPairSync('rsa', { modulusLength: 2048 }));
  const owners = manifest().owners.map((one) => ({ ...one, roles: ['update', 'recovery'] }));
  writeFileSync(manifestFile, JSON.stringify({ ...manifest(), owners, updateThreshold: 2 }));
  await must('set', '--manifest', manifestFile, alice);
});

it('imports a key and a chain with separate approvals', NEEDS_CA, async () => {
  const propose = request(csr, ...NAMES, '--propose');
  expect((await witan(...propose, alice)).stdout).toContain('--tls-key');
  expect((await witan(...request(csr, ...NAMES, alice))).stdout).toContain('CLI_THRESHOLD_NOT_MET');
  expect(existsSync(csr)).toBe(false);
  expect(await must(...propose, `--tls-key=${key}`, alice)).toMatchObject({ inEffect: false });
  expect(await must(...propose, `--tls-key=${key}`, bob)).toMatchObject({ inEffect: true });
  const chain = ca.issue(csr, [-80, 10]);
  const { proposal } = await must(...set(chain, '--propose', alice));
  const approve = ['approve', `--proposal=${String(proposal)}`, bob, '--from-file'];
  expect((await witan(...approve, ca.issue(csr))).stdout).toContain('CLI_SECRET_DIFFERS');
  const resaved = Buffer.from(`\uFEFF${read(chain).replaceAll('\n', '\r\n')}`, 'utf16le');
  expect(await must(...approve, fileWith(resaved))).toMatchObject({ inEffect: true });
});

it('keeps an unused pair from a purge, and its names from the public (I16)', NEEDS_CA, async () => {
  expect(await must('purge', '*', '--delete-data', alice, bob)).toMatchObject({ items: [] });
  const item = 'secret/shop/tls/tls.key';
  expect(await must('purge', item)).toMatchObject({ items: [item] });
  const client = await clientOf(test.current.cluster);
  const { keyFingerprint, leaf } = await client
    .getPublicCertificate('shop/tls')
    .finally(() => client.close());
  expect([keyFingerprint?.length, leaf]).toEqual([64, undefined]);
});

it('tells signers about CAA, and warns until the chain is renewed', NEEDS_CA, async () => {
  const { workloads, ...rest } = manifest();
  const importedSecrets = ['shop/tls/tls.key', 'shop/tls/tls.crt'];
  const exceptions = {
    ingress: [{ port: 8080, mode: 'tls' }],
    egress: ['kubernetes.default.svc:443'],
  };
  const mesh = {
    workloads: {
      orders: { namespace: 'shop', address: 1, certificates: ['shop/tls'], ...exceptions },
    },
  };
  const update = () =>
    runWitan(
      'set',
      `--manifest=${fileWith(JSON.stringify({ ...rest, workloads, mesh }))}`,
      alice,
      bob,
      ...test.current.options,
    );
  expect((await update()).stderr).toContain('are in importedSecrets');
  workloads['orders'] = { ...workloads['orders'], importedSecrets };
  const { stdout, stderr } = await update();
  expect(stdout + stderr).toMatch(/verify\s+no\s+attestation.*CAA.*obeys\s+the\s+host/s);
  expect(await finding()).toBe('warning');
  await must(...set(ca.issue(csr), alice, bob));
  expect(await finding()).toBe('ok');
});

it('refuses bad keys and chains, and changes nothing (I10)', NEEDS_CA, async () => {
  const [other, narrow, good] = [newPath(), newPath(), ca.issue(csr)];
  await must('certificate', 'request', 'shop/other', `--out=${other}`, ...NAMES, alice, bob);
  const before = await must('secret', 'list');
  await must(...request(narrow, '--name=a.shop.example.com', `--tls-key=${key}`));
  const reversed = read(good)
    .split(/(?=-----BEGIN)/)
    .toReversed()
    .join('');
  const withKey = (file: string): string[] => set(good, `--tls-key=${file}`);
  const cases: readonly (readonly [readonly string[], string])[] = [
    [set(csr), 'CLI_CERTIFICATE_UNUSABLE'],
    [set(key), 'CLI_CERTIFICATE_UNUSABLE'],
    [set(fileWith(read(good).slice(0, -60))), 'certificate 2 is damaged'],
    [set(fileWith(reversed)), 'not issued by the next'],
    [set(ca.issue(csr, [-9, -1])), 'valid now'],
    [set(ca.issue(csr, [1, 9])), 'valid now'],
    [set(ca.issue(csr, [0, 9], 'client')), 'TLS servers'],
    [set(ca.issue(other)), 'a certificate for the key'],
    [set(ca.issue(narrow)), 'it lacks xn--bcher-kva.example.com, *.shop.example.com'],
    [set(ca.issue(csr, [-30, 60])), 'CLI_CERTIFICATE_REGRESSES'],
    [withKey(csr), 'KEYS_PEM_WRONG_KIND'],
    [withKey(keyFile(generateKeyPairSync('ed25519'))), 'ed25519'],
    [
      withKey(keyFile(generateKeyPairSync('ec', { namedCurve: 'P-256' }))),
      'a certificate for the key',
    ],
    [request(newPath(), ...NAMES), 'CLI_CERTIFICATE_KEY_EXISTS'],
    [request(key, ...NAMES, `--tls-key=${key}`), 'CLI_FILE_EXISTS'],
    [request(newPath(), '--name=https://example.com'), 'a host name'],
    [['secret', 'set', 'shop/tls/tls.crt', `--from-file=${csr}`], 'witan certificate set'],
  ];
  for (const [argv, expected] of cases) {
    const { code, stdout, stderr } = await witan(...argv, alice, bob);
    expect([code, stdout], argv.join(' ')).toEqual([2, expect.stringContaining(expected)]);
    expect(stdout + stderr).not.toContain(read(key).split('\n')[9]);
  }
  expect(await must('secret', 'list')).toEqual(before);
  const dropped = ['--drop-name=xn--bcher-kva.example.com', '--drop-name=*.shop.example.com'];
  await must(...set(ca.issue(narrow, [-30, 60]), ...dropped, '--allow-older', alice, bob));
});

it('reports a deleted key, which one change restores with its chain', NEEDS_CA, async () => {
  await must('secret', 'delete', 'shop/tls/tls.key', alice, bob);
  expect(await finding()).toBe('failed');
  const both = fileWith(read(key) + read(ca.issue(csr)));
  const { proposal } = await must(...set(both, `--tls-key=${both}`, '--propose', alice));
  await must('approve', `--proposal=${String(proposal)}`, `--from-file=${both}`, bob);
  expect(await finding()).toBe('ok');
});

it('discards a stored key only if every approver says so (I16)', NEEDS_CA, async () => {
  const both = fileWith(read(key) + read(ca.issue(csr)));
  const replace = [
    'certificate',
    'set',
    'shop/other',
    `--chain=${both}`,
    `--tls-key=${both}`,
    '--propose',
  ];
  expect((await witan(...replace, alice)).stdout).toContain('CLI_CERTIFICATE_KEY_EXISTS');
  const { proposal } = await must(...replace, '--replace-key', alice);
  const approved = await witan(
    'approve',
    `--proposal=${String(proposal)}`,
    `--from-file=${both}`,
    bob,
  );
  expect(approved.stdout).toContain('CLI_CERTIFICATE_KEY_EXISTS');
  expect(await must(...replace, '--replace-key', bob)).toMatchObject({ inEffect: true });
});
