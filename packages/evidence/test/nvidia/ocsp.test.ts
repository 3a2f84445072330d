/** OCSP responses as endorsements: mirror, cache and bundle. */
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { AMD_ROOTS, gpuOcspChains, parseGpuEvidence, parseOcspResponse } from '@witan/attestation';
import { GpuVendor, type OcspPlan } from '@witan/attestation/testing';
import { unixMillis } from '@witan/core';
import { expect, it, onTestFinished } from 'vitest';
import { createEndorsementStore, type EndorsementStoreOptions } from '../../src/index.ts';

const HOUR_MS = 3_600_000;
const vendor = new GpuVendor();
const chains = gpuOcspChains(parseGpuEvidence(vendor.evidence(new Uint8Array(32), 1)).devices);

async function openFixture() {
  const directory = await mkdtemp(join(tmpdir(), 'witan-ocsp-'));
  const fixture = { nowMs: Date.now(), plan: {} as OcspPlan, requests: 0, isDown: false };
  // Answers with the response that contains the request's certificate ID.
  const server = createServer((request, response) => {
    void buffer(request).then((body) => {
      fixture.requests += 1;
      const thisUpdateMs = fixture.nowMs;
      const found = [
        vendor.ocsp(vendor.family, vendor.root, { thisUpdateMs }),
        vendor.ocsp(vendor.provisioner, vendor.family, { thisUpdateMs }),
        vendor.ocsp(vendor.device(0), vendor.provisioner, { thisUpdateMs, ...fixture.plan }),
      ].find((one) => Buffer.from(one).includes(body.subarray(-120)));
      const isOcsp = request.headers['content-type'] === 'application/ocsp-request';
      response.writeHead(found && isOcsp && !fixture.isDown ? 200 : 404).end(found);
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(async () => {
    server.close();
    await rm(directory, { recursive: true });
  });
  const open = (name: string, options: Partial<EndorsementStoreOptions> = {}) => {
    const store = createEndorsementStore({
      directory: join(directory, name),
      clock: { now: () => unixMillis(fixture.nowMs) },
      maximumAgeMs: 720 * HOUR_MS,
      failureDelayMs: 0,
      proxy: 'none',
      baseUrls: { nvidiaOcsp: `http://127.0.0.1:${(server.address() as AddressInfo).port}` },
      roots: { snp: { production: AMD_ROOTS, development: [vendor.rootFingerprint] } },
      ...options,
    });
    onTestFinished(() => store.close());
    const statuses = async () => {
      const { endorsements } = await store.ocspResponsesFor(chains);
      return endorsements.map((one) => parseOcspResponse(one).statuses[0]?.status);
    };
    return { store, statuses };
  };
  return { fixture, open, bundle: join(directory, 'bundle.json') };
}

it('fetches each response once, and keeps it through a restart and an outage', async () => {
  const { fixture, open } = await openFixture();
  expect(await open('cache').statuses()).toEqual(['good', 'good', 'good']);
  expect(await open('cache').statuses()).toHaveLength(3);
  expect(fixture.requests).toBe(3);
  Object.assign(fixture, { isDown: true, nowMs: fixture.nowMs + 48 * HOUR_MS });
  expect(await open('cache').statuses()).toHaveLength(3);
});

it('learns of a revocation, and takes no older response afterwards', async () => {
  const { fixture, open } = await openFixture();
  const { store, statuses } = open('cache');
  const thisUpdateMs = fixture.nowMs;
  await statuses();
  for (const plan of [{ status: 'revoked' } as const, { thisUpdateMs }]) {
    Object.assign(fixture, { plan, nowMs: fixture.nowMs + 2 * HOUR_MS });
    await statuses();
    await store.idle();
    expect(await statuses()).toEqual(['revoked', 'good', 'good']);
  }
});

it('keeps no response that the issuer does not vouch for, nor one under another root', async () => {
  const { fixture, open } = await openFixture();
  expect(await open('stranger', { roots: {} }).statuses()).toEqual([]);
  fixture.plan = { signer: vendor.device(0) };
  expect(await open('cache').statuses()).toHaveLength(2);
});

it('does not ask NVIDIA about simulated GPUs (I11)', async () => {
  const { open } = await openFixture();
  const fetch = () => Promise.reject(new Error('a request was sent'));
  expect(await open('cache', { baseUrls: {}, fetch }).statuses()).toEqual([]);
});

it('carries responses to an air-gapped site, also after they have expired', async () => {
  const { fixture, open, bundle } = await openFixture();
  const connected = open('connected');
  await connected.statuses();
  await connected.store.exportBundle(bundle);
  fixture.nowMs += 48 * HOUR_MS;
  const isolated = open('isolated', { offline: true });
  expect((await isolated.store.importBundle(bundle)).imported).toHaveLength(3);
  expect(await isolated.statuses()).toEqual(['good', 'good', 'good']);
});
