/** Only the Coordinator contains the code for OCSP responses, so it has to pass it to its store. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { gpuOcspChains, parseGpuEvidence } from '@witan/attestation';
import { GpuVendor } from '@witan/attestation/testing';
import { assert, sha256Hex, unixMillis } from '@witan/core';
import { EndorsementInventory, NVIDIA_OCSP, openEndorsements } from '@witan/evidence';
import { expect, it, onTestFinished, vi } from 'vitest';
import { endorsementsOf } from '../../src/evidence/endorsements.ts';

it('fetches OCSP responses, keeps the one that verifies, and passes it on', async () => {
  const vendor = new GpuVendor();
  const body = vendor.ocsp(vendor.family, vendor.root, { thisUpdateMs: Date.now() });
  const mirror = createServer((_request, response) => response.end(body));
  await once(mirror.listen(0, '127.0.0.1'), 'listening');
  const baseUrls = { nvidiaOcsp: `http://127.0.0.1:${(mirror.address() as AddressInfo).port}` };
  const endorsements = endorsementsOf({
    settings: { given: true, maximumAgeMs: 3_600_000, proxy: 'none', baseUrls },
    profile: 'development',
    developmentRoots: [sha256Hex(vendor.rootFingerprint)],
    log: { info: vi.fn<() => void>(), warn: vi.fn<() => void>() },
  });
  onTestFinished(() => {
    endorsements.close();
    mirror.close();
  });
  const chains = gpuOcspChains(parseGpuEvidence(vendor.evidence(new Uint8Array(32), 1)).devices);
  // The source answers without a response while its download is slow.
  await expect
    .poll(() => endorsements.source?.ocspResponses?.(chains), { timeout: 30_000 })
    .toHaveLength(1);

  // The response has expired by then, but a manifest can still accept it.
  const member = openEndorsements({
    settings: { given: true, maximumAgeMs: 720 * 3_600_000, offline: true, baseUrls },
    profile: 'development',
    developmentRoots: [vendor.rootFingerprint],
    clock: { now: () => unixMillis(Date.now() + 240 * 3_600_000) },
    ocsp: NVIDIA_OCSP,
    onEvent: () => undefined,
  });
  assert(endorsements.store !== undefined && member.store !== undefined, 'both have a store');
  const items = new EndorsementInventory(endorsements.store).items();
  await new EndorsementInventory(member.store).add(items, 'copy');
  expect(await member.source?.ocspResponses?.(chains)).toHaveLength(1);
});
