import type { Fixture } from '@witan/client/testing';
import { describe, expect, it } from 'vitest';
import { Harness, code } from './support/harness.ts';

const harness = new Harness();

describe('the history', () => {
  it('is verified from the first transition on', async () => {
    const client = await harness.settled();
    await harness.fixture.set(client, harness.fixture.manifest({ workloads: {} }));
    const { history } = await client.getHistory();
    expect(history.transitions.map(({ generation: number }) => number)).toEqual([1, 2]);
    expect(history.head).toBe(harness.fixture.cluster.head);
  });

  it('is put together from parts, and refused where one of them is missing', async () => {
    const client = await harness.settled();
    for (const change of [{ workloads: {} }, {}, { workloads: {} }]) {
      await harness.fixture.set(client, harness.fixture.manifest(change));
    }
    let asked = 0;
    const limitTo = (last: number): void => {
      for (const { faults } of harness.fixture.replicas) {
        faults.history = (answer) => {
          asked += 1;
          return { ...answer, records: asked > last ? [] : (answer.records ?? []).slice(0, 1) };
        };
      }
    };
    limitTo(4);
    const { history } = await client.getHistory();
    expect(history.transitions).toHaveLength(4);
    expect(history.head).toBe(harness.fixture.cluster.head);
    expect(asked).toBe(4);
    asked = 0;
    limitTo(3);
    await expect(client.getHistory()).rejects.toThrow(code('CLIENT_HISTORY_INVALID'));
  });

  it('is an error before the first manifest', async () => {
    await harness.withReplicas(1);
    await expect(harness.fixture.client().getHistory()).rejects.toThrow(code('CLIENT_NO_MANIFEST'));
  });

  it.each([
    ['is cut at the end', (length: number) => [0].slice(0, length - 1)],
    ['is cut at the beginning', () => [1]],
    ['repeats a transition', () => [0, 0]],
    ['changes the order', () => [1, 0]],
    ['is empty', () => []],
  ])('is refused when it %s', async (_what, pick: (length: number) => readonly number[]) => {
    const client = await harness.settled();
    await harness.fixture.set(client, harness.fixture.manifest({ workloads: {} }));
    for (const { faults } of harness.fixture.replicas) {
      faults.history = (answer) => {
        const records = answer.records ?? [];
        return {
          ...answer,
          records: pick(records.length).flatMap((at) => records[at] ?? []),
        };
      };
    }
    await expect(client.getHistory()).rejects.toThrow(code('CLIENT_HISTORY_INVALID'));
  });

  it('is refused when it is long, consistent and not the one seen before', async () => {
    harness.empty();
    const fork = harness.fixture;
    await fork.start();
    const forkClient = fork.client();
    await fork.set(forkClient, fork.manifest({ workloads: {} }));
    await fork.set(forkClient, fork.manifest());
    const divided = harness.fixture.client({
      // Another first transition under the same key: what a rolled-back majority could show.
      expected: { ...forkClient.known, ...withFloor(fork) },
    });
    await expect(divided.getHistory()).rejects.toThrow(code('CLIENT_HISTORY_FORKED'));
  });

  function withFloor(fork: Fixture): object {
    return {
      floor: {
        clusterId: fork.cluster.clusterId,
        epoch: 1,
        commitIndex: 1,
        generation: 1,
        transitionHash: 'f'.repeat(64),
      },
    };
  }
});
