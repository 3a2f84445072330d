/**
 * A signature from a hardware module: SoftHSM behind pkcs11-tool (Debian: softhsm2, opensc). The
 * key never leaves the token; what `witan approve --prepare` wrote is signed there. Where the tools
 * are not installed the test is skipped, and says so.
 */
import { execFileSync } from 'node:child_process';
import { createPublicKey } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { nodeCrypto, readForeignSignature, spkiFingerprint, spkiOf } from '@witan/keys';
import { openSigner } from '../../src/owner-keys/signer.ts';
import {
  isJwsValid,
  jwsAlgorithmOf,
  parseDetachedJws,
  signingInput,
  type OwnerKeyKind,
} from '@witan/manifest';
import { surroundings } from '../support/surroundings.ts';
import { skipUnless } from '@witan/testkit/needs';

const MODULES = [
  '/usr/lib/softhsm/libsofthsm2.so',
  '/usr/lib/x86_64-linux-gnu/softhsm/libsofthsm2.so',
  '/usr/lib/aarch64-linux-gnu/softhsm/libsofthsm2.so',
];
const MODULE = MODULES.find((path) => existsSync(path));
const TOOLS = ['/usr/bin/softhsm2-util', '/usr/bin/pkcs11-tool'];
const isInstalled = MODULE !== undefined && TOOLS.every((path) => existsSync(path));

let directory = '';
let env: NodeJS.ProcessEnv = {};

function tool(...args: readonly string[]): void {
  const login = ['--module', MODULE ?? '', '--token-label', 'owner', '--login', '--pin', '1234'];
  execFileSync('pkcs11-tool', [...login, ...args], { env, stdio: 'pipe' });
}

const needsSoftHsm = skipUnless(isInstalled, 'softhsm2 or opensc is not installed');

describe('a hardware module', needsSoftHsm, () => {
  beforeAll(async () => {
    directory = await mkdtemp(join(tmpdir(), 'witan-hsm-'));
    await mkdir(join(directory, 'tokens'));
    const config = join(directory, 'softhsm2.conf');
    await writeFile(config, `directories.tokendir = ${join(directory, 'tokens')}\n`);
    env = { ...process.env, SOFTHSM2_CONF: config };
    const init = [
      '--init-token',
      '--free',
      '--label',
      'owner',
      '--pin',
      '1234',
      '--so-pin',
      '5678',
    ];
    execFileSync('softhsm2-util', init, { env, stdio: 'pipe' });
  });

  afterAll(async () => {
    await rm(directory, { recursive: true, force: true });
  });

  const openssl = ['--signature-format', 'openssl'];
  const cases: readonly (readonly [string, OwnerKeyKind, string, readonly string[]])[] = [
    ['P-256, as r || s', 'p256', 'EC:prime256v1', ['--mechanism', 'ECDSA']],
    ['P-256, in DER', 'p256', 'EC:prime256v1', ['--mechanism', 'ECDSA', ...openssl]],
    ['RSA', 'rsa', 'rsa:3072', ['--mechanism', 'SHA256-RSA-PKCS-PSS']],
  ];
  it.each(cases)('signs an approval with a key of %s', async (name, kind, type, how) => {
    const id = `0${cases.findIndex(([one]) => one === name) + 1}`;
    tool('--keypairgen', '--key-type', type, '--id', id, '--label', `key-${id}`);
    const publicFile = join(directory, `${id}.der`);
    tool('--read-object', '--type', 'pubkey', '--id', id, '--output-file', publicFile);
    const der = await readFile(publicFile);
    const publicKey = spkiOf(createPublicKey({ key: der, format: 'der', type: 'spki' }));
    const header = {
      algorithm: jwsAlgorithmOf(kind),
      expiresSeconds: 1_900_000_000,
      owner: spkiFingerprint(publicKey),
      use: 'witan-approval+jws',
    } as const;
    const content = new TextEncoder().encode('what is approved');
    const [input, output] = [join(directory, 'to-sign'), join(directory, `${id}.sig`)];
    const bytes = signingInput(header, content);
    // ECDSA of the token signs a digest, so that is what it is given.
    await writeFile(input, kind === 'p256' ? nodeCrypto.hash('sha256', bytes) : bytes);
    tool('--sign', '--id', id, ...how, '--input-file', input, '--output-file', output);
    const signature = readForeignSignature(kind, await readFile(output));
    const owner = { keyKind: kind, publicKey };
    expect(isJwsValid({ header, signature }, owner, content, nodeCrypto)).toBe(true);
    const other = new TextEncoder().encode('something else');
    expect(isJwsValid({ header, signature }, owner, other, nodeCrypto)).toBe(false);
  });

  it('signs for an owner whose key is named by its token (RFC 7512)', async () => {
    // With one key there would be no other to sign with.
    for (const [id, label] of [
      ['a9', 'other'],
      ['aa', 'alice'],
      ['ab', 'another'],
    ] as const) {
      tool('--keypairgen', '--key-type', 'EC:prime256v1', '--id', id, '--label', label);
    }
    const pinFile = join(directory, 'pin');
    await writeFile(pinFile, '1234\n');
    const { context } = surroundings(env);
    const place = `?module-path=${MODULE}&pin-source=file:${pinFile}`;
    const signer = await openSigner(context, `pkcs11:token=owner;object=alice${place}`);
    const content = new TextEncoder().encode('what is approved');
    const expiresSeconds = 1_900_000_000;
    const owner = signer.fingerprint;
    const use = 'witan-approval+jws' as const;
    const header = { algorithm: 'ES256', expiresSeconds, owner, use } as const;
    const jws = await signer.sign(header, content);
    const der = join(directory, 'alice.der');
    tool('--read-object', '--type', 'pubkey', '--id', 'aa', '--output-file', der);
    const publicKey = spkiOf(
      createPublicKey({ key: await readFile(der), format: 'der', type: 'spki' }),
    );
    const { signature = new Uint8Array() } = parseDetachedJws(jws) ?? {};
    const of = { keyKind: 'p256', publicKey } as const;
    expect(isJwsValid({ header, signature }, of, content, nodeCrypto)).toBe(true);
    const missing = openSigner(context, `pkcs11:token=owner;object=nobody${place}`);
    await expect(missing).rejects.toMatchObject({ code: 'CLI_TOKEN_FAILED' });
  });
});
