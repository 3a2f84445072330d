/** The hint that follows a trust failure on a machine that has verified a cluster before. */
import { expect, it } from 'vitest';
import { ClientError, type PinnedDeployment } from '@witan/client';
import { describeHeld } from '../src/held-to.ts';

const pinned = { clusterId: 'ab'.repeat(32), endpoints: ['a:1'] } as unknown as PinnedDeployment;

it('tells an owner who has missed an upgrade how to continue with the same cluster', () => {
  const hint = describeHeld(new ClientError('CLIENT_COORDINATOR_REFUSED'), pinned);
  expect(hint).toContain('witan verify --manifest');
  expect(describeHeld(new ClientError('CLIENT_PIN_MISMATCH'), pinned)).not.toContain('upgraded');
});
