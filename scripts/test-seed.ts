/** A vitest setup file that seeds property tests. WITAN_TEST_SEED selects another seed. */
import { readFileSync } from 'node:fs';
import { expect } from 'vitest';
// Imported, so that it runs once in a process that several test files share.
import './test-equality.ts';

// Loading fast-check for every test file would slow the suite down.
if (readFileSync(expect.getState().testPath ?? '', 'utf8').includes("from 'fast-check'")) {
  const { configureGlobal } = await import('fast-check');
  configureGlobal({ seed: Number(process.env['WITAN_TEST_SEED'] ?? 1) });
}
