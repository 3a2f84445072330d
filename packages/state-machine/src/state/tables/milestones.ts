/** Decides which transitions outlive pruning. See docs/operate/history.md. */
import { TRANSITIONS_KEPT, TRANSITIONS_MAX } from '@witan/manifest';
import type { StateView } from '../view.ts';
import { OWNER_CHANGES } from './owner-changes.ts';

/** Must be the same on every replica. */
export interface HistoryRetention {
  /** Nothing is pruned up to this generation, and earlier state versions end there. */
  readonly wholeUpTo: number;
  /** The number of newest transitions that stay; at least `MANIFESTS_KEPT_MAX`. */
  readonly kept: number;
}

export const HISTORY_RETENTION: HistoryRetention = {
  wholeUpTo: TRANSITIONS_MAX,
  kept: TRANSITIONS_KEPT,
};

/**
 * The generations that verifiers need at any age (I6, I7, I12). An owner change comes with its
 * predecessor, because owners sign only that hash, which proves the position of the change.
 */
export function milestonesOf(
  view: Pick<StateView, 'sections' | 'recoveries' | 'historyKeys'>,
): ReadonlySet<number> {
  const changes = view.sections.get(OWNER_CHANGES) ?? [];
  return new Set([
    1,
    ...changes.flatMap(({ generation }) => [generation - 1, generation]),
    ...view.recoveries.map(({ recovery }) => recovery.from.generation),
    ...(view.historyKeys?.links ?? []).map(({ generation }) => generation),
  ]);
}
