/** Replaces the records of deleted secrets with one counter above all their versions (I17). */
import { field, unixMillis, type Sha256Hex } from '@witan/core';
import type { ValidatedManifest } from '@witan/manifest';
import type { Section } from '../../encoding/sections.ts';
import { PRUNING_SINCE } from '../../limits.ts';
import type { MutableState } from '../command-type.ts';
import { GRANTS } from './read-grants.ts';
import type { StateView } from '../view.ts';
import { REVISIONS, type RevisionsView } from './revision-table.ts';

interface Forgotten {
  /** No forgotten secret had a higher version. */
  readonly version: number;
  /** The transition under which records were dropped last. */
  readonly transition: Sha256Hex;
}

export const FORGOTTEN_SECRETS: Section<Forgotten> = {
  tag: 34,
  codec: field.struct<Forgotten>({ version: field.u64, transition: field.digest }),
};

/** The version after which a name without a record starts. */
export function forgottenVersion({ sections }: Pick<StateView, 'sections'>): number {
  return sections.get(FORGOTTEN_SECRETS)?.version ?? 0;
}

/** The version that setting a secret creates. */
export function nextSecretVersion(view: StateView, name: string): number {
  return (view.secrets.get(name).version || forgottenVersion(view)) + 1;
}

/**
 * Clients up to 0.3.0 start a name at version 1. An approval names its transition, so that can only
 * be a replay if a record was dropped under the active one, or if it may name an earlier one.
 */
export function mayStartAtOne(
  { secrets, sections, head, scopes }: StateView,
  name: string,
): boolean {
  if (scopes.basis !== head) return false;
  return secrets.get(name).version === 0 && sections.get(FORGOTTEN_SECRETS)?.transition !== head;
}

/** The imported secrets that a workload receives, or that a revision defines or has a value of. */
export function secretsInUse(
  manifest: ValidatedManifest | undefined,
  revisions: RevisionsView,
): ReadonlySet<string> {
  const workloads = [...(manifest?.workloads.values() ?? [])];
  const names = new Set(workloads.flatMap((one) => [...one.importedSecrets, ...one.brokerSecrets]));
  for (const { name, count } of revisions.definitions.values()) if (count > 0) names.add(name);
  for (const { content } of revisions.values()) if ('salt' in content) names.add(content.name);
  return names;
}

/** A record stays while a revision has a value of that name, which it would bring back (I15). */
export function forgettableSecrets(
  view: StateView,
  manifest: ValidatedManifest | undefined = view.manifest,
  revisions: RevisionsView = view.revisions,
): Set<string> {
  if (view.versions.inUse < PRUNING_SINCE) return new Set();
  const used = secretsInUse(manifest, revisions);
  return new Set([...view.secrets.table.deleted].filter((name) => !used.has(name)));
}

/** Call this before a new transition is appended. */
export function forgetSecrets(state: MutableState, names: ReadonlySet<string>): void {
  if (names.size === 0) return;
  const { secrets, sections, ledger } = state;
  // The counter always rises, so that a client notices that the pages of its listing have shifted.
  let version = forgottenVersion(state) + 1;
  for (const name of names) {
    version = Math.max(version, secrets.get(name).version);
    secrets.forget(name);
  }
  sections.set(FORGOTTEN_SECRETS, { version, transition: ledger.head });
  const revisions = sections.table(REVISIONS);
  revisions.definitions = new Map([...revisions.definitions].filter(([name]) => !names.has(name)));
  // A grant names a version, which a later value of the same name may have too.
  const grants = sections
    .get(GRANTS)
    ?.map((one) => (names.has(one.name) ? { ...one, untilMs: unixMillis(0) } : one));
  if (grants !== undefined) sections.set(GRANTS, grants);
}
