import { clusterId } from '@witan/core';
import { expect, it, vi } from 'vitest';
import { checkRecipient } from '../src/owner/secrets.ts';

vi.mock('../src/responses/deployment.ts', () => ({
  fetchDeployment: () => ({ kind: 'settled', unconfirmed: true }),
}));

it('sends no value to a cluster that recovered without its owners (I12)', async () => {
  const anchors = { bind: () => undefined, known: { historyPublicKey: new Uint8Array(1) } };
  const check = (hasValues: boolean): Promise<void> => {
    const recipient = { clusterId: clusterId('a'.repeat(64)), hasValues };
    return checkRecipient({} as never, recipient, anchors as never, {} as never);
  };
  await expect(check(true)).rejects.toMatchObject({ code: 'CLIENT_CLUSTER_UNCONFIRMED' });
  await expect(check(false)).resolves.toBeUndefined();
});
