/** The order in which the renewal loop updates files, with a scripted Coordinator. */
import { generateKeyPairSync } from 'node:crypto';
import { ClientError, type Trust, type TrustRequest } from '@witan/client';
import { clusterId, unixMillis } from '@witan/core';
import { createRootCertificate, randomSerial } from '@witan/keys';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { Renewal } from '../../src/renewer/renew.ts';

// Fake timers do not cover node:timers/promises.
vi.mock(import('@witan/client'), async (original) => ({
  ...(await original()),
  pause: (delayMs: number) => new Promise<void>((resolve) => void setTimeout(resolve, delayMs)),
}));

const DAY_MS = 86_400_000;
const serial = randomSerial();
const issue = (): Uint8Array =>
  createRootCertificate({
    rootKey: generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey,
    clusterId: clusterId('c1'.repeat(32)),
    serial,
    notBefore: unixMillis(Date.now() - DAY_MS),
    notAfter: unixMillis(Date.now() + DAY_MS),
    simulated: true,
  });

function trustOf(version: number, revocationLists: readonly Uint8Array[] = []): Trust {
  const none = { roots: [], meshCas: [], chain: [], mesh: undefined };
  return {
    ...none,
    tokenKeys: [],
    revocationLists,
    version,
    tag: String(version),
    isWatched: true,
  };
}

function start(first: Trust = trustOf(1), lifetimeMs = DAY_MS) {
  const events: string[] = [];
  let [current, answer] = [first, (): void => undefined];
  let responses = 0;
  const issued = vi.fn<() => void>();
  const held = () => ({
    certificate: issue(),
    notAfter: Date.now() + lifetimeMs,
    trust: current,
    generation: current.version,
  });
  const trust = ({ changedFrom, waitMs = 0, signal }: TrustRequest): Promise<Trust> =>
    new Promise((resolve, reject) => {
      if (changedFrom === undefined) events.push('check');
      answer = () => resolve(current);
      signal?.addEventListener('abort', () => reject(new ClientError('CLIENT_ABORTED')));
      setTimeout(answer, changedFrom === current.tag ? waitMs : 0);
    });
  const renewal = new Renewal(held(), {
    checkMs: 60_000,
    signal: stop.signal,
    stderr: (text) => events.push(text),
    trust: (request) => trust(request).then((found) => ((responses += 1), found)),
    renew: () =>
      Promise.resolve(events.push(`certificate ${current.version}`))
        .then(issued)
        .then(held),
    writeTrust: ({ version }) => Promise.resolve(void events.push(`lists ${version}`)),
    disconnect: () => events.push('disconnect'),
  });
  void renewal.run();
  const change = (next: Trust): void => {
    current = next;
    answer();
  };
  return { renewal, events, change, issued, responses: () => responses };
}

let stop: AbortController;
beforeEach(() => {
  stop = new AbortController();
  vi.useFakeTimers();
});
afterEach(() => {
  stop.abort();
  vi.useRealTimers();
});

it('gets a certificate from a new CA only after peers had time to get the CRL', async () => {
  const { events, change } = start();
  change(trustOf(2));
  await vi.advanceTimersByTimeAsync(900);
  change(trustOf(3));
  await vi.advanceTimersByTimeAsync(900);
  expect(events).toEqual(['lists 2', 'lists 3']);
  await vi.advanceTimersByTimeAsync(200);
  expect(events).toEqual(['lists 2', 'lists 3', 'certificate 3']);
});

it('renews although changes never stop', async () => {
  const { events, change } = start();
  for (let version = 2; version < 30; version += 1) {
    change(trustOf(version));
    await vi.advanceTimersByTimeAsync(500);
  }
  expect(events.filter((event) => event.startsWith('certificate'))).toHaveLength(1);
});

it('renews if a restored cluster reaches the same version with another mesh CA', async () => {
  const { events, change } = start();
  change({ ...trustOf(1), tag: 'restored', meshCas: [Uint8Array.of(1)] });
  await vi.advanceTimersByTimeAsync(1_100);
  expect(events).toEqual(['lists 1', 'certificate 1']);
});

it.each(['roots', 'meshCas'])(
  'removes one of the %s only after peers could reload',
  async (cas) => {
    const { events, change } = start();
    change({ ...trustOf(2), [cas]: [Uint8Array.of(1), Uint8Array.of(2)] });
    await vi.advanceTimersByTimeAsync(1_100);
    change({ ...trustOf(3), [cas]: [Uint8Array.of(1)] });
    await vi.advanceTimersByTimeAsync(100);
    expect(events).toEqual(['lists 2', 'certificate 2']);
    await vi.waitFor(() => expect(events).toContain('lists 3'), { timeout: 10_000 });
  },
);

const keeps = { tag: 'a', generation: 1 };
it.for<[string, Trust]>([
  ['its tag changes', { ...trustOf(3), keeps: { ...keeps, tag: 'b' } }],
  ['its generation is too old', { ...trustOf(3), keeps: { ...keeps, generation: 2 } }],
  ['it is revoked', { ...trustOf(3, [serial]), keeps }],
  ['the tag is withdrawn', { ...trustOf(2), tag: 'other', meshCas: [Uint8Array.of(1)] }],
])('keeps a certificate across updates until %s', async ([, next]) => {
  const { events, change } = start({ ...trustOf(1), keeps });
  const meshCas = [Uint8Array.of(1)];
  change({ ...trustOf(2), meshCas, keeps });
  await vi.advanceTimersByTimeAsync(20_000);
  expect(events).toEqual(['lists 2']);
  change({ ...next, meshCas });
  await vi.advanceTimersByTimeAsync(1_100);
  expect(events.at(-1)).toBe(`certificate ${next.version}`);
});

it('renews a revoked certificate at once', async () => {
  const { events, change } = start();
  change(trustOf(2, [Uint8Array.of(2, 16, ...serial)]));
  await vi.advanceTimersByTimeAsync(0);
  expect(events).toEqual(['lists 2', 'certificate 2']);
});

it('checks on request at most once per second, on the same connection (I10)', async () => {
  const { renewal, events } = start();
  for (let elapsedMs = 0; elapsedMs < 2_500; elapsedMs += 10) {
    void renewal.checkNow();
    await vi.advanceTimersByTimeAsync(10);
  }
  expect(events).toEqual(['check', 'lists 1', 'check', 'lists 1', 'check', 'lists 1']);
});

it('cancels its wait to renew, without a response or a new connection', async () => {
  const { events, change, responses } = start();
  change(trustOf(2));
  await vi.advanceTimersByTimeAsync(5_000);
  expect(events).toEqual(['lists 2', 'certificate 2']);
  expect(responses()).toBe(1);
});

it('writes the token keys that upgraded Coordinators send under the same version', async () => {
  const { events, change } = start();
  change({ ...trustOf(1), tokenKeys: [Uint8Array.of(1)] });
  await vi.advanceTimersByTimeAsync(2_000);
  expect(events).toEqual(['lists 1']);
});

it.each([31, 2, -31])('renews once after all clocks have jumped by %i days', async (days) => {
  const { issued } = start(trustOf(1), 7 * DAY_MS);
  vi.setSystemTime(Date.now() + days * DAY_MS);
  await vi.advanceTimersByTimeAsync(60_000);
  expect(issued).toHaveBeenCalledTimes(1);
  await vi.advanceTimersByTimeAsync(600_000);
  expect(issued).toHaveBeenCalledTimes(1);
});

it('renews a certificate of seven days after one, even if the clock is set back', async () => {
  const { issued } = start(trustOf(1), 7 * DAY_MS);
  await vi.advanceTimersByTimeAsync(DAY_MS - 1_000);
  expect(issued).not.toHaveBeenCalled();
  vi.setSystemTime(Date.now() - DAY_MS / 2);
  await vi.advanceTimersByTimeAsync(2_000);
  expect(issued).toHaveBeenCalledTimes(1);
});

it('asks rarely while only its own clock is wrong, and still follows revocations', async () => {
  const { issued, events, change } = start({ ...trustOf(1), keeps });
  issued.mockRejectedValue(new ClientError('CLIENT_CERTIFICATE_INVALID'));
  vi.setSystemTime(Date.now() + 31 * DAY_MS);
  await vi.advanceTimersByTimeAsync(3_600_000);
  change({ ...trustOf(2), keeps });
  await vi.advanceTimersByTimeAsync(0);
  expect(events.at(-1)).toBe('lists 2');
  vi.setSystemTime(Date.now() - 31 * DAY_MS);
  await vi.advanceTimersByTimeAsync(3_600_000);
  expect(issued).toHaveBeenCalledTimes(11);
  expect(events).not.toContain('disconnect');
});

it('does not spin if every new certificate looks almost expired', async () => {
  const { issued } = start(trustOf(1), 1_000);
  await vi.advanceTimersByTimeAsync(600_000);
  expect(issued).toHaveBeenCalledTimes(6);
});

it('polls a full replica on one connection, and tries another after an hour', async () => {
  const { events } = start({ ...trustOf(1), isWatched: false });
  await vi.advanceTimersByTimeAsync(3_700_000);
  expect(events.filter((event) => event === 'check').length).toBeGreaterThan(60);
  expect(events.filter((event) => event === 'disconnect')).toHaveLength(1);
});
