/** Retains the manifests around the owners' latest updates when releases displace them (I17). */
import { byteLengthOf, field, type Generation } from '@witan/core';
import type { Section } from '../../encoding/sections.ts';
import { LAST_APPROVED_BYTES_MAX, MANIFESTS_KEPT_MAX } from '../../limits.ts';
import type { StateView } from '../view.ts';
import { LAST_APPROVED } from './last-approved.ts';
import { RETAINED_MANIFEST, type RetainedManifest } from './owner-changes.ts';

/** Both lists are sorted by generation. */
interface OwnerUpdates {
  readonly generations: readonly Generation[];
  /** The manifests that those updates set or replaced, unless the ledger has them. */
  readonly manifests: readonly RetainedManifest[];
}

/** Unused until the first release by deployers. */
export const OWNER_UPDATES: Section<OwnerUpdates> = {
  tag: 72,
  codec: field.struct<OwnerUpdates>({
    generations: field.list(MANIFESTS_KEPT_MAX, field.generationNumber),
    manifests: field.list(2 * MANIFESTS_KEPT_MAX, RETAINED_MANIFEST),
  }),
};

/**
 * @param view already has the new manifest
 * @param recent the ledger's manifests before that
 * @returns the section, or undefined if it stays unused
 */
export function ownerUpdatesAfter(
  view: StateView,
  recent: readonly RetainedManifest[],
  isRelease: boolean,
): OwnerUpdates | undefined {
  const before = view.sections.get(OWNER_UPDATES);
  if (before === undefined && !isRelease) return undefined;
  const known = before?.generations ?? recent.map(({ generation }) => generation);
  const generations = isRelease ? known : [...known, view.generation].slice(-MANIFESTS_KEPT_MAX);
  const wanted = new Set(generations.flatMap((one) => [one - 1, one]));
  const manifests = [...(before?.manifests ?? []), ...recent].filter(
    ({ generation }) => wanted.has(generation) && view.manifestBytes(generation) === undefined,
  );
  const room = LAST_APPROVED_BYTES_MAX - sizeOf(view.sections.get(LAST_APPROVED) ?? []);
  while (manifests.length > 0 && sizeOf(manifests) > room) manifests.shift();
  return { generations, manifests };
}

function sizeOf(retained: readonly RetainedManifest[]): number {
  return byteLengthOf(retained.map(({ manifest }) => manifest));
}
