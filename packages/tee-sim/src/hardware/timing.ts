/** The time that a read of `outblob` takes in Linux, which makes one report at a time. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { TsmFileSystem } from '@witan/evidence';
import { TeeSimError } from '../errors.ts';

/** Environment variable that selects one of `TIMINGS`. The daemon passes it on to its guests. */
export const TIMING_VARIABLE = 'WITAN_SIM_TIMING';
/** Each applies to either kind of simulated hardware. */
export const TIMINGS = ['instant', 'tdx', 'snp', 'snp-throttled'] as const;
/** One of `TIMINGS`. */
export type Timing = (typeof TIMINGS)[number];

/** `wait_for_quote_completion` polls once a second. */
const QUOTE_MS = 1_015;
const SNP_REPORT_MS = 8;
/** A strict host allows a guest this many requests in each window. */
const THROTTLE = { requestsMax: 2, windowMs: 2_000 };
/** SNP_REQ_RETRY_DELAY: the guest sleeps this long after the host has refused a request. */
const SNP_RETRY_MS = 2_000;

interface Time {
  readonly nowMs: () => number;
  readonly wait: (ms: number) => Promise<void>;
}

/** @throws TeeSimError TEESIM_NO_HARDWARE if the variable names no timing */
export function timingOf(env: NodeJS.ProcessEnv): Timing {
  const found = env[TIMING_VARIABLE] || 'instant';
  const timing = TIMINGS.find((one) => one === found);
  if (timing !== undefined) return timing;
  const nextStep = `correct or unset ${TIMING_VARIABLE}`;
  throw new TeeSimError('TEESIM_NO_HARDWARE', 'no simulated hardware has this timing', {
    fields: { expected: TIMINGS.join(', '), found, nextStep },
  });
}

/** Whether a report can take a second or more, so that clients need longer timeouts. */
export function hasSlowReports(env: NodeJS.ProcessEnv = process.env): boolean {
  return ['tdx', 'snp-throttled'].includes(timingOf(env));
}

/** Delays one guest's reports. As in the kernel, a read that has begun cannot be cancelled. */
export function withTiming(
  fs: TsmFileSystem,
  timing: Timing = 'instant',
  { nowMs, wait }: Time = { nowMs: () => performance.now(), wait: sleep },
): TsmFileSystem {
  if (timing === 'instant') return fs;
  let freeAtMs = -Infinity;
  let window = { endsAtMs: -Infinity, requests: 0 };
  const throttle = (atMs: number): number => {
    if (atMs >= window.endsAtMs) window = { endsAtMs: atMs + THROTTLE.windowMs, requests: 0 };
    window.requests += 1;
    return window.requests > THROTTLE.requestsMax ? throttle(atMs + SNP_RETRY_MS) : atMs;
  };
  return {
    ...fs,
    readFile: async (path, bytesMax) => {
      if (path.endsWith('/outblob')) {
        const askedAtMs = nowMs();
        const lockedAtMs = Math.max(askedAtMs, freeAtMs);
        const startsAtMs = timing === 'snp-throttled' ? throttle(lockedAtMs) : lockedAtMs;
        freeAtMs = startsAtMs + (timing === 'tdx' ? QUOTE_MS : SNP_REPORT_MS);
        await wait(freeAtMs - askedAtMs);
      }
      return await fs.readFile(path, bytesMax);
    },
  };
}
