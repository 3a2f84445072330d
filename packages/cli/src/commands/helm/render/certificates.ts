/** Generated keys and certificates, which work only together with those of the same rendering. */
import { createPublicKey, X509Certificate, type KeyObject } from 'node:crypto';
import { fromBase64 } from './encodings.ts';

/** A private key or a certificate. */
export interface Credential {
  /** The PEM block, without indentation, escapes or a second encoding. */
  readonly pem: string;
  readonly key: KeyObject;
  readonly certificate: X509Certificate | undefined;
}

const IN_BASE64 = 'LS0tLS1CRUdJTi';
const LINE_BREAK = /\r?\n[ \t]*|\\n/g;

/** Undefined if the text is something else. */
export function credentialIn(text: string): Credential | undefined {
  const plain = text.startsWith(IN_BASE64) ? fromBase64(text) : text;
  if (!plain.startsWith('-----BEGIN ')) return undefined;
  const pem = plain.replaceAll(LINE_BREAK, '\n').trim();
  try {
    const certificate = pem.startsWith('-----BEGIN CERT') ? new X509Certificate(pem) : undefined;
    return { pem, certificate, key: certificate?.publicKey ?? createPublicKey(pem) };
  } catch {
    return undefined;
  }
}

/** A PEM block, written the way another one is. */
export function formattedLike(model: string, pem: string): string {
  if (model.startsWith(IN_BASE64)) return btoa(`${pem}\n`);
  return pem.replaceAll('\n', model.match(LINE_BREAK)?.[0] ?? '\n');
}

/** Whether they have the same key, or one has signed the other. */
export function belongTogether(one?: Credential, other?: Credential): boolean {
  if (one === undefined || other === undefined) return false;
  const publicOf = ({ key }: Credential): Buffer => key.export({ type: 'spki', format: 'der' });
  return (
    publicOf(one).equals(publicOf(other)) ||
    one.certificate?.verify(other.key) === true ||
    other.certificate?.verify(one.key) === true
  );
}

/**
 * Whether the chart now asks for a name that its earlier certificate lacks. A certificate with
 * another issuer and another lifetime is not the chart's, but one that an owner has set.
 */
export function lacksName(earlier: X509Certificate, wanted: X509Certificate): boolean {
  const lifetime = ({ validFrom, validTo }: X509Certificate): number =>
    Math.round((Date.parse(validTo) - Date.parse(validFrom)) / 60_000);
  if (earlier.issuer !== wanted.issuer && lifetime(earlier) !== lifetime(wanted)) return false;
  const names = earlier.subjectAltName?.split(', ') ?? [];
  return wanted.subjectAltName?.split(', ').some((name) => !names.includes(name)) === true;
}
