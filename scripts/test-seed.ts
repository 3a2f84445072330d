/**
 * A vitest setup file that fixes the inputs of tests: the image list, and the seed of property
 * tests. WITAN_TEST_SEED selects another seed.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
// Imported, so that it runs once in a process that several test files share.
import './test-equality.ts';

// Otherwise the CLI would read `dist/images.json`, if the checkout has one.
process.env['WITAN_IMAGES'] = join(import.meta.dirname, '../test/support/no-images.json');

// Loading fast-check for every test file would slow the suite down.
if (readFileSync(expect.getState().testPath ?? '', 'utf8').includes("from 'fast-check'")) {
  const { configureGlobal } = await import('fast-check');
  configureGlobal({ seed: Number(process.env['WITAN_TEST_SEED'] ?? 1) });
}
