/** The files of the transit API: the keys, and the token that callers must present. */
import { createHmac, type KeyObject } from 'node:crypto';
import type { Secret } from '@witan/core';
import type { OutputFile } from './files.ts';

/** Path of the token, relative to the output directory. */
export const TOKEN_FILE = 'transit/token';

/** Path of a key, relative to the output directory. */
export function keyFile(name: string): string {
  return `transit/${name}.key`;
}

/** The token derives from the pod's private key, because Vault reads it only once. */
export function transitFiles(
  keys: ReadonlyMap<string, Secret>,
  privateKey: KeyObject,
): readonly OutputFile[] {
  if (keys.size === 0) return [];
  const token = createHmac('sha256', privateKey.export({ type: 'pkcs8', format: 'der' }))
    .update('witan/v1/transit-token')
    .digest('hex');
  return [
    ...[...keys].map(([name, key]): OutputFile => ({
      name: keyFile(name),
      content: key.expose(),
      mode: 0o400,
    })),
    { name: TOKEN_FILE, content: token, mode: 0o400 },
  ];
}
