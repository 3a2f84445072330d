/** Public certificates as imported secrets: their names, and the checks before a change. */
import { X509Certificate, type KeyObject } from 'node:crypto';
import type { Client, PublicCertificate } from '@witan/client';
import { privateKeyPemOf } from '@witan/keys';
import { certificateSecrets, SECRET_SALT_BYTES, type ValidatedManifest } from '@witan/manifest';
import { CliError } from '../errors.ts';
import { chainBytes, keyFingerprintOf, namesOf, unusable, type Chain } from './pem.ts';

type Values = ReadonlyMap<string, Uint8Array>;

/** A key cannot be guessed and a chain is public, so approvers need no salt file. */
export const PUBLIC_SALT: Uint8Array = new Uint8Array(SECRET_SALT_BYTES);

/** The options that name what a new chain gives up. */
export interface ChainOptions {
  readonly dropName?: readonly string[];
  readonly allowOlder?: boolean;
  readonly replaceKey?: boolean;
}

/** `NAMESPACE/NAME`, if the secret is named like a key or a chain. */
export function certificateOf(secret: string): string | undefined {
  return /^(.+)\/tls\.(?:key|crt)$/.exec(secret)?.[1];
}

/** The certificates that workloads present. */
export function presentedIn({ mesh }: Pick<ValidatedManifest, 'mesh'>): ReadonlySet<string> {
  return new Set([...(mesh?.workloads.values() ?? [])].flatMap((one) => one.certificates ?? []));
}

/** The secrets that store these parts. */
export function valuesOf(name: string, key: KeyObject | undefined, chain?: Chain): Values {
  const [keyName, chainName] = certificateSecrets(name);
  const values = new Map<string, Uint8Array>();
  if (key !== undefined) values.set(keyName, privateKeyPemOf(key).expose());
  if (chain !== undefined) values.set(chainName, chainBytes(chain));
  return values;
}

/** What is stored under a name. A key that cannot be parsed differs from every other key (I16). */
export async function readStored(client: Client, name: string): Promise<PublicCertificate> {
  const stored = await client.getPublicCertificate(name);
  if (stored.keyFingerprint !== undefined) return stored;
  const [keyName] = certificateSecrets(name);
  const { secrets } = await client.listSecrets();
  const exists = secrets.some((one) => one.name === keyName && !one.deleted);
  return exists ? { ...stored, keyFingerprint: '(unreadable)' } : stored;
}

/**
 * @param key replaces the stored one
 * @throws CliError CLI_CERTIFICATE_UNUSABLE, CLI_CERTIFICATE_REGRESSES
 */
export function checkReplacement(
  stored: PublicCertificate,
  [leaf]: Chain,
  key: KeyObject | undefined,
  { dropName = [], allowOlder = false, replaceKey = false }: ChainOptions,
): void {
  const expected = key === undefined ? stored.keyFingerprint : keyFingerprintOf(key);
  const found = keyFingerprintOf(leaf.publicKey);
  if (expected === undefined)
    throw unusable('--tls-key, or a key from witan certificate request', 'no key under this name');
  if (found !== expected)
    throw unusable(`a certificate for the key ${expected}`, `the key ${found}`);
  if (!replaceKey) refuseOtherKey(stored, leaf.publicKey);
  if (stored.leaf === undefined) return;
  const current = new X509Certificate(stored.leaf);
  const kept = [...namesOf(leaf), ...dropName];
  const lost = namesOf(current).filter(
    (name) => !kept.includes(name) && leaf.checkHost(name) === undefined,
  );
  if (lost.length > 0)
    throw regresses(
      `it lacks ${lost.join(', ')}`,
      lost.map((name) => `--drop-name '${name}'`).join(' '),
    );
  if (Date.parse(leaf.validFrom) < Date.parse(current.validFrom) && !allowOlder)
    throw regresses(`it is from ${leaf.validFrom}, before ${current.validFrom}`, '--allow-older');
}

/** The stored key may have no other copy (I16). @throws CliError CLI_CERTIFICATE_KEY_EXISTS */
export function refuseOtherKey({ keyFingerprint }: PublicCertificate, key: KeyObject): void {
  if (keyFingerprint === undefined || keyFingerprint === keyFingerprintOf(key)) return;
  const nextStep = 'choose a new name, or run witan certificate set with --replace-key';
  throw new CliError('CLI_CERTIFICATE_KEY_EXISTS', { fields: { nextStep } });
}

function regresses(found: string, option: string): CliError {
  return new CliError('CLI_CERTIFICATE_REGRESSES', {
    fields: { found, option: `witan certificate set ${option}` },
  });
}

/** `witan secret set` checks nothing, and would break a served pair. @throws CliError CLI_USAGE */
export function refusePresented(manifest: ValidatedManifest, values: Values): void {
  const name = [...presentedIn(manifest)].find((one) =>
    certificateSecrets(one).some((secret) => values.has(secret)),
  );
  if (name === undefined) return;
  const message = 'a workload presents this certificate; replace it with witan certificate set';
  throw new CliError('CLI_USAGE', message, { fields: { name } });
}
