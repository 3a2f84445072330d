/** Runs long computations in slices, yielding to the event loop so that heartbeats are sent. */
import type { Scheduler } from '../scheduler.ts';

/** Milliseconds of work before yielding to the event loop. */
export const SLICE_MS = 10;

/** Runs `slices` to completion, yielding between slices. */
export async function inTurns<Result>(
  slices: Iterator<undefined, Result>,
  scheduler: Pick<Scheduler, 'monotonicMs' | 'soon'>,
): Promise<Result> {
  for (;;) {
    const last = goOn(slices, scheduler);
    if (last !== undefined) return last.value;
    await turn(scheduler);
  }
}

/**
 * Runs steps for a limited time.
 *
 * @returns the final step, once finished
 */
export function goOn<Result>(
  slices: Iterator<undefined, Result>,
  scheduler: Pick<Scheduler, 'monotonicMs'>,
  forMs: number = SLICE_MS,
): IteratorReturnResult<Result> | undefined {
  const untilMs = scheduler.monotonicMs() + forMs;
  do {
    const step = slices.next();
    if (step.done === true) return step;
  } while (scheduler.monotonicMs() < untilMs);
  return undefined;
}

/** Yields to the event loop. */
export function turn(scheduler: Pick<Scheduler, 'soon'>): Promise<void> {
  return new Promise((resolve) => {
    scheduler.soon(resolve);
  });
}
