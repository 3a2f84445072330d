/**
 * Measures the maximum recent event loop delay. Reading the value does not reset it. Long delays
 * are also reported, because they hold up heartbeats and probes.
 */
import { monitorEventLoopDelay } from 'node:perf_hooks';

/** Sampling interval, in milliseconds. Shorter delays are not detected. */
const POLL_INTERVAL_MS = 10;
/** Half of the minimum election timeout. */
const LONG_SECONDS = 0.2;
const NANOSECONDS = 1e9;

/** A running measurement. */
export interface LoopDelay {
  /** Longest delay of the last one to two windows. */
  readonly seconds: () => number;
  readonly stop: () => void;
}

/**
 * Starts measuring. Does not keep the process alive.
 *
 * @param onLong called with a window's longest delay if followers may have noticed it
 */
export function watchLoopDelay(onLong: (seconds: number) => void, windowMs: number): LoopDelay {
  const histogram = monitorEventLoopDelay({ resolution: POLL_INTERVAL_MS });
  histogram.enable();
  let before = 0;
  // The histogram records the time between two samples.
  const longest = (): number => Math.max(0, histogram.max / NANOSECONDS - POLL_INTERVAL_MS / 1000);
  const timer = setInterval(() => {
    before = longest();
    histogram.reset();
    if (before >= LONG_SECONDS) onLong(before);
  }, windowMs).unref();
  return {
    seconds: () => Math.max(before, longest()),
    stop: () => {
      clearInterval(timer);
      histogram.disable();
    },
  };
}
