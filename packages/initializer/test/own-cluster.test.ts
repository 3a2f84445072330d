/** Which genuine cluster a pod accepts, and that it stays with it (I12). */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { fileFloorStore } from '@witan/client';
import { makeOwner, Fixture, type Owner, type TestReplica } from '@witan/client/testing';
import { NEWER_STATE_GIVEN_UP } from '@witan/manifest';
import { PublicError } from '@witan/transport';
import {
  bind,
  callCount,
  directory,
  hardware,
  initialize,
  launch,
  output,
  fixture,
  setManifest,
  written,
  type Result,
} from './support/pod.ts';

const DEFAULT_FLOOR = { env: { WITAN_FLOOR: '' } };
const bob = makeOwner('bob');
let other: Fixture;
let elsewhere: TestReplica;

beforeEach(async () => {
  other = new Fixture(hardware);
  elsewhere = await other.start();
});

afterEach(async () => {
  await other.close();
});

function firstOwners(threshold: number, ...owners: readonly Owner[]): object {
  return { firstOwners: { keys: owners.map(({ pair }) => pair.publicKeyPem), threshold } };
}

/** Sets a manifest that lists the pod and `owners`, any one of whom may update. */
async function set(
  of: Fixture,
  owners: readonly Owner[],
  signers: readonly Owner[],
): Promise<void> {
  const manifest = of.manifest({
    workloads: { web: { referenceValues: [hardware.referenceValues(launch())] } },
    owners: owners.map(({ name, pair }, at) => ({
      name: `${name}-${at}`,
      publicKey: pair.publicKeyPem,
      roles: ['update'],
    })),
  });
  const client = of.client();
  const { clusterId, transitionHash: previousTransition } = await client.getDeployment();
  const approvals = signers.map((one) => of.approve(clusterId, previousTransition, manifest, one));
  await client.setManifest({ clusterId, previousTransition, manifest, approvals });
}

function askOther(options: Parameters<typeof initialize>[1] = DEFAULT_FLOOR): Promise<Result> {
  return initialize(['--once', '--endpoint', elsewhere.address], options);
}

async function expectRefused(code: string): Promise<void> {
  const result = await askOther();
  expect(result.stderr).toContain(code);
  expect(result.code).toBe(3);
  expect(await written()).toEqual([]);
}

describe('a pod with first owners (I12)', () => {
  beforeEach(async () => {
    await bind(firstOwners(1, fixture.alice));
  });

  it('starts on their cluster after they have left, with one request for the history', async () => {
    await set(fixture, [fixture.alice], [fixture.alice]);
    await set(fixture, [bob], [fixture.alice]);
    await set(fixture, [bob, other.alice], [bob]);
    expect(await initialize()).toMatchObject({ code: 0 });
    expect(fixture.replicas[0]?.calls.filter((name) => name === 'followHistory')).toHaveLength(1);
  });

  it('asks nothing else of a cluster whose manifest merely lists them', async () => {
    await set(other, [other.alice, fixture.alice], [other.alice]);
    await expectRefused('CLIENT_FIRST_OWNERS_DIFFER');
    expect(elsewhere.calls).not.toContain('issueCredentials');
  });

  it('refuses a cluster that was handed over to them, even once they have signed', async () => {
    await set(other, [other.alice], [other.alice]);
    await set(other, [fixture.alice], [other.alice]);
    await set(other, [fixture.alice, bob], [fixture.alice]);
    await expectRefused('CLIENT_FIRST_OWNERS_DIFFER');
  });

  it.each([
    ['their first transition', false, 'CLIENT_ANSWER_INCONSISTENT'],
    ['their whole answer', true, 'CLIENT_OTHER_CLUSTER'],
  ])('refuses a cluster that replays %s', async (_what, withMark, code) => {
    await setManifest();
    await setManifest(other);
    elsewhere.faults.history = (answer) => ({
      ...answer,
      records: [{ transition: fixture.cluster.wireTransition(1) }],
      ...(withMark && { highWaterMark: fixture.cluster.mark() }),
    });
    await expectRefused(code);
  });

  it('does not take the word of a floor directory that the host controls', async () => {
    await setManifest(other);
    await other.client({ store: fileFloorStore(join(directory, 'floor')) }).getDeployment();
    expect((await askOther({})).stderr).toContain('CLIENT_FIRST_OWNERS_DIFFER');
  });
});

describe('the measured settings', () => {
  it('demand the threshold, whatever the manifest itself demands (I12)', async () => {
    await bind(firstOwners(2, fixture.alice, bob));
    await set(other, [fixture.alice, bob], [bob]);
    await expectRefused('expected=2, found=1');
    await set(fixture, [fixture.alice, bob], [fixture.alice, bob]);
    expect(await initialize()).toMatchObject({ code: 0 });
  });

  it('tell two clusters of the same owners apart by the cluster id (I12)', async () => {
    await bind({ ...firstOwners(1, bob), clusterId: fixture.cluster.clusterId });
    for (const of of [fixture, other]) await set(of, [bob], [bob]);
    await expectRefused('CLIENT_OTHER_CLUSTER');
    expect(await initialize()).toMatchObject({ code: 0 });
  });
});

describe('a pod that has credentials (I6, I12)', () => {
  beforeEach(async () => {
    for (const of of [fixture, other]) await setManifest(of);
  });

  /** Runs a renewer until the condition holds. */
  async function renewUntil(
    holds: () => boolean | Promise<boolean>,
    during = (): unknown => undefined,
  ) {
    const stop = new AbortController();
    const argv = ['--renew-only', '--check', '1'];
    const running = initialize(argv, { ...DEFAULT_FLOOR, signal: stop.signal });
    try {
      await vi.waitUntil(() => callCount() >= 2, { timeout: 20_000 });
      await during();
      await vi.waitUntil(holds, { timeout: 20_000 });
    } finally {
      stop.abort();
    }
    return await running;
  }

  const polls = (replica: TestReplica | undefined): number =>
    replica?.calls.filter((name) => name === 'getTrust').length ?? 0;

  it('refuses another cluster in its next container', async () => {
    expect(await initialize(['--once'], DEFAULT_FLOOR)).toMatchObject({ code: 0 });
    const root = await output('ca.pem');
    expect((await askOther()).stderr).toContain('CLIENT_OTHER_CLUSTER');
    expect(await output('ca.pem')).toEqual(root);
  });

  it.each(['empties', 'replaces'])('refuses it where the host %s --floor', async (attack) => {
    const floor = join(directory, 'floor');
    expect(await initialize()).toMatchObject({ code: 0 });
    await rm(floor, { recursive: true });
    if (attack === 'replaces') await other.client({ store: fileFloorStore(floor) }).getDeployment();
    expect((await askOther({})).stderr).toContain('CLIENT_PIN_MISMATCH');
  });

  it('refuses it in a running renewer, without any file', async () => {
    expect(await initialize(['--once'], DEFAULT_FLOOR)).toMatchObject({ code: 0 });
    let swapped: TestReplica | undefined;
    const { stderr } = await renewUntil(
      () => polls(swapped) >= 3,
      async () => {
        const [own] = fixture.replicas;
        await vi.waitUntil(() => polls(own) >= 1, { timeout: 20_000 });
        // The renewer writes nothing while it waits for an answer.
        await new Promise<void>((resolve) => {
          if (own === undefined) return;
          own.faults.before = async () => {
            await rm(join(directory, 'witan'), { recursive: true, force: true });
            resolve();
            throw new PublicError('UNAVAILABLE', 'REPLICA_TIMED_OUT', 'no quorum');
          };
        });
        await own?.close();
        swapped = await other.start(undefined, undefined, Number(own?.address.split(':')[1]));
      },
    );
    // The first refusal may come from a client that was made while the files were there.
    expect(stderr.match(/not renewed.*CLIENT_OTHER_CLUSTER/g)?.length).toBeGreaterThan(1);
    expect(swapped?.calls).not.toContain('issueCredentials');
  }, 60_000);

  it('writes no delayed response over the newer files of another container', async () => {
    expect(await initialize(['--once'], DEFAULT_FLOOR)).toMatchObject({ code: 0 });
    const [own] = fixture.replicas;
    if (own === undefined) throw new Error('no replica');
    let newer: Buffer | undefined;
    own.faults.before = async (method) => {
      if (method !== 'issueCredentials') return;
      delete own.faults.before;
      fixture.cluster.index += 100;
      await initialize(['--once'], DEFAULT_FLOOR);
      newer = await output('cert.pem');
      fixture.cluster.index -= 100;
    };
    expect((await initialize(['--once'], DEFAULT_FLOOR)).stderr).toContain('CLIENT_BELOW_FLOOR');
    expect(await output('cert.pem')).toEqual(newer);
  });

  it('follows the loss of a state that only another container has seen', async () => {
    expect(await initialize(['--once'], DEFAULT_FLOOR)).toMatchObject({ code: 0 });
    const [own] = fixture.replicas;
    if (own === undefined) throw new Error('no replica');
    const store = fileFloorStore(join(directory, 'witan', '.cluster'));
    await renewUntil(
      async () => (await store.list())[0]?.floor.epoch === 2,
      () => {
        own.faults.before = async (method) => {
          if (method !== 'getTrust') return;
          delete own.faults.before;
          fixture.cluster.index += 200;
          await initialize(['--once'], DEFAULT_FLOOR);
          fixture.cluster.index -= 100;
          fixture.cluster.recover({ acceptedMissing: [NEWER_STATE_GIVEN_UP] });
        };
      },
    );
    expect(await store.list()).toMatchObject([{ floor: { commitIndex: fixture.cluster.index } }]);
  });

  it('warns that --floor disables the check for delayed responses', async () => {
    const warning = 'a delayed response can replace';
    expect((await initialize(['--once'], DEFAULT_FLOOR)).stderr).not.toContain(warning);
    expect((await initialize(['--once'])).stderr).toContain(warning);
  });

  it('refuses after a restart what is older than its last poll', async () => {
    expect(await initialize(['--once'], DEFAULT_FLOOR)).toMatchObject({ code: 0 });
    const [own] = fixture.replicas;
    let before = 0;
    await renewUntil(
      () => polls(own) >= before + 2,
      () => {
        before = polls(own);
        fixture.cluster.index += 100;
      },
    );
    fixture.cluster.index -= 50;
    expect((await initialize(['--once'], DEFAULT_FLOOR)).stderr).toContain('CLIENT_BELOW_FLOOR');
  }, 60_000);
});
