import { setTimeout as sleep } from 'node:timers/promises';
import { deafPort, seededRandom } from '@witan/testkit';
import { PublicError } from '@witan/transport';
import { describe, expect, it } from 'vitest';
import { type ClientEvent } from '../../src/index.ts';
import { DEAD, IMPOSTER, Harness, code } from '../support/harness.ts';

const harness = new Harness();

describe('finding a replica', () => {
  it('moves on from endpoints that are closed or silent', async () => {
    await harness.withReplicas(1);
    const endpoints = [
      DEAD,
      await harness.blackHole(),
      ...harness.fixture.replicas.map(({ address }) => address),
    ];
    const client = harness.fixture.client({ endpoints, connectTimeoutMs: 300 });
    expect((await client.getDeployment()).kind).toBe('founded');
  });

  it('loses little time to an endpoint that drops packets', async () => {
    await harness.withReplicas(1);
    const deaf = await deafPort();
    const [genuine = ''] = harness.fixture.replicas.map(({ address }) => address);
    const failed: string[] = [];
    // Whom a client tries first is left to chance: here to the same one in every run.
    for (let round = 0; round < 8; round += 1) {
      const client = harness.fixture.client({
        endpoints: [deaf.address, genuine],
        timeoutMs: 30_000,
        random: seededRandom(round),
        onEvent: (event) => {
          if (event.kind === 'attempt-failed') failed.push(event.endpoint);
        },
      });
      const startedMs = performance.now();
      expect((await client.getDeployment()).kind).toBe('founded');
      expect(performance.now() - startedMs).toBeLessThan(5_000);
    }
    await deaf.close();
    expect(new Set(failed)).toEqual(new Set([deaf.address]));
  });

  it('soon asks a single endpoint again that leads to another replica each time', async () => {
    await harness.withReplicas(1);
    const deaf = await deafPort();
    const [genuine = ''] = harness.fixture.replicas.map(({ address }) => address);
    const behind = [deaf.address, deaf.address, genuine];
    const events: string[] = [];
    const client = harness.fixture.client({
      onEvent: ({ kind }) => events.push(kind),
      endpoints: ['witan.default.svc:7070'],
      locate: async () => await Promise.resolve(behind.shift() ?? genuine),
      timeoutMs: 30_000,
    });
    const startedMs = performance.now();
    expect((await client.getDeployment()).kind).toBe('founded');
    expect(performance.now() - startedMs).toBeLessThan(5_000);
    expect(events).not.toContain('waiting');
    await deaf.close();
  });

  it('goes elsewhere in the time that it was given, whoever makes it wait', async () => {
    await harness.withReplicas(2);
    const [busy] = harness.fixture.replicas;
    if (busy !== undefined) busy.faults.turn = () => sleep(2_000);
    const failed: string[] = [];
    // Whom a client tries first is left to chance: here to the same one in every run.
    for (let round = 0; round < 4; round += 1) {
      const client = harness.fixture.client({
        connectTimeoutMs: 500,
        timeoutMs: 10_000,
        random: seededRandom(round),
        onEvent: (event) => {
          if (event.kind === 'attempt-failed') failed.push(event.endpoint);
        },
      });
      expect((await client.getDeployment()).kind).toBe('founded');
    }
    expect(new Set(failed)).toEqual(new Set([busy?.address]));
  });

  it('gives up at its deadline when nobody answers', async () => {
    await harness.withReplicas(0);
    const client = harness.fixture.client({ endpoints: [DEAD], timeoutMs: 400 });
    const started = performance.now();
    await expect(client.getDeployment()).rejects.toThrow(code('CLIENT_UNREACHABLE'));
    expect(performance.now() - started).toBeLessThan(1_500);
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
    const client = harness.fixture.client({ endpoints: [follower.address], timeoutMs: 1_000 });
    await expect(client.getDeployment()).rejects.toThrow(code('CLIENT_COORDINATOR_REFUSED'));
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
