/** A hedged request for the trust bundle does not wait for a frozen replica. */
import { generateKeyPairSync } from 'node:crypto';
import { WORKLOAD } from '@witan/client/testing';
import { expect, it, vi } from 'vitest';
import type { Client } from '../../src/index.ts';
import { Harness, code } from '../support/harness.ts';

const harness = new Harness();
const HEDGED = { isHedged: true };
const PATIENT = { timeout: 20_000 };

/** A client, and replicas that hold every request for the bundle until they are released. */
async function holding(count: number) {
  await harness.settled(count);
  const releases = new Map<number, () => void>();
  for (const [at, { faults }] of harness.fixture.replicas.entries()) {
    faults.before = (method) =>
      method === 'getTrust' ? new Promise((done) => releases.set(at, done)) : Promise.resolve();
  }
  const client: Client = harness.fixture.client({ prover: harness.hardware.prover(WORKLOAD) });
  return { client, releases };
}

it.each([0, 1])('takes the response of replica %i, and then keeps to it', async (at) => {
  const { client, releases } = await holding(2);
  const trust = client.getTrust(HEDGED);
  await vi.waitFor(() => expect(releases.size).toBe(2), PATIENT);
  releases.get(at)?.();
  await trust;
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  await client.issueCredentials({ privateKey });
  expect(harness.fixture.replicas[at]?.calls).toContain('issueCredentials');
});

it('asks a single replica once, and can be cancelled', async () => {
  const { client, releases } = await holding(1);
  const controller = new AbortController();
  const cancelled = client.getTrust({ ...HEDGED, signal: controller.signal });
  await vi.waitFor(() => expect(releases.size).toBe(1), PATIENT);
  controller.abort();
  await expect(cancelled).rejects.toThrow(code('CLIENT_ABORTED'));
  releases.clear();
  const trust = client.getTrust(HEDGED);
  await vi.waitFor(() => expect(releases.size).toBe(1), PATIENT);
  releases.get(0)?.();
  await trust;
  expect(harness.fixture.replicas[0]?.calls.filter((one) => one === 'getTrust')).toHaveLength(2);
});
