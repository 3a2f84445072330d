/** No clock makes a revoked certificate valid again once it has left the CRL (I15). */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { toPem } from '@witan/attestation';
import { certificatePem, PeerVerifier, trustDomainOf, workloadSpiffeId } from '@witan/keys';
import { skipUnless } from '@witan/testkit/needs';
import { expect, it, onTestFinished } from 'vitest';
import { DAY_MS, Pki, type Chain } from '../support/pki.ts';

const needsOpenssl = skipUnless(
  spawnSync('openssl', ['version']).status === 0,
  'openssl is not installed',
);
const ALL = { web: {}, db: { ordinals: { count: 2 } }, disk: { encryptedVolumes: ['data'] } };
const REVOCATIONS = {
  ordinal: (pki: Pki) => pki.update({ ...ALL, db: { ordinals: { count: 1 } } }),
  volume: (pki: Pki) => pki.displace('disk'),
};

async function setUp(kind: keyof typeof REVOCATIONS) {
  const pki = new Pki({ witnesses: 2 });
  await pki.update(ALL);
  const token = await pki.displace('disk');
  const chain = await (kind === 'volume' ? pki.certify('disk', 0, token) : pki.certify('db', 1));
  const pass = async (days: number, certificates: number = 6): Promise<void> => {
    pki.nowMs += days * DAY_MS;
    await pki.flood('web', certificates);
  };
  return { pki, chain, pass, thenMs: pki.nowMs, revoke: () => REVOCATIONS[kind](pki) };
}

function trustOf({ machine, revocations }: Pki) {
  return {
    spiffeId: workloadSpiffeId(trustDomainOf(machine.clusterId), 'web'),
    rootsPem: certificatePem(machine.rootCertificate ?? expect.fail()),
    crlPems: revocations.current().lists.map((der) => toPem('X509 CRL', der)),
  };
}

function byProxy(pki: Pki, chain: Chain, nowMs: number = pki.nowMs): string {
  return new PeerVerifier(trustOf(pki)).verify(chain, nowMs).kind;
}

function byOpenssl(pki: Pki, { leaf, meshCa }: Chain, nowMs: number = pki.nowMs): string {
  const cwd = mkdtempSync(join(tmpdir(), 'witan-crl-'));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const { rootsPem, crlPems } = trustOf(pki);
  writeFileSync(join(cwd, 'ca.pem'), [rootsPem, meshCa.toString(), ...crlPems].join(''));
  const args = `verify -crl_check -CAfile ca.pem -attime ${Math.floor(nowMs / 1000)}`.split(' ');
  const input = leaf.toString();
  return spawnSync('openssl', args, { cwd, input, encoding: 'utf8' }).output.join('');
}

it.for([
  ['ordinal', 0, 7.5],
  ['volume', 0, 7.5],
  ['ordinal', 0, 9],
  ['volume', 0, 9],
  ['ordinal', 9, 0],
  ['volume', 9, 0],
] as const)('refuses a lost %s, revoked on day %d, %d days later', async ([kind, day, later]) => {
  const { pki, chain, pass, thenMs, revoke } = await setUp(kind);
  await pass(day);
  await revoke();
  pki.addFollower();
  await pass(later);
  expect(byProxy(pki, chain, thenMs)).toBe('revoked');
  expect(byProxy(pki, await pki.certify('web'))).toBe('valid');
  expect(pki.follower?.encodeSnapshot()).toEqual(pki.machine.encodeSnapshot());
});

it('refuses what the Coordinators forgot while their clocks were ahead', needsOpenssl, async () => {
  const { pki, chain, pass, thenMs, revoke } = await setUp('ordinal');
  await revoke();
  await pass(60);
  expect(byOpenssl(pki, await pki.certify('web'))).toContain('OK');
  expect(byOpenssl(pki, chain, thenMs)).toContain('CRL is not yet valid');
  await pass(-59);
  expect(byOpenssl(pki, chain)).toContain('CRL is not yet valid');
  expect([byProxy(pki, chain), byProxy(pki, await pki.certify('web'))]).toEqual([
    'revoked',
    'valid',
  ]);
  await pki.update(ALL);
  expect(byOpenssl(pki, await pki.certify('web'))).toContain('OK');
  expect(byProxy(pki, chain)).toBe('revoked');
});

it('keeps other certificates valid through a short jump', async () => {
  const { pki, chain, pass, thenMs, revoke } = await setUp('ordinal');
  const web = await pki.certify('web');
  await revoke();
  await pass(60, 1);
  expect([pki.verdicts(chain), byProxy(pki, web, thenMs)]).toEqual([['revoked'], 'valid']);
});

it('keeps them valid through a long jump if nothing is revoked', async () => {
  const { pki, chain, pass, thenMs } = await setUp('volume');
  await pass(60);
  expect(byProxy(pki, chain, thenMs)).toBe('valid');
});
