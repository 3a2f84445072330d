/**
 * Retains the last manifest that each owner has approved. A machine that has nothing but the
 * owner's key starts from it, however many updates other keys have approved since (I12, I17).
 */
import { byteLengthOf, field } from '@witan/core';
import { OWNERS_MAX, transitionAt } from '@witan/manifest';
import type { Section } from '../../encoding/sections.ts';
import { LAST_APPROVED_BYTES_MAX, MANIFESTS_KEPT_MAX, PRUNING_SINCE } from '../../limits.ts';
import type { StateView } from '../view.ts';
import type { NewGeneration } from './ledger.ts';
import { RETAINED_MANIFEST, type RetainedManifest } from './owner-changes.ts';

/** Newest first, and without the active manifest. */
export const LAST_APPROVED: Section<readonly RetainedManifest[]> = {
  tag: 26,
  codec: field.list(OWNERS_MAX, RETAINED_MANIFEST),
};

/** The manifests in the ledger, oldest first. */
export function recentManifests(view: StateView): readonly RetainedManifest[] {
  return view.transitions.slice(-MANIFESTS_KEPT_MAX).flatMap(({ transition: { generation } }) => {
    const manifest = view.manifestBytes(generation);
    return manifest ? { generation, manifest } : [];
  });
}

/** @returns the section after a new manifest, or undefined if it stays unused */
export function lastApprovedAfter(
  view: StateView,
  next: NewGeneration,
): readonly RetainedManifest[] | undefined {
  const { transitions, sections, versions } = view;
  if (versions.inUse < PRUNING_SINCE) return undefined;
  const wanted = new Set(next.manifest.owners.map(({ fingerprint }) => fingerprint));
  for (const one of next.signed.transition.approvals) wanted.delete(one.ownerFingerprint);
  const before = sections.get(LAST_APPROVED);
  // An upgraded cluster starts with all the manifests that its ledger still has.
  const recent = recentManifests(view).slice(before ? -1 : 0);
  const kept: RetainedManifest[] = [];
  for (const candidate of [...recent.toReversed(), ...(before ?? [])]) {
    const approvals = transitionAt(transitions, candidate.generation)?.transition.approvals ?? [];
    if (approvals.some((one) => wanted.has(one.ownerFingerprint))) kept.push(candidate);
    for (const one of approvals) wanted.delete(one.ownerFingerprint);
  }
  while (byteLengthOf(kept.map(({ manifest }) => manifest)) > LAST_APPROVED_BYTES_MAX) kept.pop();
  return before === undefined && kept.length === 0 ? undefined : kept;
}
