/** Decides which transitions and manifests outlive pruning. See docs/operate/history.md. */
import type { Generation } from '@witan/core';
import { TRANSITIONS_KEPT, TRANSITIONS_MAX } from '@witan/manifest';
import type { StateView } from '../view.ts';
import { LAST_APPROVED } from './last-approved.ts';
import { OWNER_CHANGES, type RetainedManifest } from './owner-changes.ts';
import { OWNER_UPDATES } from './owner-updates.ts';
import { retainedAnchor } from './scopes.ts';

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
 * The generations that verifiers need at any age (I6, I7, I12). A retained manifest comes with its
 * predecessor, because owners sign only that hash, which proves its position.
 */
export function milestonesOf(
  view: Pick<StateView, 'sections' | 'recoveries' | 'historyKeys'>,
): ReadonlySet<number> {
  return new Set([
    1,
    ...olderManifests(view).flatMap(({ generation }) => [generation - 1, generation]),
    ...view.recoveries.map(({ recovery }) => recovery.from.generation),
    ...(view.historyKeys?.links ?? []).map(({ generation }) => generation),
  ]);
}

/** The milestones, and the transitions over which a pod links its checkpoint to the anchor. */
export function unprunedOf(view: StateView): ReadonlySet<number> {
  const linked = retainedAnchor(view).flatMap(({ generation }) =>
    Array.from({ length: TRANSITIONS_KEPT / 2 }, (_, back) => generation - back - 1),
  );
  return new Set([...milestonesOf(view), ...linked]);
}

/** The manifest of a generation, if it is one of the latest or is retained at any age. */
export function retainedManifest(
  view: Pick<StateView, 'manifestBytes' | 'sections'>,
  generation: Generation,
): Uint8Array | undefined {
  return (
    view.manifestBytes(generation) ??
    olderManifests(view).find((one) => one.generation === generation)?.manifest
  );
}

function olderManifests({ sections }: Pick<StateView, 'sections'>): readonly RetainedManifest[] {
  return [
    ...(sections.get(OWNER_CHANGES) ?? []),
    ...(sections.get(LAST_APPROVED) ?? []),
    ...(sections.get(OWNER_UPDATES)?.manifests ?? []),
    ...retainedAnchor({ sections }),
  ];
}
