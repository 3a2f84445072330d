/** Injects one fault into one system repeatedly, and measures how long writes stop. */
import { setTimeout as sleep } from 'node:timers/promises';
import { median, percentile } from '@witan/bench';
import { SimRandom } from '@witan/simulator';
import type { Downtime } from '../report/run-report.ts';
import { gapMs, nowMs, type Contender } from './contender.ts';
import { SCHEDULES, type Schedule } from './schedules.ts';

/** Writes before a fault and after it, so that a gap has two ends. */
const CALM_MS = 1_000;

/** The same for both systems. */
export interface Course {
  readonly seed: number;
  readonly rounds: number;
  readonly signal: AbortSignal;
}

/** Plays all rounds of a schedule. */
export async function playSchedule(
  contender: Contender,
  schedule: Schedule,
  { seed, rounds, signal }: Course,
): Promise<Downtime> {
  const random = new SimRandom(seed, SCHEDULES.indexOf(schedule));
  const beganMs = nowMs();
  const gapsMs: number[] = [];
  for (let round = 0; round < rounds; round += 1) {
    await sleep(CALM_MS, undefined, { signal });
    const injectedMs = nowMs();
    await schedule.inject(contender, random);
    await contender.whole();
    const wholeMs = nowMs();
    await sleep(CALM_MS, undefined, { signal });
    gapsMs.push(Math.round(gapMs(await contender.writes(), injectedMs, wholeMs)));
  }
  const writes = (await contender.writes()).filter((atMs) => atMs >= beganMs).length;
  return {
    system: contender.system,
    writes,
    gapsMs,
    medianMs: median(gapsMs),
    p99Ms: percentile(gapsMs, 0.99),
    worstMs: Math.max(...gapsMs),
  };
}
