/** The secret that the owners import, so that the checks cover imported values. */
import { createHash, type KeyObject } from 'node:crypto';
import { prepareSecrets, type Client } from '@witan/client';
import { approvalOf } from './owners.ts';

export const IMPORTED_NAME: string = 'imported-key';

/** Follows from the first owner's key, so that the search knows it without a file. */
export function importedValue(owner: KeyObject): Uint8Array {
  const key = owner.export({ type: 'pkcs8', format: 'der' });
  return createHash('sha256').update(IMPORTED_NAME).update(key).digest();
}

/** @param keys the owners whose approvals a change needs, with the first owner first */
export async function importSecret(client: Client, keys: readonly KeyObject[]): Promise<void> {
  const [first] = keys;
  if (first === undefined) throw new Error('an owner is needed');
  const values = new Map([[IMPORTED_NAME, importedValue(first)]]);
  const request = prepareSecrets(await client.listSecrets(), values);
  const approvals = await Promise.all(keys.map((key) => approvalOf(key, request.signedBytes)));
  await client.changeSecrets({ ...request, approvals });
}
