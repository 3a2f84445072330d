/** A replica that was told to stop keeps its leave, whatever others say of its slot. */
import { expect, it } from 'vitest';
import { slotName } from '@witan/core';
import { StopMark } from '@witan/replica';
import { handOver, waitUntilSafe } from '../../src/services/hand-over.ts';
import { nodeScheduler } from '../../src/scheduler.ts';
import type { ServiceContext } from '../../src/services/context.ts';

const SLOT = slotName('witan-0');
const HELD_MS = 30_000;

/** A replica whose leader gives it leave at once. */
function replicaWith(stopMark: StopMark, slots = [SLOT, 'witan-1', 'witan-2']): ServiceContext {
  const canStop = () => {
    stopMark.hold(HELD_MS);
    return Promise.resolve({ safe: slots.length > 1, needed: 2, ready: [], missing: [] });
  };
  const cluster = {
    engine: { isStopped: false },
    leader: () => ({ slot: SLOT }),
    status: () => ({ role: 'leader' }),
    stopMark,
    slots,
    leaderQueries: { canStop, successor: () => undefined },
  };
  const replica = { cluster, phase: () => 'serving' };
  return { slot: SLOT, replica } as unknown as ServiceContext;
}

it('from the moment that it asks for it', async () => {
  const stopMark = new StopMark(nodeScheduler);
  await waitUntilSafe(replicaWith(stopMark), 5_000, () => undefined);
  stopMark.hold('release');
  expect(stopMark.leftMs).toBeGreaterThan(HELD_MS - 5_000);
});

it('also where it never asked', async () => {
  const stopMark = new StopMark(nodeScheduler);
  await handOver(replicaWith(stopMark).replica.cluster);
  stopMark.hold('release');
  expect(stopMark.leftMs).toBeGreaterThan(HELD_MS - 5_000);
});

it('does not delay the shutdown of the only replica', async () => {
  const events: string[] = [];
  const context = replicaWith(new StopMark(nodeScheduler), [SLOT]);
  await waitUntilSafe(context, 1_000, (event) => events.push(event));
  expect(events).toEqual([]);
});
