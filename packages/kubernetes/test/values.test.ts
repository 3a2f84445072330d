/** The fast functions on documents' values agree with the general ones. */
import { isDeepStrictEqual } from 'node:util';
import { inKeyOrder } from '@witan/core';
import { load } from 'js-yaml';
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { canonicalJson } from '../src/canonical-json.ts';
import { isSameValue } from '../src/yaml/same-value.ts';
import { VALUE_SCHEMA, YAML_OPTIONS } from '../src/yaml/schema.ts';

function values(): readonly unknown[] {
  const scalars = [null, undefined, 0, -0, 1, '1', '', true, Number.NaN];
  const maps: readonly unknown[] = [
    {},
    { a: undefined },
    { b: undefined },
    { a: 1, b: [{ d: 1, c: 2 }] },
    { b: [{ c: 2, d: 1 }], a: 1 },
    { b: 1, 10: 2, 9: 3, B: 4 },
    { 0: 1, length: 1 },
    JSON.parse('{"z": 1, "__proto__": {"b": 1, "a": 2}}'),
    JSON.parse('{"z": 1, "__proto__": {}}'),
  ];
  const all = [...scalars, ...maps, [], [1, 2], [2, 1]];
  return [...all, ...all.map((one) => [one]), ...all.map((one) => ({ key: one }))];
}

describe('the values of documents', () => {
  it('are compared as isDeepStrictEqual compares them', () => {
    const all = (): readonly unknown[] => [...values(), new Date(0), new Date(1), new Set([1])];
    const pairs = all().flatMap((left) => all().map((right) => [left, right] as const));
    expect(pairs.filter((pair) => isSameValue(...pair) !== isDeepStrictEqual(...pair))).toEqual([]);
  });

  it('have the canonical JSON that a sorting replacer gives', () => {
    const expected = values().map((value) => `${JSON.stringify(value, inKeyOrder, 2)}\n`);
    expect(values().map(canonicalJson)).toEqual(expected);
  });

  it('are the same in both parsers, whatever character a plain scalar starts with', () => {
    const starts = '~-+._0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ'.split('');
    const ends = '|1|.5|x1F|ull|ULL|es|rue|alse|n|o|ff|inf|.inf|nan'.split('|');
    const scalars = ['', ...starts.flatMap((start) => ends.map((end) => start + end))];
    const lines = scalars.filter((one) => one !== '-').map((one, at) => `k${at}: ${one}\n`);
    const text = lines.join('');
    expect(load(text, { schema: VALUE_SCHEMA })).toEqual(parse(text, YAML_OPTIONS));
  });
});
