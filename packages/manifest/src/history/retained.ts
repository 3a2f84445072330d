/** Lookups in a list of transitions that is in ascending order, but may have been pruned. */
import type { SignedTransition } from './transition.ts';

/** The index of the first transition at or after a generation; the length if there is none. */
export function positionOf(transitions: readonly SignedTransition[], generation: number): number {
  let [low, high] = [0, transitions.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((transitions[middle]?.transition.generation ?? Infinity) < generation) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** @returns undefined if the generation does not exist, or was pruned */
export function transitionAt(
  transitions: readonly SignedTransition[],
  generation: number,
): SignedTransition | undefined {
  const found = transitions[positionOf(transitions, generation)];
  return found?.transition.generation === generation ? found : undefined;
}

/** The newest generation that is missing, or 0. */
export function prunedUpTo(transitions: readonly SignedTransition[]): number {
  const missing = (transitions.at(-1)?.transition.generation ?? 0) - transitions.length;
  return transitions.length === 0
    ? 0
    : missing + transitions.findIndex((one, at) => one.transition.generation === at + 1 + missing);
}
