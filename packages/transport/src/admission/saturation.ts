/** Detects that the event loop has no idle time left. */
import { performance } from 'node:perf_hooks';

/** Minimum period of a measurement. */
const PERIOD_MS = 100;
const UTILIZATION_MAX = 0.9;

/**
 * @returns a function that reports on the last completed period. It uses no timer: a period ends
 *   with the first call after its minimum duration.
 */
export function watchSaturation(): () => boolean {
  let start = performance.eventLoopUtilization();
  let isSaturated = false;
  return () => {
    const now = performance.eventLoopUtilization();
    const { active, idle, utilization } = performance.eventLoopUtilization(now, start);
    if (active + idle >= PERIOD_MS) {
      start = now;
      isSaturated = utilization > UTILIZATION_MAX;
    }
    return isSaturated;
  };
}
