/**
 * Retains the manifests that changed who may approve updates, after the ledger has pruned them. A
 * pod needs them to get from the owners in its initdata to those who signed the active manifest.
 */
import { byteLengthOf, field, type Codec, type Generation } from '@witan/core';
import { MANIFEST_BYTES_MAX, type ValidatedManifest } from '@witan/manifest';
import { OWNER_CHANGES_BYTES_MAX, OWNER_CHANGES_MAX } from '../../limits.ts';
import type { Section } from '../../encoding/sections.ts';
import type { StateView } from '../view.ts';

/** A manifest that is stored outside the ledger. */
export interface RetainedManifest {
  readonly generation: Generation;
  readonly manifest: Uint8Array;
}

export const RETAINED_MANIFEST: Codec<RetainedManifest> = field.struct<RetainedManifest>({
  generation: field.generationNumber,
  manifest: field.bytes(MANIFEST_BYTES_MAX),
});

/** Replicas of earlier state versions cannot read the section. */
export const OWNER_CHANGES_SINCE: number = 3;

/** Oldest first. */
export const OWNER_CHANGES: Section<readonly RetainedManifest[]> = {
  tag: 200,
  codec: field.list(OWNER_CHANGES_MAX, RETAINED_MANIFEST),
};

/** @returns the section after a new manifest, or undefined if it stays as it is */
export function ownerChangesAfter(
  { manifest: active, sections, versions }: Pick<StateView, 'manifest' | 'sections' | 'versions'>,
  generation: Generation,
  next: ValidatedManifest,
): readonly RetainedManifest[] | undefined {
  if (versions.inUse < OWNER_CHANGES_SINCE || !changesOwners(active, next)) return undefined;
  const added = { generation, manifest: next.bytes };
  const kept = [...(sections.get(OWNER_CHANGES) ?? []), added].slice(-OWNER_CHANGES_MAX);
  while (byteLengthOf(kept.map(({ manifest }) => manifest)) > OWNER_CHANGES_BYTES_MAX) kept.shift();
  return kept;
}

/** Whether a manifest changes who may approve updates. */
export function changesOwners(
  active: ValidatedManifest | undefined,
  next: ValidatedManifest,
): boolean {
  return active !== undefined && updateRuleOf(active) !== updateRuleOf(next);
}

function updateRuleOf({ owners, updateThreshold }: ValidatedManifest): string {
  const updaters = owners.filter(({ roles }) => roles.includes('update'));
  return [updateThreshold, ...updaters.map(({ fingerprint }) => fingerprint).toSorted()].join();
}
