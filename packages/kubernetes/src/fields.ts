/** Typed access to parsed YAML. Every accessor validates, and every error gives the field path. */
import { isObject } from '@witan/core';
import { KubernetesError, clip } from './errors.ts';

/** A parsed YAML map. */
export type Fields = Readonly<Record<string, unknown>>;

/** A value with its path. */
export interface Located<Value = unknown> {
  readonly value: Value;
  /** Dotted, for error messages. */
  readonly path: string;
  /** Errors name only the type of the value, and of the fields in it. */
  readonly isSecret?: boolean;
}

/** The path of a child field. */
export function keyPath(path: string, key: string): string {
  const part = /^[A-Za-z0-9_-]+$/.test(key) ? key : JSON.stringify(clip(key));
  return path.endsWith(':') ? `${path} ${part}` : `${path}.${part}`;
}

/** The value of an optional field; null counts as absent, as it does for Kubernetes. */
export function field(parent: Located<Fields>, key: string): Located | undefined {
  const value = Object.hasOwn(parent.value, key) ? parent.value[key] : undefined;
  if (value === undefined || value === null) return undefined;
  const path = keyPath(parent.path, key);
  return parent.isSecret ? { value, path, isSecret: true } : { value, path };
}

/** @throws KubernetesError KUBERNETES_FIELD_MISSING */
export function requiredField(parent: Located<Fields>, key: string): Located {
  const found = field(parent, key);
  if (found !== undefined) return found;
  const path = keyPath(parent.path, key);
  throw new KubernetesError('KUBERNETES_FIELD_MISSING', {
    path,
    expected: 'a value',
    found: 'nothing',
  });
}

/** @throws KubernetesError KUBERNETES_FIELD_WRONG_TYPE */
export function asFields(located: Located): Located<Fields> {
  if (isObject(located.value)) return located as Located<Fields>;
  throw wrongType(located, 'a map');
}

/** @throws KubernetesError KUBERNETES_FIELD_WRONG_TYPE */
export function asList(located: Located): readonly Located[] {
  const { value, path } = located;
  if (!Array.isArray(value)) throw wrongType(located, 'a list');
  return value.map((item: unknown, index) => ({ value: item, path: `${path}[${index}]` }));
}

/** @throws KubernetesError KUBERNETES_FIELD_WRONG_TYPE */
export function asText(located: Located): string {
  if (typeof located.value === 'string') return located.value;
  throw wrongType(located, 'text (in quotes where it looks like a number or a boolean)');
}

/** The string `true` or `false`, as annotations write a boolean. */
export function asSwitch(located: Located): boolean {
  const text = asText(located);
  if (text !== 'true' && text !== 'false') throw invalid(located, '"true" or "false"');
  return text === 'true';
}

/** The keys and values of a mapping, each value with its path. */
export function membersOf(map: Located<Fields>): readonly (readonly [string, Located])[] {
  return Object.entries(map.value).map(([key, value]) => [
    key,
    { value, path: keyPath(map.path, key) },
  ]);
}

/** The items of an optional list field. */
export function optionalList(parent: Located<Fields>, key: string): readonly Located[] {
  const found = field(parent, key);
  return found === undefined ? [] : asList(found);
}

/** An error that shows the value found at a path. */
export function invalid(located: Located, expected: string): KubernetesError {
  const { path, value } = located;
  // A string that looks like a number, or is blank, is described as text.
  const isPlain = typeof value === 'string' && !/^[\d\s]*$/.test(value);
  const found = isPlain ? clip(value) : describe(value);
  return new KubernetesError('KUBERNETES_FIELD_INVALID', { path, expected, found });
}

function wrongType(located: Located, expected: string): KubernetesError {
  const found = located.isSecret ? describeType(located.value) : describe(located.value);
  return new KubernetesError('KUBERNETES_FIELD_WRONG_TYPE', {
    path: located.path,
    expected,
    found,
  });
}

/** Describes a value that may be a secret, without quoting it. */
export function describeType(value: unknown): string {
  if (typeof value === 'string') return 'text';
  return typeof value === 'number' || typeof value === 'boolean' ? typeof value : describe(value);
}

/** Describes a value for an error message. */
export function describe(value: unknown): string {
  if (value === null || value === undefined) return 'nothing';
  if (Array.isArray(value)) return 'a list';
  if (typeof value === 'object') return 'a map';
  if (typeof value === 'string') return `text ${JSON.stringify(clip(value))}`;
  return typeof value === 'number' || typeof value === 'boolean'
    ? `${typeof value} ${value}`
    : typeof value;
}

/** The objects in lists that may have any form. */
export function objectsIn(...lists: readonly unknown[]): readonly Fields[] {
  return lists.flat().filter(isObject);
}

/** All containers of a pod specification. By default, the init containers come first. */
export function containersOf(
  spec: Located<Fields>,
  order: 'init-first' | 'init-last' = 'init-first',
): readonly Located<Fields>[] {
  const lists = ['initContainers', 'containers'];
  if (order === 'init-last') lists.reverse();
  return lists.flatMap((list) => optionalList(spec, list).map(asFields));
}
