/** Values that a chart generates survive an upgrade, and values that the user changes do not. */
import { utf8 } from '@witan/core';
import { describe, expect, it } from 'vitest';
import { planHeldValues } from '../src/secrets/rendered-values.ts';

const valuesOf = (texts: Readonly<Record<string, string>>): Map<string, Uint8Array> =>
  new Map(Object.entries(texts).map(([name, text]) => [name, utf8(text)]));
const pem = (body: string): string => `-----BEGIN KEY-----\n${body}\n-----END KEY-----\n`;

describe('the held values of a chart', () => {
  const first = { password: 'q8Zk31mPxa', key: pem('AAAA'), token: 'changed-by-user' };
  const second = { password: 'Lw0cT7bnRe', key: pem('BBBB'), token: 'changed-by-user' };

  it('are all imported by the first installation', () => {
    const plan = planHeldValues(valuesOf(first), valuesOf(second), []);
    expect(plan).toEqual({ values: valuesOf(first), kept: [], warnings: [] });
  });

  it('stay as they are in an upgrade, unless the user has set them', () => {
    expect(planHeldValues(valuesOf(first), valuesOf(second), Object.keys(first))).toEqual({
      values: valuesOf({ token: 'changed-by-user' }),
      kept: ['password', 'key'],
      warnings: [],
    });
  });

  it('get a warning where a fixed and a generated part are combined', () => {
    const withUrl = (texts: typeof first) =>
      valuesOf({ ...texts, url: `db://shop:${texts.password}@db` });
    const warningsWith = (stored: readonly string[]) =>
      planHeldValues(withUrl(first), withUrl(second), stored).warnings;
    expect(warningsWith(['password', 'url'])).toEqual([
      expect.stringMatching(/^url keeps its stored value/),
    ]);
    expect(warningsWith(['password'])).toEqual([
      expect.stringMatching(/^url is new and contains the generated password/),
    ]);
  });
});
