/** Reads and validates the key and the chain of a public certificate. */
import { X509Certificate, type KeyObject } from 'node:crypto';
import { createSecureContext } from 'node:tls';
import { utf8 } from '@witan/core';
import { PUBLIC_PAIR_BYTES_MAX, readPrivateKey, spkiFingerprint, spkiOf } from '@witan/keys';
import { isDnsName } from '@witan/manifest';
import { CliError } from '../errors.ts';

/** The leaf, followed by its issuers. */
export type Chain = readonly [X509Certificate, ...X509Certificate[]];

const BEGIN = '-----BEGIN CERTIFICATE-----';
const CERTIFICATES = /-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g;
const CHAIN_MAX = 10;
const SERVER_AUTH = '1.3.6.1.5.5.7.3.1';
const CLOCK_SKEW_MS = 60_000;

/** The error for a key or chain that clients would refuse. */
export function unusable(expected: string, found: string): CliError {
  return new CliError('CLI_CERTIFICATE_UNUSABLE', { fields: { expected, found } });
}

/** Ignores certificates in the same text. @throws KeysError; CliError CLI_CERTIFICATE_UNUSABLE */
export function parseKey(text: string): KeyObject {
  const key = readPrivateKey(text.replaceAll(CERTIFICATES, ''));
  const { namedCurve = '', modulusLength: bits = 0 } = key.asymmetricKeyDetails ?? {};
  const isRsa = key.asymmetricKeyType === 'rsa' && bits >= 2048 && bits <= 4096;
  if (isRsa || ['prime256v1', 'secp384r1'].includes(namedCurve)) return key;
  const found = [key.asymmetricKeyType, namedCurve, bits].filter(Boolean).join(' ');
  throw unusable('a P-256 or P-384 key, or RSA with 2048 to 4096 bits', found);
}

/**
 * Ignores a key and other text around the certificates. Only clients know which roots to trust.
 *
 * @throws CliError CLI_CERTIFICATE_UNUSABLE
 */
export function parseChain(text: string, nowMs: number = Date.now()): Chain {
  const [first, ...rest] = text
    .split(BEGIN, CHAIN_MAX + 2)
    .slice(1)
    .map(parseCertificate);
  if (first === undefined || rest.length >= CHAIN_MAX)
    throw unusable(`1 to ${CHAIN_MAX} certificates in PEM`, first ? 'more' : 'none');
  const chain: Chain = [first, ...rest];
  for (const [at, one] of chain.entries()) {
    const [issuer, which] = [chain[at + 1], `certificate ${at + 1}`];
    if (
      issuer !== undefined &&
      !(issuer.ca && one.checkIssued(issuer) && one.verify(issuer.publicKey))
    )
      throw unusable('the leaf first, and then each issuer', `${which} is not issued by the next`);
    if (!(Date.parse(one.validFrom) <= nowMs + CLOCK_SKEW_MS && nowMs < Date.parse(one.validTo)))
      throw unusable(
        'certificates that are valid now',
        `${which}: ${one.validFrom} to ${one.validTo}`,
      );
  }
  if (namesOf(first).length === 0) throw unusable('a DNS name in subjectAltName', 'none');
  if ((first.keyUsage as string[] | undefined)?.includes(SERVER_AUTH) === false)
    throw unusable('a certificate for TLS servers', 'another extended key usage');
  checkLoadable(Buffer.from(chainBytes(chain)));
  return chain;
}

function parseCertificate(afterBegin: string, at: number): X509Certificate {
  try {
    const certificate = new X509Certificate(BEGIN + afterBegin);
    // The key is decoded on first use.
    keyFingerprintOf(certificate.publicKey);
    return certificate;
  } catch {
    throw unusable('certificates in PEM', `certificate ${at + 1} is damaged or incomplete`);
  }
}

function checkLoadable(cert: Buffer): void {
  if (cert.length > PUBLIC_PAIR_BYTES_MAX.chain)
    throw unusable(`at most ${PUBLIC_PAIR_BYTES_MAX.chain} bytes`, String(cert.length));
  try {
    // The level of the sidecar, whichever version of Node runs the CLI.
    createSecureContext({ cert, ciphers: 'DEFAULT:@SECLEVEL=2' });
  } catch {
    throw unusable('a chain that OpenSSL accepts', 'a weak key or signature');
  }
}

/** The stored form, which is the same for all owners, whatever their files' encoding. */
export function chainBytes(chain: Chain): Uint8Array {
  return utf8(chain.map((one) => one.toString()).join(''));
}

/** As Coordinators report it. */
export function keyFingerprintOf(key: KeyObject): string {
  return spkiFingerprint(spkiOf(key));
}

/** The DNS names of a certificate. Node escapes a comma within a name. */
export function namesOf({ subjectAltName = '' }: X509Certificate): readonly string[] {
  return subjectAltName
    .split(', ')
    .flatMap((one) => (one.startsWith('DNS:') ? one.slice(4).toLowerCase() : []))
    .filter(isDnsName);
}

/** The names and the expiry of a certificate. */
export function describeLeaf(leaf: X509Certificate): string {
  return `${namesOf(leaf).join(', ')}, valid until ${leaf.validTo}`;
}
