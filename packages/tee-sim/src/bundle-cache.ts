/**
 * Lets tests start programs from bundles. A Coordinator has a thousand source files, and loading
 * them takes more processor time than most tests do. The measurement is still that of the sources.
 */
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { BUNDLE } from './bundle.ts';
import { REPOSITORY_ROOT } from './programs.ts';

const BUNDLER = join(REPOSITORY_ROOT, 'scripts/test-bundle-main.ts');
/** Leaves out the fixtures of tests, and programs that change sources while they load them. */
const BUNDLED = /\/src\/(guests\/[\w-]+|work\/guest|main)\.ts$/;

const builds = new Map<string, Promise<unknown>>();

/**
 * The module to start for `entry`: its bundle if WITAN_TEST_BUNDLES names a directory, else itself.
 *
 * @param digest of the sources, if a test may change them
 */
export async function cachedEntry(
  entry: string,
  digest: Uint8Array = new Uint8Array(),
): Promise<string> {
  const directory = process.env['WITAN_TEST_BUNDLES'] ?? '';
  if (directory === '' || BUNDLE !== undefined || !BUNDLED.test(entry)) return entry;
  const out = join(directory, createHash('sha256').update(entry).update(digest).digest('hex'));
  if (!builds.has(out) && !existsSync(out))
    builds.set(out, promisify(execFile)(process.execPath, [BUNDLER, entry, out]));
  await builds.get(out);
  return join(out, 'main.mjs');
}
