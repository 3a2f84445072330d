import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { CALLS_PER_MESSAGE_MAX, type ReportedCall } from '@witan/manifest';
import { CallReporter } from '../../src/mesh/reports/reporter.ts';

const CALL = { kind: 'service', name: 'db.shop', port: 5432 } as const;
const HOUR_MS = 3_600_000;

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

function fixture() {
  const cluster = { epoch: 1, isDown: false, batches: [] as (readonly ReportedCall[])[] };
  const reporter = new CallReporter({
    epoch: () => cluster.epoch,
    send: (calls) => {
      if (cluster.isDown) return Promise.reject(new Error('down'));
      cluster.batches.push(calls);
      return Promise.resolve();
    },
  });
  return { cluster, reporter };
}

it('sends a call twice, after an outage too, and again after a full recovery', async () => {
  const { cluster, reporter } = fixture();
  cluster.isDown = true;
  reporter.record(CALL);
  await vi.advanceTimersByTimeAsync(60_000);
  cluster.isDown = false;
  reporter.record(CALL);
  await vi.advanceTimersByTimeAsync(HOUR_MS);
  expect(cluster.batches).toEqual([[CALL], [CALL]]);
  cluster.epoch = 2;
  await vi.advanceTimersByTimeAsync(2000);
  expect(cluster.batches).toHaveLength(3);
});

it('sends a denial again only if it recurs, without control characters', async () => {
  const { cluster, reporter } = fixture();
  for (let round = 0; round < 2; round += 1) {
    reporter.record({ kind: 'lookup', name: 'A\n<b>', port: 0 });
    await vi.advanceTimersByTimeAsync(HOUR_MS);
  }
  expect(cluster.batches.flat().map(({ name }) => name)).toEqual(['a??b?', 'a??b?']);
});

it('fits any number of calls into one batch, which it sends when the pod ends (I10)', async () => {
  const { cluster, reporter } = fixture();
  for (const kind of ['service', 'pod', 'connection', 'lookup', 'ingress'] as const) {
    for (let port = 1; port <= 2000; port += 1) reporter.record({ ...CALL, kind, port });
  }
  await reporter.close();
  expect(cluster.batches[0]?.length).toBeLessThanOrEqual(CALLS_PER_MESSAGE_MAX);
  expect(cluster.batches[0]).toContainEqual({ kind: 'overflow', name: '', port: 0 });
});

it('gives up its last report within the grace period of a pod', async () => {
  const reporter = new CallReporter({
    epoch: () => 1,
    send: (_calls, closed) =>
      new Promise((_, reject) => closed.addEventListener('abort', () => reject(new Error('down')))),
  });
  reporter.record(CALL);
  const onClosed = vi.fn<() => void>();
  void reporter.close().then(onClosed);
  await vi.advanceTimersByTimeAsync(20_000);
  expect(onClosed).toHaveBeenCalled();
});
