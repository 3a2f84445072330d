/** The reader of Kata's configuration files. */
import { expect, it } from 'vitest';
import { mergeToml, parseToml, type TomlValue } from '../../src/kata/toml.ts';
import { TOML_SAMPLE } from '../../testing/toml-sample.ts';

function plain(value: TomlValue): unknown {
  if (Array.isArray(value)) return value.map(plain);
  if (!(value instanceof Map)) return value;
  return Object.fromEntries([...value].map(([key, inner]) => [key, plain(inner)]));
}

it.each(['\n', '\r\n'])('reads every form, as Python’s tomllib does, with %j', (newline) => {
  expect(plain(parseToml(TOML_SAMPLE.replaceAll('\n', newline), 'f'))).toEqual({
    a: { 'b c': { d: [1000, -2500, 31, true, 'é\t"', 'C:\\x', { e: [], f: { g: 15 } }] } },
    long: 'one two""',
    raw: "a''b",
    t: { u: [{ v: 1 }, { w: {} }] },
  });
});

it('merges tables and replaces arrays', () => {
  const [base, dropIn] = [parseToml('t = { a = 1, b = [1] }', 'f'), parseToml('t.b = [2]', 'f')];
  expect(plain(mergeToml(base, dropIn))).toEqual({ t: { a: 1, b: [2] } });
});

it.each([
  'a = 1\na = 2',
  '[t]\n[t]',
  'a = 1\na.b = 2',
  'a = 1 b = 2',
  'a = [1 2]',
  'a = [',
  'a = 01',
  'a = "\\q"',
  'a = "\\UFFFFFFFF"',
  'a = "b\nc"',
  'a = 1979-05-27',
  'a = @TEMPLATE@',
  `a = ${'['.repeat(99)}${']'.repeat(99)}`,
  `${'a.'.repeat(99)}a = 1`,
])('refuses %j', (text) => {
  expect(() => parseToml(text, 'f')).toThrow(expect.objectContaining({ code: 'CLI_KATA_INVALID' }));
});
