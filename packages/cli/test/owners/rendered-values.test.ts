/** Values that a chart generates survive an upgrade, and values that the user changes do not. */
import type { SecretStatus } from '@witan/client';
import { utf8 } from '@witan/core';
import { describe, expect, it } from 'vitest';
import { planImport, type HeldSources } from '../../src/commands/helm/held.ts';
import { generatedValueWarnings } from '../../src/secrets/rendered-values.ts';

const valuesOf = (texts: Readonly<Record<string, string>>): Map<string, Uint8Array> =>
  new Map(Object.entries(texts).map(([name, text]) => [name, utf8(text)]));
const pem = (body: string): string => `-----BEGIN KEY-----\n${body}\n-----END KEY-----\n`;

describe('the held values of a chart', () => {
  const first = { password: 'q8Zk31mPxa', key: pem('AAAA'), token: 'changed-by-user' };
  const second = { password: 'Lw0cT7bnRe', key: pem('BBBB'), token: 'changed-by-user' };

  it('are imported once if they are generated, and again when the user changes them', () => {
    const names = Object.keys(first);
    const run = (
      token: string,
      earlier: Pick<HeldSources, 'stored' | 'before' | 'areLeftOver'>,
    ) => {
      const offline = [valuesOf({ ...first, token }), valuesOf({ ...second, token })] as const;
      return planImport({ names, offline, inCluster: new Map(), ...earlier });
    };
    const installed = run('one', { stored: new Map(), before: {} });
    expect([...installed.values.keys()]).toEqual(names);
    const status = { version: 1 } as SecretStatus;
    const earlier = {
      stored: new Map(names.map((name) => [name, status])),
      before: Object.fromEntries(
        [...installed.digests].map(([name, digest]) => [name, { digest, version: 1 }]),
      ),
    };
    expect(run('one', earlier).values).toEqual(new Map());
    expect(run('two', earlier).values).toEqual(valuesOf({ token: 'two' }));
    // A reinstallation keeps the passwords of its data, and takes what the user supplies.
    const again = { ...earlier, before: {}, areLeftOver: true };
    expect(run('two', again).values).toEqual(valuesOf({ token: 'two' }));
  });

  it('get no warning if each is either generated or supplied', () => {
    for (const stored of [[], Object.keys(first)]) {
      expect(generatedValueWarnings(valuesOf(first), valuesOf(second), stored)).toEqual([]);
    }
  });

  it('get a warning where a fixed and a generated part are combined', () => {
    const withUrl = (texts: typeof first) =>
      valuesOf({ ...texts, url: `db://shop:${texts.password}@db` });
    const warningsWith = (stored: readonly string[]) =>
      generatedValueWarnings(withUrl(first), withUrl(second), stored);
    expect(warningsWith(['password', 'url'])).toEqual([
      expect.stringMatching(/^url keeps its stored value/),
    ]);
    expect(warningsWith(['password'])).toEqual([
      expect.stringMatching(/^url is new and contains the generated password/),
    ]);
  });
});
