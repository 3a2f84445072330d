/** Injects one fault into one system repeatedly, and measures how long writes stop. */
import { setTimeout as sleep } from 'node:timers/promises';
import { median, nowMs, percentile, waitUntilHealthy, type Subject } from '@witan/bench';
import { SimRandom } from '@witan/simulator';
import type { Downtime } from '../report/run-report.ts';
import { gapMs, type Target } from './target.ts';
import { SCHEDULES, type Schedule } from './schedules.ts';

/** Writes before a fault and after it, so that a gap has two ends. */
const CALM_MS = 1_000;

/** The same for both systems. */
export interface PlayOptions {
  readonly seed: number;
  readonly rounds: number;
  readonly signal: AbortSignal;
}

/** Plays all rounds of a schedule. */
export async function playSchedule(
  target: Target,
  schedule: Schedule,
  { seed, rounds, signal }: PlayOptions,
): Promise<Downtime> {
  const random = new SimRandom(seed, SCHEDULES.indexOf(schedule));
  const { subject } = target;
  await waitUntilHealthy(subject);
  const beganMs = nowMs();
  const gapsMs: number[] = [];
  for (let round = 0; round < rounds; round += 1) {
    await sleep(CALM_MS, undefined, { signal });
    const injectedMs = nowMs();
    await schedule.inject(target, random);
    await waitUntilHealthy(subject);
    const wholeMs = nowMs();
    await sleep(CALM_MS, undefined, { signal });
    gapsMs.push(Math.round(gapMs(await writeTimes(subject), injectedMs, wholeMs)));
  }
  const writes = (await writeTimes(subject)).filter((atMs) => atMs >= beganMs).length;
  return {
    system: subject.system,
    writes,
    gapsMs,
    medianMs: median(gapsMs),
    p99Ms: percentile(gapsMs, 0.99),
    worstMs: Math.max(...gapsMs),
  };
}

async function writeTimes(subject: Subject): Promise<readonly number[]> {
  const acknowledged = (await subject.requests()).filter(({ isFailed }) => !isFailed);
  return acknowledged.map(({ endedMs }) => endedMs).toSorted((a, b) => a - b);
}
