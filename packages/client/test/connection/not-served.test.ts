/** What a workload hears while no replica, or not every one, can judge its evidence. */
import { generateKeyPairSync, type KeyObject } from 'node:crypto';
import { GetStatusResponse_Phase } from '@witan/protocol';
import { TestCluster, WORKLOAD } from '@witan/client/testing';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { TransportError } from '@witan/transport';
import { ClientError, type Client, type ClientEvent } from '../../src/index.ts';
import { Harness } from '../support/harness.ts';

const harness = new Harness();
const key = (): KeyObject => generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey;

// Time passes only while a client backs off.
beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
});
afterEach(() => {
  vi.useRealTimers();
});

function passTime(event: ClientEvent): void {
  if (event.kind === 'waiting') vi.advanceTimersByTime(event.delayMs);
}

function initializer(events: ClientEvent[] = [], timeoutMs = 2_000): Client {
  const prover = harness.hardware.prover(WORKLOAD);
  return harness.fixture.client({
    prover,
    timeoutMs,
    onEvent: (event) => {
      events.push(event);
      passTime(event);
    },
  });
}

it('hears that no manifest is set', async () => {
  await harness.withReplicas(2);
  const asked = initializer().issueCredentials({ privateKey: key() });
  await expect(asked).rejects.toMatchObject({ code: 'CLIENT_NO_MANIFEST' });
});

it('hears what the cluster waits for in the end, and asks ever more seldom', async () => {
  const { replicas } = await harness.withReplicas(2);
  const explanation = 'Sealed state is on disk and no cluster is running: owners must recover it.';
  const phase = GetStatusResponse_Phase.SEALED;
  let asked = 0;
  for (const { faults } of replicas) {
    faults.status = (answer) => {
      asked += 1;
      return { ...answer, phase, explanation: asked === 1 ? 'No disk was read yet.' : explanation };
    };
  }
  const events: ClientEvent[] = [];
  const credentials = initializer(events).issueCredentials({ privateKey: key() });
  const told = { code: 'CLIENT_NOT_SERVED', fields: { phase: 'sealed', explanation } };
  await expect(credentials).rejects.toMatchObject(told);
  const rounds = events.filter(({ kind }) => kind === 'waiting').length;
  expect(rounds).toBeGreaterThan(2);
  expect(asked).toBeLessThanOrEqual(1 + Math.log2(rounds + 1));
  expect(new Set(replicas.flatMap(({ calls }) => calls))).toEqual(new Set(['getStatus']));
});

it('hears no error of the channel where the way there has ended meanwhile', async () => {
  await harness.withReplicas(1);
  let isOpen = true;
  const client = harness.fixture.client({
    prover: harness.hardware.prover(WORKLOAD),
    timeoutMs: 1_000,
    onEvent: passTime,
    locate: async (endpoint) => {
      await Promise.resolve();
      if (!isOpen) throw new TransportError('CONNECT_FAILED', 'the way has ended');
      isOpen = false;
      return endpoint;
    },
  });
  const asked = client.issueCredentials({ privateKey: key() });
  await expect(asked).rejects.toBeInstanceOf(ClientError);
});

it('goes on to another replica when one has not caught up', async () => {
  await harness.settled(1);
  await harness.fixture.start(undefined, new TestCluster());
  for (let round = 0; round < 4; round += 1) {
    const credentials = await initializer([], 60_000).issueCredentials({ privateKey: key() });
    expect(credentials.workload).toBe('web');
  }
});

it('goes on to another replica when one is too old to issue tokens', async () => {
  // These replicas have no token service.
  await harness.settled(2);
  const [tried, stop] = [new Set<string>(), new AbortController()];
  const client = harness.fixture.client({
    prover: harness.hardware.prover(WORKLOAD),
    signal: stop.signal,
    onEvent: (event) => {
      if (event.kind === 'attempt-failed' && tried.add(event.endpoint).size === 2) stop.abort();
    },
  });
  const asked = client.issueToken({ audiences: ['db'] });
  await expect(asked).rejects.toMatchObject({ code: 'CLIENT_ABORTED' });
});
