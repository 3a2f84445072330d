/** A vitest global setup file; see packages/tee-sim/src/bundle-cache.ts. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** Gives each run a new directory, so that no bundle is outdated. @returns the teardown */
export function setup(): () => void {
  const directory = mkdtempSync(join(tmpdir(), 'witan-bundles-'));
  process.env['WITAN_TEST_BUNDLES'] ??= directory;
  return () => {
    rmSync(directory, { recursive: true, force: true });
  };
}
