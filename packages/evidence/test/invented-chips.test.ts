/** Chip IDs come from unverified evidence, and each costs a request to AMD (I10). */
import { setImmediate } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { endorsementSource } from '../src/index.ts';
import { createBench } from './support/bench.ts';

it('leaves downloads for other callers, and for the program itself', async () => {
  const bench = await createBench();
  onTestFinished(() => bench.close());
  await bench.store().endorsementsFor(bench.amd.evidence());
  let vendor = Promise.withResolvers<void>();
  onTestFinished(() => vendor.resolve());
  let [requests, chips] = [0, 100];
  const store = bench.store({
    pace: { burst: 100, concurrentMax: 100 },
    fetch: async () => {
      requests += 1;
      await vendor.promise;
      return { status: 404, headers: {}, body: new Uint8Array() };
    },
  });
  const source = endorsementSource(store, { patienceMs: 0 });
  const requestsFor = async (...callers: (string | undefined)[]): Promise<number> => {
    requests = 0;
    for (const caller of callers) {
      const chipId = new Uint8Array(64).fill((chips += 1));
      await source.complete(bench.amd.evidence({ chipId }), caller);
    }
    await setImmediate();
    return requests;
  };
  expect(await requestsFor('a', 'a', 'a', 'a', 'a')).toBe(3);
  expect(await requestsFor('b', 'b')).toBe(1);
  expect(await requestsFor('c', 'd', 'e', 'f', 'g')).toBe(3);
  expect(await requestsFor(undefined)).toBe(1);
  vendor.resolve();
  await store.idle();
  vendor = Promise.withResolvers<void>();
  // The same addresses cannot fill the queue again.
  expect(await requestsFor('a', 'b', 'c', 'd', 'e')).toBe(3);
  expect(await requestsFor('f', 'g', 'h', 'i')).toBe(4);
}, 60_000);

it('names what an offline store lacks, once, and at a limited rate', async () => {
  const bench = await createBench();
  onTestFinished(() => bench.close());
  await bench.store().endorsementsFor(bench.amd.evidence());
  let nowMs = 0;
  const timer = { nowMs: () => nowMs, wait: () => Promise.resolve() };
  const source = endorsementSource(bench.store({ offline: true, timer }), { patienceMs: 0 });
  const reportedFor = async (...chips: number[]): Promise<string[]> => {
    bench.events.length = 0;
    for (const chip of chips)
      await source.complete(bench.amd.evidence({ chipId: new Uint8Array(64).fill(chip) }), 'a');
    return bench.events.flatMap((one) => (one.kind === 'fetch-failed' ? [one.key] : []));
  };
  expect(await reportedFor(0xaa, 0xbb)).toEqual([expect.stringContaining('aa'.repeat(64))]);
  nowMs += 1000;
  expect(await reportedFor(0xaa, 0xbb)).toEqual([expect.stringContaining('bb'.repeat(64))]);
}, 60_000);
