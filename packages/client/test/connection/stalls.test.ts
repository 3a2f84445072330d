/** Replicas that fall silent without closing their connections, as after a power loss. */
import { generateKeyPairSync } from 'node:crypto';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { WORKLOAD } from '@witan/client/testing';
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { whileResponsive } from '../../src/connection/stalls.ts';
import { Harness } from '../support/harness.ts';

const harness = new Harness();
const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });

afterEach(() => {
  vi.useRealTimers();
});

/** A workload that reaches one replica through a proxy, like a Service. */
async function throughProxy() {
  await harness.settled(1);
  const [replica] = harness.fixture.replicas;
  if (replica === undefined) throw new Error('no replica');
  const sockets: Socket[] = [];
  let accepted = 0;
  const state = { isNextSilent: false };
  const proxy = createServer((near) => {
    accepted += 1;
    const far = connect(Number(replica.address.split(':')[1]), '127.0.0.1');
    for (const socket of [near, far]) sockets.push(socket.on('error', () => undefined));
    if (!state.isNextSilent) near.pipe(far).pipe(near);
    state.isNextSilent = false;
  });
  await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
    proxy.close();
  });
  const failures: unknown[] = [];
  const client = harness.fixture.client({
    endpoints: [`127.0.0.1:${(proxy.address() as AddressInfo).port}`],
    prover: harness.hardware.prover(WORKLOAD),
    timeoutMs: 120_000,
    connectTimeoutMs: 120_000,
    onEvent: (event) => event.kind === 'attempt-failed' && failures.push(event.error.cause),
  });
  return {
    state,
    failures,
    faults: replica.faults,
    accepted: () => accepted,
    issue: () => client.issueCredentials({ privateKey }),
    /** Open connections carry no more data. */
    silence: (): void => {
      for (const socket of sockets) socket.unpipe();
    },
  };
}

it('races a second connection if the first gets no HELLO', async () => {
  const { state, issue, accepted } = await throughProxy();
  state.isNextSilent = true;
  expect((await issue()).workload).toBe('web');
  expect(accepted()).toBeGreaterThan(1);
});

it('races a second connection if the first stalls during attestation', async () => {
  const { faults, issue, accepted } = await throughProxy();
  faults.turn = () => {
    delete faults.turn;
    return new Promise(() => undefined);
  };
  expect((await issue()).workload).toBe('web');
  expect(accepted()).toBeGreaterThan(1);
});

it('retries a request whose connection has fallen silent, before keepalive would', async () => {
  const { issue, silence, failures } = await throughProxy();
  await issue();
  silence();
  const retried = issue().then(({ workload }) => workload);
  await vi.waitFor(() => expect(failures).not.toEqual([]), { timeout: 9_000 });
  expect(await retried).toBe('web');
});

it.each([
  ['keeps a slow replica that responds to pings', true, true, 0],
  ['leaves a replica that ignores a ping', true, false, 1],
  ['waits for that replica on a later attempt', false, false, 0],
])('%s', async (_, isImpatient, responds, closes) => {
  harness.empty();
  vi.useFakeTimers();
  const after = (delayMs: number) => new Promise<void>((done) => setTimeout(done, delayMs));
  const connection = { close: vi.fn<() => void>(), ping: () => after(responds ? 400 : 60_000) };
  const call = whileResponsive({ connection, isImpatient, timeoutMs: 30_000 }, () => after(10_000));
  await vi.advanceTimersByTimeAsync(70_000);
  await call;
  expect(connection.close).toHaveBeenCalledTimes(closes);
  expect(vi.getTimerCount()).toBe(0);
});

const IMPATIENT = { isImpatient: true, timeoutMs: 30_000 };

it.each([
  [100, 1],
  [450, 0],
  [1_000, 0],
])('after %i ms of connecting, closes %i times for pings of 800 ms', async (connectMs, closes) => {
  harness.empty();
  vi.useFakeTimers();
  const after = (delayMs: number) => new Promise<void>((done) => setTimeout(done, delayMs));
  const connection = { close: vi.fn<() => void>(), ping: () => after(800) };
  const call = whileResponsive({ ...IMPATIENT, connection, connectMs }, () => after(900));
  await vi.advanceTimersByTimeAsync(2_000);
  await call;
  expect(connection.close).toHaveBeenCalledTimes(closes);
});

it.each([
  [100, 1],
  [400, 0],
])('after %i ms of connecting, sends %i pings in a call of 300 ms', async (connectMs, pings) => {
  harness.empty();
  vi.useFakeTimers();
  const ping = vi.fn<() => Promise<void>>(() => Promise.resolve());
  const connection = { close: vi.fn<() => void>(), ping };
  const work = () => new Promise<void>((done) => setTimeout(done, 300));
  const call = whileResponsive({ ...IMPATIENT, connection, connectMs }, work);
  await vi.advanceTimersByTimeAsync(1_000);
  await call;
  expect(connection.ping).toHaveBeenCalledTimes(pings);
});

it('leaves half of the remaining time for other replicas after a slow connection', async () => {
  harness.empty();
  vi.useFakeTimers();
  const never = () => new Promise<void>(() => undefined);
  const connection = { close: vi.fn<() => void>(), ping: never };
  void whileResponsive({ ...IMPATIENT, connection, connectMs: 8_000, timeoutMs: 21_000 }, never);
  await vi.advanceTimersByTimeAsync(10_500);
  expect(connection.close).toHaveBeenCalledOnce();
});
