/** Pods that write encrypted logs, with certificates that expired long ago. */
import { generateKeyPairSync, type KeyObject } from 'node:crypto';
import { clusterId, generation, sha256Hex, unixMillis } from '@witan/core';
import { createMeshCaCertificate, createRootCertificate, issueLeafCertificate } from '@witan/keys';
import { loadCertificateAuthority, LogWriter, randomSerial, spkiOf } from '@witan/keys';
import { certificatePem, type LogEntry, type LogSource } from '@witan/keys';

export const newKey = (): KeyObject =>
  generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey;
export const readerOf = (key: KeyObject): string => Buffer.from(spkiOf(key)).toString('base64');

/** The pod `web-0` of the workload `web` in a new cluster. */
export function logSource(): LogSource & { readonly rootPem: string; readonly chainPem: string } {
  const [rootKey, meshCaKey, privateKey] = [newKey(), newKey(), newKey()];
  const [notBefore, notAfter] = [unixMillis(1e12), unixMillis(1.1e12)];
  const common = { notBefore, notAfter, serial: randomSerial(), simulated: false };
  const root = createRootCertificate({ ...common, rootKey, clusterId: clusterId('1'.repeat(64)) });
  const ca = createMeshCaCertificate({
    ...common,
    root: loadCertificateAuthority(rootKey, root),
    meshCaKey,
    generation: generation(1),
    transition: sha256Hex('2'.repeat(64)),
  });
  const leaf = issueLeafCertificate(loadCertificateAuthority(meshCaKey, ca), {
    ...common,
    subjectSpki: spkiOf(privateKey),
    commonName: 'web',
    dnsNames: [],
    ipAddresses: [],
    uri: 'spiffe://example/workload/web',
  });
  return {
    pod: 'web-0',
    certificates: [leaf, ca, root].map((der) => Buffer.from(der).toString('base64')),
    privateKey,
    rootPem: certificatePem(root),
    chainPem: certificatePem(leaf) + certificatePem(ca),
  };
}

/**
 * The lines of a log whose entries are a minute apart, from 1970 on.
 *
 * @param entries a string is output of the container `app`
 */
export async function logLines(
  source: LogSource,
  readers: readonly KeyObject[],
  entries: readonly (string | Partial<LogEntry>)[],
): Promise<readonly string[]> {
  const writer = await LogWriter.open(source, readers.map(readerOf));
  return entries.flatMap((one, minute) => {
    const usual = { kind: 'output', container: 'app', data: Buffer.alloc(0) } as const;
    const own = typeof one === 'string' ? { data: Buffer.from(one) } : one;
    return writer
      .write({ ...usual, time: minute * 60_000, ...own })
      .trim()
      .split('\n');
  });
}
