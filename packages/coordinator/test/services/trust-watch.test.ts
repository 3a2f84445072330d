import { setImmediate } from 'node:timers/promises';
import { expect, it, onTestFinished, vi } from 'vitest';
import { capacityFor } from '../../src/capacity.ts';
import { TrustWatch } from '../../src/services/trust/trust-watch.ts';
import { LeaderState } from '../support/state.ts';

const HOUR_MS = 3_600_000;

async function watching(waitingMax?: number) {
  const leader = new LeaderState();
  await leader.must('manifest-set', leader.set({ web: { secrets: ['database'] } }));
  const watch = new TrustWatch(waitingMax);
  watch.changed(leader.machine, true);
  const caller = new AbortController();
  let isHeld = true;
  void watch.wait(HOUR_MS, caller.signal).then(() => {
    isHeld = false;
  });
  const isHeldAfter = async (hasLeader = true): Promise<boolean> => {
    watch.changed(leader.machine, hasLeader);
    await setImmediate();
    return isHeld;
  };
  return { leader, watch, caller, isHeldAfter };
}

it('holds a request while certificates are issued, and releases it on a new manifest', async () => {
  const { leader, isHeldAfter } = await watching();
  await leader.must('issued', leader.issue('web'));
  expect(await isHeldAfter()).toBe(true);
  await leader.must('manifest-set', leader.set({ web: {} }));
  expect(await isHeldAfter()).toBe(false);
});

it('releases a request on a rotation step', async () => {
  const { leader, isHeldAfter } = await watching();
  leader.apply(await leader.stepCommand({ target: 'secret', name: 'database' }));
  expect(await isHeldAfter()).toBe(false);
});

it('holds a request through an election, and releases it if no leader emerges', async () => {
  const { isHeldAfter } = await watching();
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  for (const hasLeader of [false, true, true, false, false]) {
    expect(await isHeldAfter(hasLeader)).toBe(true);
    vi.advanceTimersByTime(600);
  }
  expect(await isHeldAfter(false)).toBe(false);
});

it('has a limit, and frees the place of a caller that has gone (I10)', async () => {
  const { watch, caller } = await watching(1);
  expect(watch.hasRoom).toBe(false);
  await watch.wait(HOUR_MS, new AbortController().signal);
  caller.abort();
  expect(watch.hasRoom).toBe(true);
});

it('sends large CRLs to one workload after the other (I10)', async () => {
  const watch = new TrustWatch();
  const sent: number[] = [];
  for (const turn of [0, 1]) void watch.pace(10 ** 12).then(() => sent.push(turn));
  await setImmediate();
  expect(sent).toEqual([0]);
});

it('spreads many responses over event loop iterations', async () => {
  const watch = new TrustWatch();
  let sent = 0;
  const all = Array.from({ length: 100 }, () => watch.pace(0).then(() => (sent += 1)));
  await setImmediate();
  expect(sent).toBeLessThan(20);
  await Promise.all(all);
});

it.for([
  [128, 1024, 896],
  [1024, 3072, 2688],
  [2048, 6144, 5376],
  [2 ** 44, 6144, 5376],
  [0, 6144, 5376],
] as const)('fits into a memory limit of %d MiB (I10)', ([mib, connectionsMax, watchesMax]) => {
  expect(capacityFor(mib * 2 ** 20)).toMatchObject({ connectionsMax, watchesMax });
});
