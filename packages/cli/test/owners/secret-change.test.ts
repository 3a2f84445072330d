/** The change that `witan secret` and `witan approve` build before they sign or send anything. */
import type { SettledDeployment } from '@witan/client';
import { sha256Hex } from '@witan/core';
import { expect, it } from 'vitest';
import { secretsChange } from '../../src/approvals/change.ts';

const DIGEST = sha256Hex('a'.repeat(64));

it('sets no value in a cluster whose manifest may be outdated (I12)', () => {
  const place = { clusterId: DIGEST, epoch: 2, scopes: { basis: DIGEST } };
  const confirmed = {
    ...place,
    manifest: { workloads: new Map() },
  } as unknown as SettledDeployment;
  const unconfirmed = { ...confirmed, unconfirmed: true } as const;
  const secrets = [{ name: 'api-key', version: 1 }];
  const set = { action: 'set', secrets, commitment: DIGEST } as const;
  expect(() => secretsChange(unconfirmed, set)).toThrow(
    expect.objectContaining({ code: 'CLIENT_CLUSTER_UNCONFIRMED' }) as Error,
  );
  expect(secretsChange(confirmed, set).done).toContain('Stored');
  expect(secretsChange(unconfirmed, { action: 'delete', secrets }).done).toContain('Deleted');
});
