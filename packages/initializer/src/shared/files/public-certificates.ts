/** The public certificates of a pod's `tls` ports. In a file, they outlast a sidecar's restart. */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { createSecureContext } from 'node:tls';
import type { Credentials } from '@witan/client';
import { PUBLIC_PAIR_BYTES_MAX } from '@witan/keys';
import { certificateSecrets } from '@witan/manifest';
import type { OutputFile } from './files.ts';

const FILE = '.public-certificates.json';

/** A key and a chain that match, in PEM. */
export interface PublicPair {
  readonly name: string;
  readonly key: string;
  readonly cert: string;
}

/** Returns none if the file is missing or damaged. */
export async function readPublicPairs(directory: string): Promise<readonly PublicPair[]> {
  try {
    return (JSON.parse(await readFile(join(directory, FILE), 'utf8')) as PublicPair[]).filter(
      isUsable,
    );
  } catch {
    return [];
  }
}

/** An unusable pair leaves the previous one in place. A deleted secret removes it. */
export async function publicPairFiles(
  names: readonly string[],
  imported: Credentials['importedSecrets'],
  directory: string,
  stderr: (text: string) => void,
): Promise<readonly OutputFile[]> {
  const before = await readPublicPairs(directory);
  const pairs = names.flatMap((name) => {
    const [key, cert] = certificateSecrets(name).map((one) => imported.get(one)?.secret.expose());
    if (key === undefined || cert === undefined) return [];
    const pair = { name, key: Buffer.from(key).toString(), cert: Buffer.from(cert).toString() };
    if (isUsable(pair)) return [pair];
    stderr(
      `witan-initializer: ignored an unusable key or chain of ${name}; ` +
        'run witan certificate set\n',
    );
    return before.filter((one) => one.name === name);
  });
  if (pairs.length + before.length === 0) return [];
  return [{ name: FILE, content: JSON.stringify(pairs), mode: 0o400 }];
}

function isUsable({ key, cert }: PublicPair): boolean {
  if (key.length > PUBLIC_PAIR_BYTES_MAX.key || cert.length > PUBLIC_PAIR_BYTES_MAX.chain)
    return false;
  try {
    // This accepts a key of another type than the certificate's.
    createSecureContext({ key, cert });
    return new X509Certificate(cert).checkPrivateKey(createPrivateKey(key));
  } catch {
    return false;
  }
}
