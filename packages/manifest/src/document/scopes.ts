/** Cuts a scope out of a manifest, and puts it into another. A scope is signed on its own. */
import { fromUtf8, isObject, utf8 } from '@witan/core';
import { ManifestError } from '../errors.ts';
import { FIRST_FORM_BYTES_MAX } from '../limits.ts';
import type { JsonObject, JsonValue } from './json.ts';

/** The scope of the `deployers` section. Every other scope is the name of an application. */
export const DEPLOYERS_SCOPE: string = '.deployers';

/** @param bytes a validated manifest, or a part of one */
export function jsonOf(bytes: Uint8Array): JsonObject {
  return JSON.parse(fromUtf8(bytes)) as JsonObject;
}

export function membersOf(value: JsonValue | undefined): JsonObject {
  return isObject(value) ? value : {};
}

/** The entries that belong to a scope, in the shape of a manifest. */
export function scopePart(document: JsonObject, scope: string): JsonObject {
  if (scope === DEPLOYERS_SCOPE) return { deployers: membersOf(document['deployers']) };
  const isOwn = (_name: string, one: JsonValue): boolean => membersOf(one)['application'] === scope;
  const workloads = filtered(document['workloads'], isOwn);
  const mesh = membersOf(document['mesh']);
  return {
    workloads,
    mesh: {
      workloads: filtered(mesh['workloads'], (name) => Object.hasOwn(workloads, name)),
      services: filtered(mesh['services'], isOwn),
    },
    applications: filtered(document['applications'], (name) => name === scope),
  };
}

/**
 * The active manifest, with one scope as `source` has it. Replicas compare these bytes, so the
 * formatting never changes. Entries keep their position, and new ones come last.
 *
 * @throws ManifestError MANIFEST_DUPLICATE_KEY if a name belongs to another application
 */
export function withScope(active: JsonObject, source: JsonObject, scope: string): Uint8Array {
  const document = merged(active, scopePart(active, scope), scopePart(source, scope));
  const compact = JSON.stringify(document);
  const text = compact.length > FIRST_FORM_BYTES_MAX ? compact : JSON.stringify(document, null, 2);
  return utf8(`${text.length > FIRST_FORM_BYTES_MAX ? compact : text}\n`);
}

function merged(active: JsonObject, before: JsonObject, after: JsonObject): JsonObject {
  const result = new Map(Object.entries(active));
  for (const [section, part] of Object.entries(after)) {
    const merge = section === 'mesh' ? merged : replaced;
    const entries = merge(membersOf(active[section]), membersOf(before[section]), membersOf(part));
    const staysEmpty = result.has(section) && (section === 'workloads' || section === 'services');
    if (staysEmpty || Object.keys(entries).length > 0) result.set(section, entries);
    else result.delete(section);
  }
  return Object.fromEntries(result);
}

function replaced(all: JsonObject, before: JsonObject, after: JsonObject): JsonObject {
  for (const path of Object.keys(after)) {
    if (!Object.hasOwn(all, path) || Object.hasOwn(before, path)) continue;
    const expected = 'a name that no other application has';
    throw new ManifestError('MANIFEST_DUPLICATE_KEY', { path, expected, found: path });
  }
  const stays = (name: string): boolean =>
    Object.hasOwn(after, name) || !Object.hasOwn(before, name);
  return { ...filtered(all, stays), ...after };
}

function filtered(
  section: JsonValue | undefined,
  keeps: (name: string, entry: JsonValue) => boolean,
): JsonObject {
  return Object.fromEntries(Object.entries(membersOf(section)).filter((one) => keeps(...one)));
}
