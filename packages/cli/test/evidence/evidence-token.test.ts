/** Tokens of accepted verdicts, verified with `jose` as a stranger would. */
import { existsSync } from 'node:fs';
import { generateKeyPairSync, type KeyObject } from 'node:crypto';
import {
  createLocalJWKSet,
  decodeJwt,
  decodeProtectedHeader,
  jwtVerify,
  type JSONWebKeySet,
} from 'jose';
import { toHex } from '@witan/core';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { earStatus } from '../../src/commands/evidence/verify/ear.ts';
import { EvidenceFixture, REPORT_DATA } from '../support/evidence-fixture.ts';

let fixture: EvidenceFixture;
let root: string;

beforeAll(async () => {
  fixture = await EvidenceFixture.open();
  root = await fixture.rootFile();
}, 60_000);

afterAll(async () => {
  await fixture.close();
});

const KEYS: readonly (readonly [string, () => KeyObject])[] = [
  ['ES256', () => generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey],
  ['ES384', () => generateKeyPairSync('ec', { namedCurve: 'P-384' }).privateKey],
  ['EdDSA', () => generateKeyPairSync('ed25519').privateKey],
];

const pemOf = (key: KeyObject): string => key.export({ format: 'pem', type: 'pkcs8' }).toString();

describe('a token', () => {
  it.each(KEYS)('of algorithm %s is verified with the JWKS beside it', async (algorithm, make) => {
    const evidence = await fixture.encoded(`${algorithm}.bin`);
    const key = await fixture.put(`${algorithm}.pem`, pemOf(make()));
    const values = await fixture.values(`${algorithm}.json`);
    const [token, jwks] = [`${algorithm}.jwt`, `${algorithm}.jwks`];
    const { code, value } = await fixture.json(
      'verify',
      evidence,
      '--trust-root',
      root,
      '--reference-values',
      values,
      '--report-data',
      toHex(REPORT_DATA),
      '--signing-key',
      key,
      '--token',
      fixture.desk.path(token),
      '--jwks',
      fixture.desk.path(jwks),
    );
    expect(code).toBe(0);
    const set = JSON.parse(await fixture.desk.read(jwks)) as JSONWebKeySet;
    expect(JSON.stringify(set)).not.toContain('"d"');
    const jwt = (await fixture.desk.read(token)).trim();
    const options = { issuer: 'witan evidence verify', algorithms: [algorithm] };
    const { payload } = await jwtVerify(jwt, createLocalJWKSet(set), options);
    expect(decodeProtectedHeader(jwt).kid).toBe(set.keys[0]?.kid);
    expect(payload).toMatchObject({
      eat_profile: 'tag:github.com,2023:veraison/ear',
      eat_nonce: Buffer.from(REPORT_DATA).toString('base64url'),
      'ear.verifier-id': { developer: 'witan' },
      submods: {
        snp: {
          // Simulated hardware is never affirmed (I11).
          'ear.status': 'contraindicated',
          'ear.trustworthiness-vector': { executables: 3, configuration: 2, 'runtime-opaque': 2 },
          'ear.appraisal-policy-id': expect.stringMatching(/sha256:[0-9a-f]{64}$/) as string,
          dbgstat: 'disabled-since-boot',
          'witan.appraisal': 'reference-values',
          'witan.simulated': true,
        },
      },
    });
    expect(payload.exp).toBe(Date.parse(String(value['validUntil'])) / 1000);
    const other = createLocalJWKSet({
      keys: [{ ...generateKeyPairSync('ed25519').publicKey.export({ format: 'jwk' }), kty: 'OKP' }],
    });
    await expect(jwtVerify(jwt, other)).rejects.toThrow(Error);
  });

  it('has the names of the current draft where it is asked for them', async () => {
    const evidence = await fixture.encoded('draft.bin');
    const key = await fixture.put('draft.pem', pemOf(generateKeyPairSync('ed25519').privateKey));
    const values = await fixture.values('draft.json');
    const token = fixture.desk.path('draft.jwt');
    const argv = ['verify', evidence, '--trust-root', root, '--reference-values', values];
    argv.push('--report-data', toHex(REPORT_DATA), '--signing-key', key, '--token', token);
    expect((await fixture.witan(...argv, '--token-profile', 'ietf-05')).code).toBe(0);
    const payload = decodeJwt((await fixture.desk.read('draft.jwt')).trim());
    expect(payload).toEqual({
      iss: 'witan evidence verify',
      iat: expect.any(Number) as number,
      exp: expect.any(Number) as number,
      eat_profile: 'tag:ietf.org,2026:rats/ear#05',
      eat_nonce: Buffer.from(REPORT_DATA).toString('base64url'),
      ear_verifier_id: { developer: 'witan', build: expect.any(String) as string },
      ear_status: 'contraindicated',
      submods: {
        snp: {
          ear_status: 'contraindicated',
          ear_trustworthiness_vector: expect.objectContaining({ executables: 3 }) as object,
          ear_appraisal_policy_ids: [expect.stringMatching(/sha256:[0-9a-f]{64}$/) as string],
          ear_attester_claims: { dbgstat: 'disabled-since-boot' },
          ear_verifier_claims: expect.objectContaining({ 'witan.simulated': true }) as object,
        },
      },
    });
  });

  it('is refused in a form that does not exist, or without a file (exit 2)', async () => {
    const evidence = await fixture.encoded('form.bin');
    const key = await fixture.put('form.pem', pemOf(generateKeyPairSync('ed25519').privateKey));
    const argv = ['verify', evidence, '--signing-key', key, '--token', fixture.desk.path('no.jwt')];
    const said = await fixture.witan(...argv, '--token-profile', 'ietf-99');
    expect(said).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('veraison-2023 or ietf-05') as string,
    });
    const alone = await fixture.witan('verify', evidence, '--token-profile', 'ietf-05');
    expect(alone).toMatchObject({ code: 2, stderr: expect.stringContaining('--token') as string });
  });

  it('of evidence that nobody compared affirms neither executables nor freshness', async () => {
    const evidence = await fixture.encoded('bare.bin');
    const key = await fixture.desk.write('bare.jwk.json', {
      ...generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey.export({ format: 'jwk' }),
    });
    const argv = ['verify', evidence, '--trust-root', root, '--signing-key', key, '--token'];
    expect((await fixture.witan(...argv, fixture.desk.path('bare.jwt'))).code).toBe(0);
    const [, body = ''] = (await fixture.desk.read('bare.jwt')).split('.');
    const payload = JSON.parse(Buffer.from(body, 'base64url').toString()) as {
      readonly [name: string]: unknown;
    };
    expect(payload['eat_nonce']).toBeUndefined();
    expect(payload['submods']).toMatchObject({
      snp: { 'ear.trustworthiness-vector': { executables: 33, configuration: 32 } },
    });
  });

  it('is not written for refused evidence', async () => {
    const evidence = await fixture.encoded('refused.bin');
    const key = await fixture.put('refused.pem', pemOf(generateKeyPairSync('ed25519').privateKey));
    const token = fixture.desk.path('refused.jwt');
    const said = await fixture.witan('verify', evidence, '--token', token, '--signing-key', key);
    expect(said.code).toBe(3);
    expect(existsSync(token)).toBe(false);
  });

  it.each([
    ['RSA', () => pemOf(generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey)],
    ['no key', () => 'a secret that no message may repeat'],
    ['a public key', () => '{"kty":"OKP","crv":"Ed25519","x":"AA"}'],
  ])('is refused with %s in the place of its key (exit 2)', async (name, make) => {
    const evidence = await fixture.encoded('key.bin');
    const key = await fixture.put(`${name}.pem`, make());
    const token = fixture.desk.path('never.jwt');
    const said = await fixture.witan('verify', evidence, '--token', token, '--signing-key', key);
    expect(said.code).toBe(2);
    expect(said.stderr).toContain('P-256, P-384 or Ed25519');
    expect(said.stderr).not.toContain('secret');
  });

  it('has the status of the worst of its claims', () => {
    expect(earStatus({})).toBe('none');
    expect(earStatus({ hardware: 2, executables: 3 })).toBe('affirming');
    expect(earStatus({ hardware: 32, executables: 3 })).toBe('warning');
    expect(earStatus({ hardware: 2, 'runtime-opaque': 96 })).toBe('contraindicated');
  });
});
