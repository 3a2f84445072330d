import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { connect, createServer, type AddressInfo } from 'node:net';
import { WORKLOAD } from '@witan/client/testing';
import { PublicError, TransportError } from '@witan/transport';
import { expect, it, onTestFinished, vi } from 'vitest';
import { withJitter } from '../../src/connection/backoff.ts';
import { SharedConnection, type ClientEvent, type ClientOptions } from '../../src/index.ts';
import { Harness } from '../support/harness.ts';

const harness = new Harness();
const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
const all = (byte: number) => ({ bytes: (length: number) => new Uint8Array(length).fill(byte) });

/** A client of three replicas, of which the first that it asks defers it once. */
async function deferredOnce(retryAfterMs: number, timeoutMs: number) {
  await harness.settled(3);
  let calls = 0;
  for (const { faults } of harness.fixture.replicas) {
    faults.before = (method) => {
      if (method !== 'issueCredentials' || (calls += 1) > 1) return;
      throw new PublicError('RESOURCE_EXHAUSTED', 'OVERLOADED', 'busy', { retryAfterMs });
    };
  }
  const events: ClientEvent[] = [];
  const prover = harness.hardware.prover(WORKLOAD);
  const client = harness.fixture.client({ prover, timeoutMs, onEvent: (one) => events.push(one) });
  return { events, answer: client.issueCredentials({ privateKey }) };
}

it('waits as long as an overloaded replica asks, and retries on the same connection', async () => {
  const { events, answer } = await deferredOnce(200, 60_000);
  await answer;
  const [delayMs] = events.flatMap((event) => (event.kind === 'waiting' ? [event.delayMs] : []));
  expect(delayMs).toBeGreaterThan(200);
  const later = events.slice(events.findIndex(({ kind }) => kind === 'waiting'));
  expect(later.filter(({ kind }) => kind === 'connected')).toEqual([]);
});

it('fails at once, with the retry time, if that is after its deadline', async () => {
  const { answer } = await deferredOnce(1e9, 15_000);
  await expect(answer).rejects.toMatchObject({
    code: 'CLIENT_UNREACHABLE',
    fields: { reason: 'OVERLOADED', retryAfterMs: 15_000 },
  });
});

/**
 * A client whose requests for admission are all deferred, as when strangers hold the slots.
 *
 * @param script gives the retry time of the nth deferral, and the total time to skip with it
 * @param evictions how many connections that do not ask are closed, as by a full queue
 */
async function neverAdmitted(
  timeoutMs: number,
  script: (count: number) => { readonly retryAfterMs: number; readonly skippedMs: number },
  evictions = 0,
) {
  await harness.settled(1);
  const [host = '', port] = harness.fixture.replicas[0]?.address.split(':') ?? [];
  const now = performance.now.bind(performance);
  let [deferrals, skippedMs, unasked] = [0, 0, 0];
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => now() + skippedMs);
  onTestFinished(() => clock.mockRestore());
  const front = createServer((socket) => {
    socket.on('error', () => undefined);
    socket.once('data', (first: Buffer) => {
      if (first.toString() === 'witan/1?') {
        const next = script((deferrals += 1));
        ({ skippedMs } = next);
        const answer = Buffer.alloc(4);
        answer.writeUInt32BE(next.retryAfterMs);
        return void socket.end(answer);
      }
      if ((unasked += 1) <= evictions) return void socket.destroy();
      const server = connect(Number(port), host).on('error', () => undefined);
      server.write(first);
      socket.pipe(server).pipe(socket);
    });
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void front.close());
  await once(front, 'listening');
  const endpoints = [`127.0.0.1:${(front.address() as AddressInfo).port}`];
  const prover = harness.hardware.prover(WORKLOAD);
  // Short pauses between rounds, and the latest skip.
  const random = { bytes: (length: number) => all(deferrals === 1 ? 255 : 0).bytes(length) };
  const newClient = (more: Partial<ClientOptions> = {}) =>
    harness.fixture.client({ endpoints, prover, timeoutMs, random, ...more });
  return { client: newClient(), newClient, deferrals: () => deferrals };
}

/** Deferrals at 0, 55 and 91 seconds, and again every 100 seconds. */
function aroundTheLimit(count: number) {
  const seconds = 100 * Math.floor((count - 1) / 3) + ([0, 55, 91][(count - 1) % 3] ?? 0);
  return { retryAfterMs: 1, skippedMs: seconds * 1000 };
}

it('skips admission after 60 to 90 s, so that strangers cannot shut it out', async () => {
  const { client, deferrals } = await neverAdmitted(240_000, aroundTheLimit);
  await client.issueCredentials({ privateKey });
  expect(deferrals()).toBe(3);
  client.close();
  await client.issueCredentials({ privateKey });
  expect(deferrals()).toBe(6);
});

it('asks for admission again after three evictions from a full queue', async () => {
  const { client, deferrals } = await neverAdmitted(500_000, aroundTheLimit, 3);
  await client.issueCredentials({ privateKey });
  expect(deferrals()).toBe(6);
});

it('skips admission three times at one endpoint, which may be a Service', async () => {
  const { client, deferrals } = await neverAdmitted(500_000, aroundTheLimit, 2);
  await client.issueCredentials({ privateKey });
  expect(deferrals()).toBe(3);
});

it('loses no skip while it waits for the handshake of another client', async () => {
  const { newClient, deferrals } = await neverAdmitted(500_000, aroundTheLimit);
  const shared = new SharedConnection(500_000);
  onTestFinished(() => shared.close());
  const get = shared.get.bind(shared);
  let waits = 0;
  shared.get = (...request) =>
    deferrals() === 3 && (waits += 1) <= 3
      ? Promise.reject(new TransportError('HANDSHAKE_DEADLINE_EXCEEDED'))
      : get(...request);
  await newClient({ shared }).getTrust();
  expect(deferrals()).toBe(3);
});

it('skips admission after half of a short timeout, however long it is told to wait', async () => {
  const { client, deferrals } = await neverAdmitted(24_000, (count) =>
    count === 1 ? { retryAfterMs: 1, skippedMs: 0 } : { retryAfterMs: 15_000, skippedMs: 11_500 },
  );
  expect((await client.issueCredentials({ privateKey })).workload).toBe('web');
  expect(deferrals()).toBe(2);
});

it.each([
  { podMs: Infinity, callMs: 120_000, byte: 0, seconds: 63 },
  { podMs: Infinity, callMs: 120_000, byte: 128, seconds: 182 },
  { podMs: Infinity, callMs: 120_000, byte: 255, seconds: 301 },
  { podMs: Infinity, callMs: 40_000, byte: 255, seconds: 301 },
  { podMs: Infinity, callMs: 13_000, byte: 255, seconds: 7 },
  { podMs: 50_000, callMs: 50_000, byte: 255, seconds: 28 },
  { podMs: 700_000, ageMs: 650_000, callMs: 50_000, byte: 255, seconds: 28 },
  { podMs: 10_000, ageMs: 650_000, callMs: 120_000, byte: 255, seconds: 301 },
])('spreads the pods that skip admission, across their clients: %o', async (row) => {
  const { newClient, deferrals } = await neverAdmitted(row.callMs, (count) => ({
    retryAfterMs: 1,
    skippedMs: (row.ageMs ?? 0) + (count - 1) * 7_000,
  }));
  const shared = new SharedConnection(row.podMs);
  onTestFinished(() => shared.close());
  // Only the choice that follows the first deferral matters. Zeros keep the backoff short.
  const random = { bytes: (length: number) => all(deferrals() === 1 ? row.byte : 0).bytes(length) };
  while (shared.endpoint === undefined && deferrals() < 60) {
    await newClient({ shared, random })
      .getTrust()
      .catch(() => undefined);
  }
  // Real time passes too, which can save one deferral.
  expect((deferrals() - 1) * 7).toBeOneOf([Math.max(7, row.seconds - 7), row.seconds]);
});

it('adds up to a half to the delay', () => {
  expect([withJitter(1_000, all(0)), withJitter(1_000, all(255))]).toEqual([1_001, 1_500]);
});
