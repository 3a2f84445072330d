/**
 * Computes the differences between two manifests for approvers to review. It compares the JSON
 * documents rather than the parsed trees, so that no field of the reference values is missed.
 *
 * Lists are unordered in the schema, so items are matched by value, and owners by name. Whitespace
 * and key order affect only the digest.
 */
import { isObject, itemPath, keyPath } from '@witan/core';
import { identityOf, readJson, type JsonArray, type JsonObject, type JsonValue } from './json.ts';
import type { ApplicationEntry, ManifestContent } from './types.ts';

/** One difference. Item positions in paths are those of the document that has the item. */
export type ManifestChange =
  | { readonly kind: 'added'; readonly path: string; readonly after: JsonValue }
  | { readonly kind: 'removed'; readonly path: string; readonly before: JsonValue }
  | {
      readonly kind: 'changed';
      readonly path: string;
      readonly before: JsonValue;
      readonly after: JsonValue;
    };

/** @returns differences in the order of the old document, followed by additions */
export function diffManifests(
  before: Pick<ManifestContent, 'bytes'>,
  after: Pick<ManifestContent, 'bytes'>,
): readonly ManifestChange[] {
  const changes: ManifestChange[] = [];
  const [old, now] = [split(before.bytes), split(after.bytes)];
  diffValues(old.rest, now.rest, '', changes);
  diffApplications(old.applications, now.applications, changes);
  return changes;
}

type Entry = Omit<ApplicationEntry, 'accepted'> & Partial<ApplicationEntry>;

function split(bytes: Uint8Array): { applications: Map<string, Entry>; rest: JsonObject } {
  const { applications = {}, ...rest } = readJson(bytes) as {
    applications?: Record<string, Entry>;
  };
  return { applications: new Map(Object.entries(applications)), rest };
}

/** Lists of digests tell a reviewer little, so each changed entry is summarized. */
function diffApplications(
  before: ReadonlyMap<string, Entry>,
  after: ReadonlyMap<string, Entry>,
  changes: ManifestChange[],
): void {
  const identity = ({ current, accepted = [], revisions, approved }: Entry): string =>
    identityOf([current, accepted, revisions, approved ?? revisions]);
  for (const [name, old] of before) {
    const one = { path: keyPath('applications', name), before: summaryOf(old, old) };
    const now = after.get(name);
    if (now === undefined) changes.push({ kind: 'removed', ...one });
    else if (identity(old) !== identity(now))
      changes.push({ kind: 'changed', ...one, after: changeOf(now, old) });
  }
  for (const [name, now] of after) {
    if (before.has(name)) continue;
    changes.push({ kind: 'added', path: keyPath('applications', name), after: summaryOf(now) });
  }
}

/** A rollback after a failed rollout changes nothing that a summary shows. */
function changeOf(now: Entry, old: Entry): string {
  const summary = summaryOf(now, old);
  if (summary !== summaryOf(old, old)) return summary;
  const digestsOf = ({ current, accepted = [], revisions }: Entry): string =>
    identityOf([current, accepted, revisions.toSorted()]);
  if (digestsOf(now) !== digestsOf(old)) return `${summary}, with other digests that begin alike`;
  const isReordered = identityOf(now.revisions) !== identityOf(old.revisions);
  return `${summary}, ${isReordered ? 'in another order' : 'with other approvals'}`;
}

/** Names every revision that `old` lacks, because a rollback could activate it later. */
function summaryOf({ current, accepted = [], revisions }: Entry, old?: Entry): string {
  const known = new Set([current, ...accepted, ...(old?.revisions ?? [])]);
  const added = revisions.filter((digest) => !known.has(digest));
  const parts = Object.entries({ current: [current], accepted, added })
    .filter(([, digests]) => digests.length > 0)
    .map(([label, digests]) => [label, ...digests.map((one) => one.slice(0, 8))].join(' '));
  return [...parts, `${revisions.length} kept`].join(', ');
}

function diffValues(
  before: JsonValue,
  after: JsonValue,
  path: string,
  changes: ManifestChange[],
): void {
  if (isArray(before) && isArray(after)) {
    if (path === 'owners') diffOwners(before, after, path, changes);
    else diffLists(before, after, path, changes);
  } else if (isObject(before) && isObject(after)) {
    diffMembers(before, after, (key) => keyPath(path, key), changes);
  } else if (identityOf(before) !== identityOf(after)) {
    changes.push({ kind: 'changed', path, before, after });
  }
}

function diffMembers(
  before: JsonObject,
  after: JsonObject,
  pathOf: (key: string) => string,
  changes: ManifestChange[],
): void {
  for (const key of Object.keys(before)) {
    const path = pathOf(key);
    const old = before[key];
    const now = after[key];
    if (old === undefined) continue;
    if (now === undefined) changes.push({ kind: 'removed', path, before: old });
    else diffValues(old, now, path, changes);
  }
  for (const key of Object.keys(after)) {
    const now = after[key];
    if (now === undefined || before[key] !== undefined) continue;
    changes.push({ kind: 'added', path: pathOf(key), after: now });
  }
}

function diffLists(
  before: JsonArray,
  after: JsonArray,
  path: string,
  changes: ManifestChange[],
): void {
  const unmatched = new Map<string, number>();
  for (const item of after) {
    const identity = identityOf(item);
    unmatched.set(identity, (unmatched.get(identity) ?? 0) + 1);
  }
  for (const [index, item] of before.entries()) {
    const identity = identityOf(item);
    const left = unmatched.get(identity) ?? 0;
    if (left > 0) unmatched.set(identity, left - 1);
    else changes.push({ kind: 'removed', path: itemPath(path, index), before: item });
  }
  for (const [index, item] of after.entries()) {
    const identity = identityOf(item);
    const left = unmatched.get(identity) ?? 0;
    if (left === 0) continue;
    unmatched.set(identity, left - 1);
    changes.push({ kind: 'added', path: itemPath(path, index), after: item });
  }
}

function diffOwners(
  before: JsonArray,
  after: JsonArray,
  path: string,
  changes: ManifestChange[],
): void {
  diffMembers(byName(before), byName(after), (name) => keyPath(path, name), changes);
}

function byName(owners: JsonArray): JsonObject {
  const members = Object.create(null) as Record<string, JsonValue>;
  for (const owner of owners) {
    const name = isObject(owner) ? owner['name'] : undefined;
    if (typeof name === 'string') members[name] = owner;
  }
  return members;
}

function isArray(value: JsonValue): value is JsonArray {
  return Array.isArray(value);
}
