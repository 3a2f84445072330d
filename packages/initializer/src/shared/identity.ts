/** Reads the pod's identity from the written files, in the format of the SPIFFE Workload API. */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { TokenKeySet } from '@witan/keys';

/** Keys and certificates are DER. Multiple certificates are concatenated. */
export interface Identity {
  /** `spiffe://TRUST-DOMAIN/workload/NAME`. */
  readonly spiffeId: string;
  /** The name, without `spiffe://`. */
  readonly trustDomain: string;
  /** The pod's own certificate first. */
  readonly chain: Uint8Array;
  /** PKCS #8. */
  readonly privateKey: Uint8Array;
  readonly roots: Uint8Array;
  readonly revocationLists: readonly Uint8Array[];
  /** The JWT bundle; undefined if the Coordinators issue no JWT-SVIDs. */
  readonly tokenKeys: TokenKeySet | undefined;
  /** Validity of the certificate, in Unix milliseconds. */
  readonly notBefore: number;
  readonly notAfter: number;
}

/** Undefined where the files are not there, or are not an initializer's. */
export async function readIdentity(directory: string): Promise<Identity | undefined> {
  const read = (name: string): Promise<string> => readFile(join(directory, name), 'utf8');
  try {
    const [cert, key, ca, crl, jwks] = await Promise.all([
      read('cert.pem'),
      read('key.pem'),
      read('ca.pem'),
      read('crl.pem').catch(() => ''),
      read('jwks.json').catch(() => ''),
    ]);
    const own = new X509Certificate(cert);
    const spiffeId = /(?:^|, )URI:(spiffe:\/\/[^/, ]+\/[^, ]+)/.exec(own.subjectAltName ?? '')?.[1];
    if (spiffeId === undefined) return undefined;
    return {
      spiffeId,
      trustDomain: new URL(spiffeId).host,
      chain: Buffer.concat(blocksOf(cert)),
      privateKey: createPrivateKey(key).export({ type: 'pkcs8', format: 'der' }),
      roots: Buffer.concat(blocksOf(ca)),
      revocationLists: blocksOf(crl),
      tokenKeys: jwks === '' ? undefined : (JSON.parse(jwks) as TokenKeySet),
      notBefore: Date.parse(own.validFrom),
      notAfter: Date.parse(own.validTo),
    };
  } catch {
    return undefined;
  }
}

/** The DER of each block of a PEM file. */
function blocksOf(pem: string): readonly Buffer[] {
  const blocks = pem.matchAll(/-----BEGIN [A-Z0-9 ]+-----([^-]+)-----END/g);
  return [...blocks].map(([, text = '']) => Buffer.from(text, 'base64'));
}
