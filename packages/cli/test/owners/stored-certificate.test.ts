/** A `tls.key` from `witan secret set` can be encrypted, or not in PEM. */
import { generateKeyPairSync } from 'node:crypto';
import type { Client } from '@witan/client';
import { expect, it } from 'vitest';
import { readStored, refuseOtherKey } from '../../src/certificates/stored.ts';

const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });

async function importBeside(name: string, deleted: boolean): Promise<void> {
  const client = {
    getPublicCertificate: () => Promise.resolve({}),
    listSecrets: () => Promise.resolve({ secrets: [{ name, deleted }] }),
  } as unknown as Client;
  refuseOtherKey(await readStored(client, 'shop/tls'), privateKey);
}

it('keeps a stored key that the Coordinators cannot parse (I16)', async () => {
  await expect(importBeside('shop/tls/tls.key', false)).rejects.toMatchObject({
    code: 'CLI_CERTIFICATE_KEY_EXISTS',
  });
  await expect(importBeside('shop/tls/tls.key', true)).resolves.toBeUndefined();
  await expect(importBeside('shop/other/tls.key', false)).resolves.toBeUndefined();
});
