/**
 * The sealing provider against a real Vault, with a token that may do what
 * docs/operate/auto-unseal.md lists and nothing else. Skipped, visibly, where `vault` is not
 * installed.
 */
import { execFileSync, spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { generateKeyPairSync, sign, type KeyObject } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { rootCertificates } from 'node:tls';
import { freePorts } from '@witan/devcluster/servers';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { clusterId } from '@witan/core';
import { createSeed, parseTransitSettings, type TransitSettings } from '@witan/keys';
import { skipUnless } from '@witan/testkit/needs';
import { envelopeProvider, type SealingProvider } from '../../src/sealing/envelope.ts';
import { idleScheduler } from '../../src/scheduler.ts';
import { VaultClient } from '../../src/sealing/vault-client.ts';
import { VaultToken } from '../../src/sealing/vault-token.ts';
import { vaultTransit } from '../../src/sealing/vault-transit.ts';

const isInstalled = spawnSync('vault', ['version']).error === undefined;
const ROOT_TOKEN = 'root-of-a-test';
const POLICY = `
path "transit/keys/witan" { capabilities = ["read"] }
path "transit/encrypt/witan" { capabilities = ["update"] }
path "transit/decrypt/witan" { capabilities = ["update"] }
`;

const binding = { clusterId: clusterId('c'.repeat(64)), label: 'seed' };
const seed = createSeed();

/** Signed as an attestation service signs the claims that it has verified. */
function attestationToken(key: KeyObject, initData: string, isDebugged = false): string {
  const now = Math.floor(Date.now() / 1000);
  const hardware = { measurement: 'bb'.repeat(48), policy_debug_allowed: isDebugged };
  const evidence = { init_data: initData, claims: hardware };
  const cpu0 = { ear_status: 'affirming', ear_attester_claims: evidence };
  const claims = { eat_profile: 'trustee', iat: now, exp: now + 300, submods: { cpu0 } };
  const parts = [{ alg: 'ES256', typ: 'JWT' }, claims].map((part) =>
    Buffer.from(JSON.stringify(part)).toString('base64url'),
  );
  const signature = sign('sha256', Buffer.from(parts.join('.')), {
    key,
    dsaEncoding: 'ieee-p1363',
  });
  return [...parts, signature.toString('base64url')].join('.');
}

const needsVault = skipUnless(isInstalled, 'vault is not installed');

describe('a real Vault', needsVault, () => {
  let directory = '';
  let address = '';
  let server: ChildProcess | undefined;

  const vault = (...args: readonly string[]): string =>
    execFileSync('vault', args, {
      env: {
        ...process.env,
        VAULT_ADDR: address,
        VAULT_CACERT: join(directory, 'vault-ca.pem'),
        VAULT_TOKEN: ROOT_TOKEN,
      },
      stdio: 'pipe',
    }).toString();

  const settingsOf = (change: object): TransitSettings => {
    const settings = parseTransitSettings({
      provider: 'vault-transit',
      address,
      certificateAuthorities: readFileSync(join(directory, 'vault-ca.pem'), 'utf8'),
      key: 'witan',
      tokenFile: join(directory, 'token'),
      ...change,
    });
    if ('field' in settings) throw new Error(`${settings.field}: ${settings.expected}`);
    return settings;
  };

  const provider = (change: object = {}): SealingProvider => {
    const settings = settingsOf(change);
    return envelopeProvider(
      vaultTransit(settings, { scheduler: idleScheduler, onEvent: () => undefined }),
    );
  };

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'witan-vault-'));
    // Vault also listens on the next port.
    const [port = 0] = await freePorts(2);
    address = `https://127.0.0.1:${port}`;
    const options = [
      `-dev-listen-address=127.0.0.1:${port}`,
      `-dev-root-token-id=${ROOT_TOKEN}`,
      `-dev-tls-cert-dir=${directory}`,
      '-dev-no-store-token',
    ];
    server = spawn('vault', ['server', '-dev', '-dev-tls', ...options], { stdio: 'ignore' });
    await vi.waitFor(() => vault('status'), { timeout: 15_000, interval: 200 });
    vault('secrets', 'enable', 'transit');
    vault('write', '-f', 'transit/keys/witan', 'derived=true');
    vault('write', '-f', 'transit/keys/plain');
    writeFileSync(join(directory, 'policy.hcl'), POLICY);
    vault('policy', 'write', 'witan', join(directory, 'policy.hcl'));
    const token = vault('token', 'create', '-policy=witan', '-field=token');
    writeFileSync(join(directory, 'token'), token);
  }, 30_000);

  afterAll(async () => {
    if (server !== undefined && server.exitCode === null) {
      const ended = new Promise((resolve) => server?.once('exit', resolve));
      server.kill();
      await ended;
    }
    rmSync(directory, { recursive: true });
  });

  it('opens what it wrapped, also after its key was rotated, for this cluster alone', async () => {
    const sealing = provider();
    const wrapped = await sealing.wrap(seed, binding);
    vault('write', '-f', 'transit/keys/witan/rotate');
    expect((await sealing.unwrap(wrapped, binding)).equals(seed)).toBe(true);
    const other = { ...binding, clusterId: clusterId('d'.repeat(64)) };
    await expect(sealing.unwrap(wrapped, other)).rejects.toMatchObject({
      code: 'COORDINATOR_SEALING_CIPHERTEXT_REFUSED',
    });
  });

  it('is logged in to with an attestation token of the measured guest alone', async () => {
    const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const pem = publicKey.export({ type: 'spki', format: 'pem' });
    vault('auth', 'enable', 'jwt');
    vault('write', 'auth/jwt/config', `jwt_validation_pubkeys=${pem.toString()}`);
    // The claims are those of Trustee's attestation service, the role is that of
    // docs/operate/auto-unseal.md.
    const claims = '/submods/cpu0/ear_attester_claims';
    const role = {
      role_type: 'jwt',
      user_claim: 'eat_profile',
      bound_claims: {
        '/submods/cpu0/ear_status': 'affirming',
        [`${claims}/init_data`]: 'aa'.repeat(32),
        [`${claims}/claims/measurement`]: ['bb'.repeat(48)],
        [`${claims}/claims/policy_debug_allowed`]: false,
      },
      token_policies: ['witan'],
      token_ttl: '1h',
    };
    writeFileSync(join(directory, 'role.json'), JSON.stringify(role));
    vault('write', 'auth/jwt/role/witan', `@${join(directory, 'role.json')}`);
    const jwtFile = join(directory, 'jwt');
    const login = { method: 'jwt', role: 'witan', jwtFile };
    const sealing = provider({ tokenFile: undefined, login });
    writeFileSync(jwtFile, attestationToken(privateKey, 'aa'.repeat(32)));
    const wrapped = await sealing.wrap(seed, binding);
    expect((await sealing.unwrap(wrapped, binding)).equals(seed)).toBe(true);
    const refused = [
      attestationToken(privateKey, 'cc'.repeat(32)),
      attestationToken(privateKey, 'aa'.repeat(32), true),
    ];
    for (const jwt of refused) {
      writeFileSync(jwtFile, jwt);
      const other = provider({ tokenFile: undefined, login });
      await expect(other.unwrap(wrapped, binding)).rejects.toMatchObject({
        code: 'COORDINATOR_SEALING_LOGIN_REFUSED',
      });
    }
  });

  it('renews a token that ends, and tells how long it lasts', async () => {
    const token = (kind: string): string => {
      const made = vault('token', 'create', '-policy=witan', '-field=token', ...kind.split(' '));
      writeFileSync(join(directory, 'short-token'), made);
      return made;
    };
    const settings = settingsOf({ tokenFile: join(directory, 'short-token') });
    const access = new VaultToken(new VaultClient(settings, 5_000), settings.login);
    token('-period=2h');
    expect(await access.renew()).toEqual({ secondsLeft: 7200, canBeRenewed: true });
    token('-ttl=1h -renewable=false');
    const fixed = await access.renew();
    expect(fixed.canBeRenewed).toBe(false);
    expect(fixed.secondsLeft).toBeGreaterThan(3000);
    token('-ttl=1h -type=batch');
    expect((await access.renew()).canBeRenewed).toBe(false);
    writeFileSync(join(directory, 'short-token'), ROOT_TOKEN);
    expect(await access.renew()).toEqual({ canBeRenewed: false });
  });

  it('says why it does not', async () => {
    const wrapped = await provider().wrap(seed, binding);
    const refusals: readonly (readonly [object, string])[] = [
      [{ key: 'nobody' }, 'COORDINATOR_SEALING_FORBIDDEN'],
      [{ mount: 'elsewhere' }, 'COORDINATOR_SEALING_FORBIDDEN'],
      [{ certificateAuthorities: rootCertificates[0] }, 'COORDINATOR_SEALING_UNREACHABLE'],
    ];
    for (const [change, code] of refusals) {
      await expect(provider(change).wrap(seed, binding), code).rejects.toMatchObject({ code });
    }
    writeFileSync(join(directory, 'root-token'), ROOT_TOKEN);
    const asRoot = { tokenFile: join(directory, 'root-token') };
    const missing = provider({ ...asRoot, key: 'nobody' }).wrap(seed, binding);
    await expect(missing).rejects.toMatchObject({ code: 'COORDINATOR_SEALING_KEY_MISSING' });
    const plain = provider({ ...asRoot, key: 'plain' }).wrap(seed, binding);
    await expect(plain).rejects.toMatchObject({ code: 'COORDINATOR_SEALING_KEY_UNSUITABLE' });

    vault('write', '-f', 'transit/keys/witan/rotate');
    const { latest_version: latest } = (
      JSON.parse(vault('read', '-format=json', 'transit/keys/witan')) as {
        data: { latest_version: number };
      }
    ).data;
    vault('write', 'transit/keys/witan/config', `min_decryption_version=${latest}`);
    await expect(provider().unwrap(wrapped, binding)).rejects.toMatchObject({
      code: 'COORDINATOR_SEALING_KEY_VERSION_ARCHIVED',
    });
    vault('operator', 'seal');
    await expect(provider().unwrap(wrapped, binding)).rejects.toMatchObject({
      code: 'COORDINATOR_SEALING_SERVICE_SEALED',
    });
  });
});
