/** Prerequisites of tests: external test data, programs and features of the machine. */
import { createHash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { resolve } from 'node:path';

const ROOT = resolve(import.meta.dirname, '../../..');
/** The value of WITAN_TEST_DATA that skips all tests of external data on purpose. */
const NONE = 'none';
/** The value that requires the public data, and skips the tests of unpublished data. */
const PUBLIC = 'public';

/** The list of the files that `npm run test-data` downloads. */
export const PUBLIC_DATA_INDEX: string = resolve(ROOT, 'test/data/index.json');

/** Each version of the index has its own directory, so tests never read an outdated cache. */
export function publicDataCache(): string {
  const digest = createHash('sha256').update(readFileSync(PUBLIC_DATA_INDEX)).digest('hex');
  return resolve(homedir(), '.cache/witan/test-data', digest.slice(0, 16));
}

function isPublished(name: string): boolean {
  const sources = JSON.parse(readFileSync(PUBLIC_DATA_INDEX, 'utf8')) as { files: object }[];
  const files = sources.flatMap((source) => Object.keys(source.files));
  return files.some((file) => `vectors/${file}/`.startsWith(`${name}/`));
}

/** Options for vitest's `describe` and `it`. `npm test` prints the reason of every skip. */
export interface SkipOptions {
  readonly skip: boolean;
  readonly meta: object;
}

/** Skips a test or suite, with `reason`, unless `isMet`. */
export function skipUnless(isMet: boolean, reason: string): SkipOptions {
  return { skip: !isMet, meta: isMet ? {} : { skipReason: reason } };
}

/** A file or directory of external test data. */
export interface TestData {
  readonly path: string;
  readonly exists: boolean;
  /** Skips a test or suite when the data is missing. */
  readonly needed: SkipOptions;
}

/**
 * Finds external test data where WITAN_TEST_DATA says; see docs/development/test-data.md.
 *
 * @throws Error when the variable requires data that is missing
 */
export function testData(
  name: string,
  directory: string = process.env['WITAN_TEST_DATA'] ?? '',
  cache: string = publicDataCache(),
): TestData {
  if (directory === PUBLIC && !existsSync(cache)) {
    throw new Error(`the public test data is not in ${cache}; run npm run test-data`);
  }
  const fallback = existsSync(resolve(ROOT, '../shared/vectors')) ? '../shared' : cache;
  const path = resolve(ROOT, directory === PUBLIC ? cache : directory || fallback, name);
  const exists = directory !== NONE && existsSync(path);
  if (!exists && !['', NONE, PUBLIC].includes(directory)) {
    throw new Error(`test data ${path} is missing; add it, or set WITAN_TEST_DATA=${NONE}`);
  }
  const reason =
    exists || isPublished(name)
      ? `test data ${name} is missing; see WITAN_TEST_DATA in CONTRIBUTING.md`
      : `test data ${name} is not published`;
  return { path, exists, needed: skipUnless(exists, reason) };
}
