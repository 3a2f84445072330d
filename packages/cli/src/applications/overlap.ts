/** The part of an application during a rollout, under which its old and its new pods work (I16). */
import { fieldsOf, isObject } from '@witan/core';
import { withFormer } from '../manifests/former-manifest.ts';
import type { Fields, Part, ServiceJson, WorkloadJson } from './parts.ts';

/**
 * Has every workload, Service, name, secret and call of both parts. Where the manifest allows only
 * one value, such as the target port of a Service, it has that of `preferred`.
 */
export function overlapOf(preferred: Part, other: Part): Part {
  return {
    workloads: joinMaps(preferred.workloads, other.workloads, joinWorkloads),
    meshWorkloads: joinMaps(preferred.meshWorkloads, other.meshWorkloads, (one, second) =>
      withoutRepeatedCalls(joinFields(one, second)),
    ),
    services: joinMaps(preferred.services, other.services, joinServices),
  };
}

function joinMaps<Key, Entry>(
  preferred: ReadonlyMap<Key, Entry>,
  other: ReadonlyMap<Key, Entry>,
  join: (one: Entry, second: Entry) => Entry,
): ReadonlyMap<Key, Entry> {
  // The order of `other` stays, so that a repeated rollout changes nothing.
  const joined = new Map(other);
  for (const [key, one] of preferred) {
    const second = other.get(key);
    joined.set(key, second === undefined ? one : join(one, second));
  }
  return joined;
}

function joinWorkloads(one: WorkloadJson, other: WorkloadJson): WorkloadJson {
  const referenceValues = withFormer(one.referenceValues, other.referenceValues);
  const joined = { ...joinFields(one, other), referenceValues };
  if ((one['ordinals'] ?? other['ordinals']) === undefined) return joined;
  const ranges = [fieldsOf(one['ordinals']), fieldsOf(other['ordinals'])] as const;
  const start = Math.min(...ranges.map(({ start: first = 0 }) => Number(first)));
  const ends = ranges.map(({ start: first = 0, count = 1 }) => Number(first) + Number(count));
  const ordinals = joinFields(...ranges);
  const range = { ...('start' in ordinals && { start }), count: Math.max(...ends) - start };
  return { ...joined, ordinals: { ...ordinals, ...range } };
}

/** Only a headless Service can have members. */
function joinServices(one: ServiceJson, other: ServiceJson): ServiceJson {
  const { members: _members, headless, ...rest } = other;
  return joinFields(one, headless === one['headless'] ? other : rest);
}

/** A Service can move between applications, but a call is in only one of the two lists. */
function withoutRepeatedCalls<Entry extends Fields>(entry: Entry): Entry {
  const { calls, externalCalls } = entry;
  if (!Array.isArray(calls) || !Array.isArray(externalCalls)) return entry;
  return { ...entry, externalCalls: externalCalls.filter((one) => !calls.includes(one)) };
}

function joinFields<Entry extends Fields>(one: Entry, other: Entry): Entry {
  const lists = Object.entries(one).flatMap(([field, list]) => {
    const second = other[field];
    if (!Array.isArray(list) || !Array.isArray(second)) return [];
    const keyed = (items: readonly unknown[]): ReadonlyMap<unknown, unknown> =>
      new Map(items.map((item) => [keyOf(field, item), item]));
    const items = joinMaps(keyed(list), keyed(second), (left, right) =>
      field === 'ports' ? joinFields(fieldsOf(left), fieldsOf(right)) : left,
    );
    return [[field, [...items.values()]] as const];
  });
  return { ...other, ...one, ...Object.fromEntries(lists) };
}

/** The value that is unique among the items of a list. */
function keyOf(field: string, item: unknown): unknown {
  if (isObject(item)) return item['port'] ?? item['name'];
  return field === 'targets' ? String(item).split(':')[0] : item;
}
