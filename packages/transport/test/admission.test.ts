/** Admission control: who is told to retry later, before any TLS handshake (I10). */
import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { ConcurrencyLimiter, RETRY_AFTER_MS_MAX, RetrySchedule } from '../src/index.ts';
import { AdmissionControl } from '../src/admission/admission-control.ts';
import { watchSaturation } from '../src/admission/saturation.ts';
import { closeAll, codeOf, serve } from './support/fixture.ts';
import { prover } from './support/hardware.ts';

afterEach(closeAll);

const PATIENT = { timeoutMs: 60_000 };
const ASKING = { ...PATIENT, asksAdmission: true };

it('defers a workload when the queue is full, and admits it later', async () => {
  const [honest, hardware] = [prover(), Promise.withResolvers<void>()];
  const fixture = await serve({
    limits: { turnsAtOnceMax: 1, queuedMax: 1 },
    prover: {
      evidenceTypes: honest.evidenceTypes,
      prove: (reportData, signal) => hardware.promise.then(() => honest.prove(reportData, signal)),
    },
  });
  const queued = Array.from({ length: 6 }, () => fixture.connect('initializer', PATIENT));
  const asked: Promise<unknown>[] = [];
  let refusal: unknown;
  await vi.waitUntil(() => {
    asked.push(fixture.connect('initializer', ASKING).catch((error: unknown) => (refusal = error)));
    return refusal;
  }, 10_000);
  expect(refusal).toMatchObject({
    code: 'PEER_OVERLOADED',
    fields: { retryAfterMs: expect.any(Number) as number },
  });
  hardware.resolve();
  await Promise.all([...queued, ...asked]);
  await fixture.connect('initializer', ASKING);
  expect(fixture.events.map(({ kind }) => kind)).toContain('connection-deferred');
  expect(fixture.events.map(({ kind }) => kind)).not.toContain('handshake-failed');
});

it('limits handshakes in every phase, and more so while the event loop is saturated', async () => {
  const fixture = await serve({ limits: { admittedMax: 2, admittedSaturatedMax: 1 } });
  const ask = async (): Promise<{ socket: Socket; retryAfterMs: number }> => {
    const socket = connect(fixture.port, '127.0.0.1').on('error', () => undefined);
    onTestFinished(() => void socket.destroy());
    socket.write('witan/1?');
    const [answer] = (await once(socket, 'data')) as [Buffer];
    return { socket, retryAfterMs: answer.readUInt32BE() };
  };
  let [active, idle] = [0, 0];
  const measure = vi.spyOn(performance, 'eventLoopUtilization');
  onTestFinished(() => measure.mockRestore());
  measure.mockImplementation(() => ({ active, idle, utilization: active / (active + idle) }));

  [active, idle] = [100, 0];
  await fixture.connect('initializer', ASKING);
  await fixture.event('connection-established', 1);
  const first = await ask();
  expect(first.retryAfterMs).toBe(0);
  expect((await ask()).retryAfterMs).toBeGreaterThan(0);
  first.socket.destroy();
  await fixture.event('handshake-failed', 1);
  expect((await ask()).retryAfterMs).toBe(0);
  expect((await ask()).retryAfterMs).toBeGreaterThan(0);

  [active, idle] = [50, 50];
  expect((await ask()).retryAfterMs).toBe(0);
  expect((await ask()).retryAfterMs).toBeGreaterThan(0);
});

it('asks deferred workloads to return no faster than slow hardware serves them', async () => {
  let nowMs = 0;
  const { signal } = new AbortController();
  const handshakes = new ConcurrencyLimiter(1, () => nowMs);
  await handshakes.run('', signal, () => Promise.resolve((nowMs += 2_000)));
  const limits = { queuedMax: 0, admittedMax: 1, admittedSaturatedMax: 1 };
  const control = new AdmissionControl(handshakes, limits);
  let retryAfterMs = 0;
  const write = (answer: Buffer): void => void (retryAfterMs = answer.readUInt32BE());
  for (let pod = 0; pod < 20; pod += 1) {
    const socket = new Duplex({ read: () => undefined, write });
    socket.push('witan/1?');
    await control.admit(socket as Socket, '', signal);
  }
  expect(retryAfterMs).toBe(RETRY_AFTER_MS_MAX);
});

it('notices a blocked event loop, and its recovery', async () => {
  const isSaturated = watchSaturation();
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 150);
  expect(isSaturated()).toBe(true);
  await vi.waitUntil(() => !isSaturated(), { timeout: 10_000, interval: 150 });
});

it('never defers replicas, owners or released initializers', async () => {
  const fixture = await serve({ limits: { queuedMax: 0 } });
  expect(await codeOf(fixture.connect('initializer', ASKING))).toBe('PEER_OVERLOADED');
  for (const role of ['replica', 'client', 'initializer'] as const) await fixture.connect(role);
});

it.each([
  ['closes the connection', []],
  ['sends a TLS alert', [21, 3, 3, 0, 2, 2, 70]],
  ['asks for too long a delay', [0, 1, 0, 0]],
])('reconnects after ADMISSION_UNSUPPORTED: the server %s', async (_name, answer) => {
  const fixture = await serve();
  const firstBytes: number[] = [];
  const front = createServer((socket) => {
    socket.on('error', () => undefined);
    socket.once('data', (first: Buffer) => {
      if (firstBytes.push(first[0] ?? 0) === 1) return void socket.end(Uint8Array.from(answer));
      const server = connect(fixture.port, '127.0.0.1').on('error', () => undefined);
      server.write(first);
      socket.pipe(server).pipe(socket);
    });
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void front.close());
  await once(front, 'listening');
  const address = `127.0.0.1:${(front.address() as AddressInfo).port}`;
  await fixture.connect('initializer', { ...ASKING, address });
  expect(firstBytes).toEqual([0x77, 0x16]);
});

it('counts a flooding source once in the queue of another', () => {
  const limiter = new ConcurrencyLimiter(0);
  const { signal } = new AbortController();
  for (const source of ['flood', 'flood', 'flood', 'other']) {
    void limiter.run(source, signal, () => Promise.resolve());
  }
  expect(['flood', 'other', 'new'].map((source) => limiter.aheadOf(source))).toEqual([4, 3, 2]);
});

it('spaces the retry times, up to a limit', () => {
  const schedule = new RetrySchedule(10_000);
  const delays = [50_000, 50_000, 50_000, 100_000].map((nowMs) => schedule.next(nowMs));
  expect(delays).toEqual([250, 10_250, RETRY_AFTER_MS_MAX, 250]);
});

it('reverifies replicas at once, and many workloads in slices', async () => {
  const fixture = await serve();
  for (let count = 0; count < 17; count += 1) await fixture.connect('initializer');
  await fixture.connect('replica');
  await fixture.event('connection-established', 18);
  const replicas = vi.spyOn(fixture.verifiers.replica, 'verify');
  const workloads = vi.spyOn(fixture.verifiers.initializer, 'verify');
  const done = fixture.server.reverifyConnections();
  expect([replicas.mock.calls.length, workloads.mock.calls.length]).toEqual([1, 16]);
  await setImmediate();
  expect(await done).toBe(0);
  expect(workloads).toHaveBeenCalledTimes(17);
});
