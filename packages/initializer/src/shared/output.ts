/** The names and contents of the output files. */
import { createPrivateKey, X509Certificate, type KeyObject } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { toPem } from '@witan/attestation';
import type { Credentials, Trust } from '@witan/client';
import { certificatePem, tokenKeySet } from '@witan/keys';
import { isWritten, removeFile, type OutputFile } from './files/files.ts';
import { transitFiles } from './files/transit.ts';

/** All files, in the order in which they must appear. */
export function outputFiles(
  credentials: Credentials,
  privateKey: KeyObject,
): readonly OutputFile[] {
  const { certificate, meshCaCertificate, trust } = credentials;
  const chain = [certificate, meshCaCertificate, ...trust.chain].map(certificatePem);
  const key = privateKey.export({ type: 'pkcs8', format: 'pem' }).toString();
  return [
    ...trustFiles(trust),
    { name: 'mesh-ca.pem', content: trust.meshCas.map(certificatePem).join(''), mode: 0o444 },
    ...secretFiles(credentials),
    ...transitFiles(credentials.transitKeys, privateKey),
    { name: 'key.pem', content: key, mode: 0o400 },
    { name: 'cert.pem', content: chain.join(''), mode: 0o444 },
  ];
}

/** The credentials that another process has written. */
export interface WrittenOutput {
  readonly privateKey: KeyObject;
  /** DER. */
  readonly certificate: Uint8Array;
  /** Expiry of the certificate, in Unix milliseconds. */
  readonly notAfter: number;
}

/** Returns undefined if there are no readable credentials. */
export async function writtenOutput(directory: string): Promise<WrittenOutput | undefined> {
  try {
    const privateKey = createPrivateKey(await readFile(join(directory, 'key.pem')));
    const certificate = new X509Certificate(await readFile(join(directory, 'cert.pem')));
    return { privateKey, certificate: certificate.raw, notAfter: Date.parse(certificate.validTo) };
  } catch {
    return undefined;
  }
}

/** Roots, CRLs and token keys. They are written ahead of the certificate, unlike `mesh-ca.pem`. */
export function trustFiles(trust: Trust): readonly OutputFile[] {
  const { roots, revocationLists, tokenKeys } = trust;
  const jwks = `${JSON.stringify(tokenKeySet(tokenKeys, 'jwt-svid'))}\n`;
  return [
    { name: 'ca.pem', content: roots.map(certificatePem).join(''), mode: 0o444 },
    ...crlFiles(revocationLists),
    ...validFromFiles(trust),
    ...(tokenKeys.length === 0 ? [] : [{ name: 'jwks.json', content: jwks, mode: 0o444 } as const]),
  ];
}

/** The first valid generation of the pod's peers in the mesh, as a JSON object. */
export const VALID_FROM_FILE = 'valid-from.json';

function validFromFiles({ mesh, validFrom }: Trust): readonly OutputFile[] {
  const content = `${JSON.stringify(Object.fromEntries(validFrom ?? []))}\n`;
  return mesh === undefined ? [] : [{ name: VALID_FROM_FILE, content, mode: 0o444 }];
}

/** No file if there are no CRLs. */
export function crlFiles(revocationLists: readonly Uint8Array[]): readonly OutputFile[] {
  const content = revocationLists.map((der) => toPem('X509 CRL', der)).join('');
  return content === '' ? [] : [{ name: 'crl.pem', content, mode: 0o444 }];
}

/**
 * Coordinators before 0.2.0 send no token keys. If one reports other roots during an upgrade or
 * after a rollback, the written keys may include a retired one. Call before writing `trust`.
 *
 * @throws InitializerError INITIALIZER_OUTPUT_FAILED
 */
export async function removeStaleTokenKeys(directory: string, trust: Trust): Promise<void> {
  if (trust.tokenKeys.length > 0) return;
  const roots = trustFiles(trust).filter(({ name }) => name === 'ca.pem');
  if (!(await isWritten(directory, roots))) await removeFile(join(directory, 'jwks.json'));
}

/** The current version is written under the secret's name, older ones with a version suffix. */
export function secretFiles({ secretVersions }: Credentials): readonly OutputFile[] {
  return [...secretVersions].flatMap(([name, versions]) =>
    versions.map(({ version, secret }, at): OutputFile => ({
      name: `secrets/${name}${at === 0 ? '' : `.v${version}`}`,
      content: secret.expose(),
      mode: 0o400,
    })),
  );
}
