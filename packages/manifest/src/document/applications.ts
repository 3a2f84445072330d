/** The manifest's `applications`: the digests of each application's revision records. */
import { sha256Hex, type JsonField, type Sha256Hex, type Slices } from '@witan/core';
import { APPLICATIONS_MAX, REVISIONS_MAX } from '../limits.ts';
import { readDistinct } from './field.ts';
import { isLabel } from './names.ts';
import type { ApplicationEntry } from './types.ts';

/** The state version that a manifest with `applications` needs. */
export const REVISIONS_SINCE: number = 5;

/** @throws ManifestError */
export function* parseApplications(
  section: JsonField | undefined,
): Slices<ReadonlyMap<string, ApplicationEntry>> {
  const applications = new Map<string, ApplicationEntry>();
  for (const [name, entry] of section?.object().entries(APPLICATIONS_MAX) ?? []) {
    if (!isLabel(name)) throw entry.invalid('a DNS label as the name', name);
    applications.set(name, parseEntry(entry));
    yield;
  }
  return applications;
}

function parseEntry(entry: JsonField): ApplicationEntry {
  const object = entry.object(['current', 'accepted', 'revisions', 'approved']);
  const revisions = readDistinct(object.required('revisions'), [1, REVISIONS_MAX], (item) => {
    if (!/^[0-9a-f]{64}$/.test(item.string())) throw item.invalid('64 lower-case hex digits');
    return sha256Hex(item.string());
  });
  const readListed = (item: JsonField): Sha256Hex => {
    const digest = revisions.find((one) => one === item.string());
    if (digest === undefined) throw item.invalid('a digest that is in revisions');
    return digest;
  };
  const current = readListed(object.required('current'));
  const accepted = readDistinct(object.optional('accepted'), [0, REVISIONS_MAX], (item) => {
    if (item.value === current) throw item.invalid('a revision other than the current one');
    return readListed(item);
  });
  const listed = object.optional('approved');
  const approved = listed && readDistinct(listed, [0, REVISIONS_MAX], readListed);
  return { current, accepted, revisions, ...(approved && { approved }) };
}
