/** ReadIndex rounds whose answers are late or lost, in virtual time. */
import { VirtualScheduler } from '@witan/testkit';
import { expect, it } from 'vitest';
import { ReadBarrier } from '../src/engine/read-barrier.ts';
import { startEngines } from './engines.ts';

function startBarrier(nodeId = 1) {
  const scheduler = new VirtualScheduler();
  const contexts: Uint8Array[] = [];
  const readIndex = (context: Uint8Array): void => void contexts.push(context);
  const barrier = new ReadBarrier({ scheduler, nodeId, readIndex, retryMs: 250, waitersMax: 9 });
  const results: Record<string, number | 'failed'> = {};
  const read = (name: string, timeoutMs = 10_000): void =>
    void barrier.wait(timeoutMs).then(
      (index) => (results[name] = index),
      () => (results[name] = 'failed'),
    );
  const answer = async (round: number, index: number): Promise<void> => {
    barrier.confirmed(contexts[round] ?? expect.unreachable(), index);
    await scheduler.run(1);
  };
  return { scheduler, contexts, barrier, results, read, answer };
}

it('accepts the answer to a round that was repeated, and then stops repeating', async () => {
  const { scheduler, contexts, results, read, answer } = startBarrier();
  read('first');
  await scheduler.run(4_900);
  expect(new Set(contexts.map(String)).size).toBe(20);
  await answer(0, 5);
  expect(results).toEqual({ first: 5 });
  await scheduler.run(1_000);
  expect(contexts).toHaveLength(20);
});

it('never confirms a reader who came after the request of a late answer (I5)', async () => {
  const { scheduler, results, read, answer } = startBarrier();
  read('first');
  read('second');
  await scheduler.run(600);
  read('third');
  await answer(0, 5);
  await answer(0, 5);
  expect(results).toEqual({ first: 5 });
  await answer(2, 7);
  await answer(1, 6);
  expect(results).toEqual({ first: 5, second: 7 });
  await answer(3, 8);
  expect(results).toEqual({ first: 5, second: 7, third: 8 });
});

it('never gives a reader the answer for one who has timed out (I5)', async () => {
  const { scheduler, contexts, results, read, answer } = startBarrier();
  read('first', 300);
  await scheduler.run(2_000);
  expect(contexts).toHaveLength(2);
  read('second');
  await answer(1, 5);
  expect(results).toEqual({ first: 'failed' });
  // The second reader's own request is lost, and must still be repeated.
  await scheduler.run(250);
  await answer(3, 7);
  expect(results).toEqual({ first: 'failed', second: 7 });
});

it('ignores an ID that it has not sent (I5)', async () => {
  const [own, ahead, other] = [startBarrier(), startBarrier(), startBarrier(2)];
  for (const { read } of [own, ahead, other]) read('first');
  await ahead.scheduler.run(300);
  for (const context of [...ahead.contexts.slice(1), ...other.contexts, new Uint8Array(3)]) {
    own.barrier.confirmed(context, 5);
  }
  await own.scheduler.run(1);
  expect(own.results).toEqual({});
});

it('asks a new leader at once for the pending reads', async () => {
  const { scheduler, contexts, barrier, results, read, answer } = startBarrier();
  barrier.leaderFound();
  expect(contexts).toEqual([]);
  read('first');
  barrier.leaderFound();
  await answer(1, 7);
  expect(results).toEqual({ first: 7 });
  await scheduler.run(1_000);
  expect(contexts).toHaveLength(2);
});

it.each([140, 300])('reads at every replica with a round trip of %i ms', async (roundTripMs) => {
  const scheduler = new VirtualScheduler();
  const options = { tuning: {}, cut: new Set<number>(), delayMs: roundTripMs / 2 };
  const engines = startEngines([1, 2, 3], () => ({ scheduler }), options);
  await scheduler.run(5_000);
  const reads = Promise.allSettled(
    [...engines.values()].map((engine) => engine.readBarrier({ timeoutMs: 2 * roundTripMs + 10 })),
  );
  await scheduler.run(1_000);
  expect((await reads).map(({ status }) => status)).toEqual(Array(3).fill('fulfilled'));
});
