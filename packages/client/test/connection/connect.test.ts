import { setTimeout as sleep } from 'node:timers/promises';
import { deafPort, seededRandom } from '@witan/testkit';
import { PublicError } from '@witan/transport';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import type { ClientError, ClientEvent, ClientOptions } from '../../src/index.ts';
import { DEAD, IMPOSTER, Harness, code } from '../support/harness.ts';

const harness = new Harness();

afterEach(() => {
  vi.useRealTimers();
});

interface Search {
  /** The kind of the deployment, or the code of the error. */
  readonly outcome: string;
  readonly virtualMs: number;
  readonly failed: readonly string[];
  readonly backoffs: number;
}

/** Asks for the deployment. Time passes only in backoffs, and at the `silent` address. */
async function search(options: Partial<ClientOptions>, silent?: string): Promise<Search> {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  const startedMs = performance.now();
  const seen = { outcome: '', address: '', failed: [] as string[], backoffs: 0 };
  const client = harness.fixture.client({
    ...options,
    locate: async (endpoint) => (seen.address = (await options.locate?.(endpoint)) ?? endpoint),
    onEvent: (event) => {
      if (event.kind === 'attempt-failed') seen.failed.push(event.endpoint);
      if (event.kind !== 'waiting') return;
      seen.backoffs += 1;
      vi.advanceTimersByTime(event.delayMs);
    },
  });
  void client.getDeployment().then(
    ({ kind }) => (seen.outcome = kind),
    (error: ClientError) => (seen.outcome = error.code),
  );
  while (seen.outcome === '') {
    if (seen.address === silent) vi.advanceTimersByTime(10);
    await sleep(1);
  }
  return { ...seen, virtualMs: performance.now() - startedMs };
}

/** Expects a quick answer in several orders of the endpoints. @returns those that failed */
async function expectAnswers(
  options: Partial<ClientOptions>,
  silent: string,
): Promise<ReadonlySet<string>> {
  const failed: string[] = [];
  for (let seed = 0; seed < 6; seed += 1) {
    const found = await search({ ...options, random: seededRandom(seed) }, silent);
    expect(found.outcome).toBe('founded');
    expect(found.virtualMs).toBeLessThan(1_000);
    failed.push(...found.failed);
  }
  return new Set(failed);
}

describe('finding a replica', () => {
  it('moves on from endpoints that are closed or silent', async () => {
    const genuine = await harness.empty().start();
    const silent = await harness.blackHole();
    const options = { endpoints: [DEAD, silent, genuine.address], connectTimeoutMs: 300 };
    expect(await expectAnswers(options, silent)).toEqual(new Set([DEAD, silent]));
  });

  it('loses little time to an endpoint that drops packets', async () => {
    const genuine = await harness.empty().start();
    const { address, close } = await deafPort();
    onTestFinished(close);
    const endpoints = [address, genuine.address];
    expect(await expectAnswers({ endpoints }, address)).toEqual(new Set([address]));
  });

  it('soon asks a single endpoint again that leads to another replica each time', async () => {
    const genuine = await harness.empty().start();
    const { address, close } = await deafPort();
    onTestFinished(close);
    const behind = [address, address];
    const locate = (): Promise<string> => Promise.resolve(behind.shift() ?? genuine.address);
    const found = await search({ endpoints: ['witan.default.svc:7070'], locate }, address);
    expect(found).toMatchObject({ outcome: 'founded', backoffs: 0 });
    expect(found.virtualMs).toBeLessThan(1_000);
  });

  it('goes elsewhere in the time that it was given, whoever makes it wait', async () => {
    await harness.withReplicas(1);
    const { address, faults } = await harness.fixture.start();
    faults.turn = () => new Promise(() => undefined);
    expect(await expectAnswers({ connectTimeoutMs: 500 }, address)).toEqual(new Set([address]));
  });

  it('gives up at its deadline when nobody answers', async () => {
    harness.empty();
    const { outcome, virtualMs } = await search({ endpoints: [DEAD], timeoutMs: 400 });
    expect(outcome).toBe('CLIENT_UNREACHABLE');
    expect(virtualMs).toBeGreaterThan(0);
    expect(virtualMs).toBeLessThanOrEqual(400);
  });

  it('says nothing to a Coordinator of another measurement (I1)', async () => {
    harness.empty();
    const replica = await harness.fixture.start(IMPOSTER);
    await expect(harness.fixture.client().getDeployment()).rejects.toThrow(
      code('CLIENT_COORDINATOR_REFUSED'),
    );
    expect(replica.calls).toEqual([]);
  });

  it('uses the genuine replica beside an imposter, and reports the imposter', async () => {
    harness.empty();
    const imposter = await harness.fixture.start(IMPOSTER);
    const genuine = await harness.fixture.start();
    for (let i = 0; i < 4; i += 1) await harness.fixture.client().getDeployment();
    expect(imposter.calls).toEqual([]);
    expect(genuine.calls).toHaveLength(4);
  });

  it('refuses the simulated TEE when told to, whatever the manifest lists (I11)', async () => {
    await harness.withReplicas(1);
    const client = harness.fixture.client({ developmentRoots: 'refused' });
    await expect(client.getDeployment()).rejects.toThrow(code('CLIENT_COORDINATOR_REFUSED'));
  });

  it('reports that the TEE is simulated (I11)', async () => {
    await harness.withReplicas(1);
    const events: ClientEvent[] = [];
    const client = harness.fixture.client({ onEvent: (event) => events.push(event) });
    expect((await client.getDeployment()).simulated).toBe(true);
    expect(events.map(({ kind }) => kind)).toContain('simulated-tee');
  });

  it('takes the address of a leader as a hint that is attested like any other', async () => {
    harness.empty();
    const follower = await harness.fixture.start();
    const leader = await harness.fixture.start();
    follower.faults.before = () => {
      const fields = { address: leader.address };
      throw new PublicError('UNAVAILABLE', 'NOT_LEADER', 'not me', fields);
    };
    const client = harness.fixture.client({ endpoints: [follower.address] });
    expect((await client.getDeployment()).replica.endpoint).toBe(leader.address);
  });

  it('does not believe an imposter that a replica names as the leader', async () => {
    harness.empty();
    const follower = await harness.fixture.start();
    const imposter = await harness.fixture.start(IMPOSTER);
    follower.faults.before = () => {
      const fields = { address: imposter.address };
      throw new PublicError('UNAVAILABLE', 'NOT_LEADER', 'not me', fields);
    };
    const { outcome } = await search({ endpoints: [follower.address], timeoutMs: 1_000 });
    expect(outcome).toBe('CLIENT_COORDINATOR_REFUSED');
    expect(imposter.calls).toEqual([]);
  });

  it('stops at once when it is aborted', async () => {
    await harness.withReplicas(0);
    const abort = new AbortController();
    const client = harness.fixture.client({ endpoints: [DEAD], signal: abort.signal });
    setTimeout(() => abort.abort(), 100);
    await expect(client.getDeployment()).rejects.toThrow(code('CLIENT_ABORTED'));
  });

  it.each([[[]], [['nonsense']], [['host:0']], [['host:70000']], [['a b:1']]])(
    'refuses the endpoints %j',
    async (endpoints) => {
      await harness.withReplicas(0);
      expect(() => harness.fixture.client({ endpoints })).toThrow(code('CLIENT_ENDPOINTS_INVALID'));
    },
  );
});

describe('status', () => {
  it('is asked of every endpoint, and shows those that do not answer', async () => {
    await harness.settled(2);
    const endpoints = [...harness.fixture.replicas.map(({ address }) => address), DEAD];
    const statuses = await harness.fixture.client({ endpoints }).getStatus();
    expect(statuses.map(({ kind }) => kind)).toEqual(['ok', 'ok', 'failed']);
    expect(statuses[0]).toMatchObject({
      status: { slot: 'witan-0', phase: 'serving', simulated: true },
    });
  });
});
