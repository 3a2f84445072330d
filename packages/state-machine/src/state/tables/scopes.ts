/** What scoped approvals build on, and the manifest that new pods start from (I12, I15). */
import { field, generation, type Sha256Hex } from '@witan/core';
import {
  DEPLOYERS_SCOPE,
  MANIFEST_BYTES_MAX,
  SCOPE_BASES_MAX,
  SCOPES_FIELDS,
  scopesAt,
  type Scopes,
} from '@witan/manifest';
import type { Section } from '../../encoding/sections.ts';
import type { StateView } from '../view.ts';
import type { RetainedManifest } from './owner-changes.ts';

interface Stored extends Scopes {
  /** The anchor's manifest. */
  readonly manifest: Uint8Array;
}

/** Empty while the newest transition is the anchor. */
export const SCOPES: Section<Stored | undefined> = {
  tag: 70,
  codec: field.optional(
    field.struct<Stored>({ ...SCOPES_FIELDS, manifest: field.bytes(MANIFEST_BYTES_MAX) }),
  ),
};

export function scopesOf(view: StateView): Stored {
  const manifest = view.manifest?.bytes ?? new Uint8Array();
  return view.sections.get(SCOPES) ?? { ...scopesAt(view.floor()), manifest };
}

/** The section after a scoped transition with this hash. */
export function scopesAfter(view: StateView, scope: string, head: Sha256Hex): Stored {
  const before = scopesOf(view);
  const bases = new Map(before.bases).set(scope, head);
  const isBasis = scope === DEPLOYERS_SCOPE || bases.size > SCOPE_BASES_MAX;
  return isBasis ? { ...before, basis: head, bases: new Map() } : { ...before, bases };
}

/** The anchor's manifest, unless that is the active one. */
export function retainedAnchor({ sections }: Pick<StateView, 'sections'>): RetainedManifest[] {
  const stored = sections.get(SCOPES);
  if (stored === undefined) return [];
  return [{ generation: generation(stored.anchor.generation), manifest: stored.manifest }];
}
