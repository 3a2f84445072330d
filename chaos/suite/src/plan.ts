/** Fits the scenarios of a run into the requested time, or says how long they will take. */
import { SimRandom } from '@witan/simulator';
import type { RunSettings } from './report/events.ts';

/** Typical time of a scenario's start, one round and checks. A round is never cut short. */
export const SCENARIO_MS = { processes: 40_000, kubernetes: 240_000 } as const;
const MINUTE_MS = 60_000;

type Settings = Pick<RunSettings, 'scenarios' | 'isShort' | 'on' | 'minutes' | 'seed'>;

/** What a run will do. */
export interface Plan<One> {
  readonly order: readonly One[];
  /** Whether scenarios are skipped once the time is up. */
  readonly isSample: boolean;
  /** The first line of the output. */
  readonly announcement: string;
}

/** Scenarios that the user chose, and those on Kubernetes, are never skipped for lack of time. */
export function planRun<One extends { readonly name: string; readonly isShort: boolean }>(
  playable: readonly One[],
  { scenarios, isShort, on = 'processes', minutes, seed }: Settings,
): Plan<One> {
  // Drills run only as local processes.
  const offered = playable.filter((one) => on === 'processes' || !('drill' in one));
  const order =
    scenarios.length === 0
      ? offered.filter((one) => !isShort || one.isShort)
      : scenarios.flatMap((name) => offered.filter((one) => one.name === name));
  const needed = Math.ceil((order.length * SCENARIO_MS[on]) / MINUTE_MS);
  const plain = { order, isSample: false };
  if (needed <= minutes)
    return { ...plain, announcement: `Seed ${seed}, for about ${minutes} min` };
  if (scenarios.length > 0 || isShort || on === 'kubernetes') {
    const reason = 'every scenario runs at least one round';
    return { ...plain, announcement: `Seed ${seed}, for up to about ${needed} min: ${reason}` };
  }
  const announcement =
    `Seed ${seed}, for about ${minutes} min. All ${order.length} scenarios need about ` +
    `${needed} min, so they run in random order until the time is up.`;
  return { order: new SimRandom(seed, 0).shuffled(order), isSample: true, announcement };
}
