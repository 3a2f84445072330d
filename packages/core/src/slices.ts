/**
 * Splits long computations into slices that yield to the event loop. Encoding or decoding a state
 * of 100 MiB takes longer than an election timeout, so it must not block.
 */

/** A computation that does one slice per step and returns its result at the end. */
export type Slices<Result = void> = Generator<undefined, Result, undefined>;

/** Runs all slices synchronously and returns the result. */
export function finishSlices<Result>(slices: Slices<Result>): Result {
  for (;;) {
    const step = slices.next();
    if (step.done === true) return step.value;
  }
}
