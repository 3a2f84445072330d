/** Grants a workload its derived and imported secrets. */
import { createHash } from 'node:crypto';
import { isObject } from '@witan/core';
import { certificateSecrets, isLabel } from '@witan/manifest';
import { annotation, readNames } from '../../annotations.ts';
import { invalid } from '../../fields.ts';
import type { Injector } from '../injector.ts';
import { MESH } from '../mesh.ts';
import { importedFiles, type PinnedContents } from '../volumes/pinned-contents.ts';

/** The names of a workload's secrets. */
export interface SecretsSummary {
  readonly secrets: readonly string[];
  /** The derived secrets that are passwords. */
  readonly textSecrets: readonly string[];
  /** From the annotation, the held Secrets that it mounts, and its public certificates. */
  readonly importedSecrets: readonly string[];
}

/** `NAME:text` is a password. */
const DERIVED = annotation('witan.dev/secrets', (found) => {
  const nameOf = (item: string): string => item.replace(/:text$/, '');
  const items = readNames(found, (one) => isLabel(nameOf(one)), 'names (DNS labels)');
  const names = items.map(nameOf);
  if (new Set(names).size < items.length) throw invalid(found, 'different names');
  return { secrets: names, textSecrets: names.filter((name) => !items.includes(name)) };
});

const IMPORTED = annotation('witan.dev/imported-secrets', (found, pod) => {
  const derived = DERIVED.read({ pod })?.secrets ?? [];
  const isFree = (name: string): boolean => isLabel(name) && !derived.includes(name);
  return readNames(found, isFree, `names (DNS labels) that are not in ${DERIVED.key}`);
});

/** A derived secret keeps the version and the kind that it has in the active manifest. */
export const secrets: Injector<SecretsSummary> = {
  annotations: [DERIVED, IMPORTED],
  inject({ measured, settings: { heldIds } }) {
    const ids = heldNames(measured.contents)
      .filter((name) => heldIds?.has(name))
      .map((name) => [name, heldIds?.get(name)]);
    if (ids.length === 0) return;
    measured['heldValues'] = createHash('sha256').update(JSON.stringify(ids)).digest('hex');
  },
  summarize({ requested, measured }) {
    const { certificates = [] } = requested(MESH) ?? {};
    const keys = new Set([
      ...heldNames(measured.contents),
      ...certificates.flatMap(({ value }) => certificateSecrets(value)),
    ]);
    const importedSecrets = [...(requested(IMPORTED) ?? []), ...keys];
    return { secrets: [], textSecrets: [], ...requested(DERIVED), importedSecrets };
  },
  manifestFields({ secrets: names, textSecrets, importedSecrets }, former) {
    const formerGrants = [former['secrets']].flat().filter(isObject);
    const grants = names.map((name) => {
      const before = formerGrants.find((one) => one['name'] === name);
      return textSecrets.includes(name) ? { name, ...before, format: 'text' } : (before ?? name);
    });
    return { secrets: grants, ...(importedSecrets.length > 0 && { importedSecrets }) };
  },
};

function heldNames(contents: PinnedContents | undefined): readonly string[] {
  return [...new Set([...importedFiles(contents).values()].flat())].toSorted();
}
