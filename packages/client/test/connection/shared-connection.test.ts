/** The clients of a pod attest once, and rarely while they are refused. */
import { WORKLOAD } from '@witan/client/testing';
import { PublicError } from '@witan/transport';
import { expect, it, onTestFinished, vi } from 'vitest';
import { SharedConnection } from '../../src/index.ts';
import { Harness, IMPOSTER, code } from '../support/harness.ts';

const harness = new Harness();

async function start() {
  await harness.settled();
  const shared = new SharedConnection();
  const [{ faults } = expect.unreachable()] = harness.fixture.replicas;
  const attested = (faults.turn = vi.fn<() => Promise<void>>().mockResolvedValue());
  const [now, clock] = [performance.now.bind(performance), { aheadMs: 0 }];
  const spy = vi.spyOn(performance, 'now').mockImplementation(() => now() + clock.aheadMs);
  onTestFinished(() => {
    spy.mockRestore();
    shared.close();
  });
  const ask = async (timeoutMs = 30_000, launch = WORKLOAD): Promise<unknown> => {
    const prover = harness.hardware.prover(launch);
    // With `locate`, a slow handshake is not raced against a second one.
    const locate = (endpoint: string) => Promise.resolve(endpoint);
    const client = harness.fixture.client({ prover, shared, timeoutMs, locate });
    return await client.getTrust({ isHedged: true }).finally(() => client.close());
  };
  return { shared, faults, attested, clock, ask };
}

it('attests once for concurrent and later clients, and again after a loss', async () => {
  const { shared, attested, ask } = await start();
  await Promise.all([ask(), ask(), ask()]);
  await ask();
  expect(attested).toHaveBeenCalledTimes(1);
  shared.close();
  await Promise.all([ask(), ask()]);
  expect(attested).toHaveBeenCalledTimes(2);
});

it('keeps to the timeout of a client while another one connects', async () => {
  const { attested, ask } = await start();
  const turn = Promise.withResolvers<void>();
  attested.mockReturnValue(turn.promise);
  const patient = ask();
  await expect(ask(100)).rejects.toThrow(code('CLIENT_UNREACHABLE'));
  turn.resolve();
  await patient;
  expect(attested).toHaveBeenCalledTimes(1);
});

it('outlasts a short timeout, but not a response that fails verification', async () => {
  const { shared, faults, ask } = await start();
  await ask();
  faults.before = () => new Promise(() => undefined);
  await expect(ask(100)).rejects.toThrow(code('CLIENT_UNREACHABLE'));
  expect(shared.endpoint).toBeDefined();
  delete faults.before;
  faults.trust = (answer) => ({ ...answer, clusterId: new Uint8Array(32) });
  await expect(ask()).rejects.toThrow(code('CLIENT_OTHER_CLUSTER'));
  expect(shared.endpoint).toBeUndefined();
});

it('leaves a replica that refuses requests at growing intervals', async () => {
  const { faults, attested, clock, ask } = await start();
  faults.before = () => Promise.reject(new PublicError('PERMISSION_DENIED', 'NO', 'refused'));
  for (; clock.aheadMs < 600_000; clock.aheadMs += 15_000)
    await expect(ask()).rejects.toThrow(code('CLIENT_REQUEST_REFUSED'));
  expect(attested).toHaveBeenCalledTimes(7);
});

it.each([
  [1, 30],
  [12, 300],
])('after %i more refusals, attests again in %i seconds', async (refusals, seconds) => {
  const { shared, clock, ask } = await start();
  await ask();
  shared.close();
  const refused = code('CLIENT_EVIDENCE_REFUSED');
  await expect(ask(30_000, IMPOSTER)).rejects.toThrow(refused);
  for (let count = 0; count < refusals; count += 1) {
    clock.aheadMs += 86_400_000;
    await expect(ask(30_000, IMPOSTER)).rejects.toThrow(refused);
  }
  clock.aheadMs += (seconds - 20) * 1000;
  await expect(ask()).rejects.toThrow(refused);
  clock.aheadMs += 20_000;
  await ask();
});
