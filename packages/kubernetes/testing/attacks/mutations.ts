/** Every way to change one field of a request a little, each with the place of the change. */
import { isObject } from '@witan/core';

/** A changed request. */
export interface Mutant {
  /** Keys with dots between; `#` for any item of a list. */
  readonly place: string;
  readonly request: unknown;
}

/** A value in a request. */
export interface Field {
  readonly place: string;
  readonly value: unknown;
  /** The whole request with another value in this place. */
  readonly replace: (other: unknown) => unknown;
}

/** Where a host chooses the keys; messages have fields of their own. */
const MAPS = /\.(Annotations|Sysctl)$/;

/** Changes to one value that a host could try. */
function changesOf(value: unknown): readonly unknown[] {
  if (typeof value === 'boolean') return [!value];
  if (typeof value === 'number') return [value + 1];
  if (typeof value === 'string') return [`${value}x`, ''].filter((text) => text !== value);
  return value === null ? [{}] : [];
}

/** Each leaf changed, each item of a list and each key of a map left out, doubled or added. */
export function* mutantsOf(request: unknown): Generator<Mutant> {
  for (const field of fieldsOf(request)) yield* changed(field);
  yield* crossedMounts(request as Partial<Creation>);
}

interface Creation {
  readonly storages: readonly { readonly mount_point: string }[];
  readonly OCI: { readonly Mounts: readonly { readonly source: string; readonly type_: string }[] };
}

/**
 * Each bind mount with the source of another mount or storage, and each two with their sources
 * swapped. A storage that no mount uses any more is left out, so that it is not what is refused.
 */
function* crossedMounts(request: Partial<Creation>): Generator<Mutant> {
  const { OCI, storages = [] } = request;
  const binds = OCI?.Mounts.filter(({ type_ }) => type_ === 'bind').map(({ source }) => source);
  const sources = new Set([...(binds ?? []), ...storages.map(({ mount_point }) => mount_point)]);
  const replacing = (changes: Readonly<Record<string, string>>): unknown => {
    const Mounts = OCI?.Mounts.map((one) => ({
      ...one,
      source: changes[one.source] ?? one.source,
    }));
    const used = storages.filter(({ mount_point: point }) => {
      return changes[point] === undefined || Object.values(changes).includes(point);
    });
    return { ...request, storages: used, OCI: { ...OCI, Mounts } };
  };
  for (const own of binds ?? []) {
    for (const other of [...sources].filter((source) => source !== own)) {
      yield { place: 'OCI.Mounts.#.source of another', request: replacing({ [own]: other }) };
      if (own > other) continue;
      const swapped = replacing({ [own]: other, [other]: own });
      yield { place: 'OCI.Mounts.#.source swapped', request: swapped };
    }
  }
}

function* changed({ place, value, replace }: Field): Generator<Mutant> {
  for (const other of changesOf(value)) yield { place, request: replace(other) };
  if (Array.isArray(value)) {
    const list = value as readonly unknown[];
    yield { place: `${place} added`, request: replace([...list, list[0] ?? 'x']) };
    for (const index of list.keys()) {
      yield { place: `${place}.# removed`, request: replace(list.toSpliced(index, 1)) };
    }
  } else if (isObject(value) && MAPS.test(place)) {
    yield { place: `${place} added`, request: replace({ ...value, 'cdi.k8s.io/gpu': 'all' }) };
  }
}

/** A value and all values in it. */
export function* fieldsOf(
  value: unknown,
  place: string = '',
  replace: Field['replace'] = (other) => other,
): Generator<Field> {
  yield { place, value, replace };
  if (Array.isArray(value)) {
    const list = value as readonly unknown[];
    for (const [index, item] of list.entries()) {
      yield* fieldsOf(item, `${place}.#`, (other) => replace(list.with(index, other)));
    }
  } else if (isObject(value)) {
    for (const [key, item] of Object.entries(value)) {
      const inner = place === '' ? key : `${place}.${key}`;
      yield* fieldsOf(item, inner, (other) => replace({ ...value, [key]: other }));
    }
  }
}
