/** The parts of rendering a chart that need no Helm. */
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { rehash } from '../../src/commands/helm/render/bcrypt.ts';
import { resourcesOfCluster } from '../../src/commands/helm/render/discovery.ts';
import {
  documentsIn,
  filesOf,
  keysIn,
  withFields,
} from '../../src/commands/helm/render/documents.ts';
import { binaryOf } from '../../src/commands/helm/render/encodings.ts';
import { withLocalApi } from '../../src/commands/helm/render/local-api.ts';
import {
  fill,
  isDoubtful,
  isWhole,
  patternOf,
  randomPartsOf,
  widestPattern,
  type Pattern,
} from '../../src/commands/helm/render/patterns.ts';
import type { Steps } from '../../src/kubernetes/steps.ts';

const bytes = fc
  .noBias(fc.uint8Array({ minLength: 16, maxLength: 16 }))
  .map((one) => Buffer.from(one));
const ascii = (one: Buffer): string => binaryOf(one.map((byte) => 32 + (byte % 95)));
const GENERATORS = Object.entries({
  hex: bytes.map((one) => one.toString('hex')),
  base64: bytes.map((one) => one.toString('base64')),
  uuid: fc.noBias(fc.uuid({ version: 4 })),
  ascii: bytes.map(ascii),
  binary: bytes.map(binaryOf),
});
const RUNS = { numRuns: 500, endOnFailure: true };

/** As `generatedIn` does, looks at further renderings only in doubt. */
function sampled([one = '', ...others]: readonly string[]): Pattern {
  const first = patternOf(one, others[0] ?? '');
  return isDoubtful(first) ? widestPattern(one, others) : first;
}

const four = (random: fc.Arbitrary<string>): fc.Arbitrary<string[]> =>
  fc.array(random, { minLength: 4, maxLength: 4 });

describe('the random parts of a text', () => {
  it.each(GENERATORS)('are all of a generated value: %s', (_name, random) => {
    fc.assert(
      fc.property(four(random), (all) => isWhole(sampled(all))),
      RUNS,
    );
  });

  it.each(GENERATORS.slice(0, 4))('are found in a stored file: %s', (name, random) => {
    const file = (value: string, host: string): string => `port=1\nurl=db://app:${value}@${host}\n`;
    const property = fc.property(four(random), random, (all, stored) => {
      for (const host of name === 'ascii' ? ['first'] : ['first', 'another']) {
        const pattern = sampled(all.map((one) => file(one, host)));
        const parts = randomPartsOf(pattern, file(stored, 'first')).map(String);
        expect(fill(pattern, parts)).toBe(file(stored, host));
      }
    });
    fc.assert(property, RUNS);
  });

  it('do not include a setting that has been removed', () => {
    const pattern = patternOf('key=aaaaaaaa', 'key=bbbbbbbb');
    expect(randomPartsOf(pattern, 'key=cccccccc;tls=off')).toEqual(['cccccccc']);
  });

  it('do not include the order of lines, or the time', () => {
    expect(patternOf('a=1\nb=2\n# 10:00:01', 'b=2\na=1\n# 10:00:02').random).toEqual([]);
  });

  it('add up to the text, for any two texts', () => {
    const unit = fc.constantFrom('a', 'B1', '\n', '=', ':', '-----BEGIN A-----', '-----END A-----');
    const text = fc.string({ unit, maxLength: 12 });
    const property = fc.property(text, text, text, (one, other, stored) => {
      const pattern = patternOf(one, other);
      expect(fill(pattern, pattern.random)).toBe(one);
      expect(randomPartsOf(pattern, stored)).toHaveLength(pattern.random.length);
    });
    fc.assert(property, RUNS);
  });
});

describe('rendered documents', () => {
  it('keep any bytes in a Secret, also in a list with CRLF', () => {
    const secret = '{ apiVersion: v1, kind: Secret, metadata: { name: b }, data: { c: "" } }';
    const text = `kind: A\r\n--- # next\r\nkind: List\r\nitems: [${secret}]\r\n---\r\n# empty`;
    const documents = documentsIn([{ name: 'all', text }], 'a');
    const { id = '' } = keysIn(documents).get('a/b/c') ?? {};
    const property = fc.property(fc.uint8Array().map(binaryOf), (value) => {
      const again = documentsIn(filesOf(withFields(documents, new Map([[id, value]]))), 'a');
      expect([again.length, keysIn(again).get('a/b/c')?.text]).toEqual([2, value]);
    });
    fc.assert(property);
  });
});

describe('bcrypt', () => {
  it('agrees with a hash from libxcrypt', () => {
    const hash = '$2b$04$abcdefghijklmnopqrstuum174eFeoTj0DHmtuueFaS3Wde4P7wHG';
    expect(rehash(hash, binaryOf('pässword'))).toBe(hash);
    expect(rehash(hash, 'password')).not.toBe(hash);
  });
});

describe('the local API', () => {
  it('needs its token, and is read-only', async () => {
    const cluster = { version: 'v1.34.3', resources: [], release: undefined, find: () => [] };
    const answers = await withLocalApi(cluster, (url) =>
      Promise.all([
        fetch(`${url}/version`),
        fetch(new URL('/version', url)),
        fetch(`${url.slice(0, -1)}x/version`),
        fetch(`${url}/version`, { method: 'POST' }),
      ]),
    );
    expect(answers.map(({ status }) => status)).toEqual([200, 401, 401, 405]);
  });

  it('serves only kinds with plain names', async () => {
    const kinds = 'pods po v1 true Pod\ntoys a.test/v1 true Toy,b:{}\ntoys "a/v1 true Toy\n';
    const query = ([verb]: readonly string[]): Promise<object> =>
      Promise.resolve({ stdout: verb === 'api-versions' ? 'v1\na.test/v1\n"a/v1\n' : kinds });
    expect(await resourcesOfCluster({ query } as unknown as Steps)).toMatchObject([
      { kind: 'Pod' },
    ]);
  });
});
