/** Reads endorsements from the files and directories that the user names. */
import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { CliError } from '../errors.ts';
import { STANDARD_STREAM } from '../stdio/streams.ts';
import { unusable } from '../bounded-input.ts';
import { mergeMaterial, readCachedMaterial, readMaterialFile, type Material } from './material.ts';

/** Maximum number of files per directory, and of paths. */
const FILES_MAX = 256;
const WHAT = 'endorsements';

/** Endorsements, and the directory entries that were not endorsements. */
export interface GatheredMaterial {
  readonly material: Material;
  /** Skipped paths. */
  readonly ignored: readonly string[];
}

/**
 * Reads all paths. An explicitly named file must be valid; an invalid file in a directory is
 * skipped and listed.
 * @throws CliError CLI_FILE_UNREADABLE
 */
export async function gatherEndorsements(paths: readonly string[]): Promise<GatheredMaterial> {
  const parts: Material[] = [];
  const ignored: string[] = [];
  if (paths.length > FILES_MAX) {
    throw unusable({ path: '', what: WHAT }, `at most ${FILES_MAX} paths`, String(paths.length));
  }
  for (const path of paths) {
    if (path === STANDARD_STREAM || !(await isDirectory(path))) {
      parts.push(await readMaterialFile(path, WHAT));
      continue;
    }
    const cache = join(path, 'content');
    const isCache =
      (await isDirectory(join(path, 'index'), true)) && (await isDirectory(cache, true));
    for (const file of await filesIn(isCache ? cache : path)) {
      try {
        parts.push(await (isCache ? readCachedMaterial : readMaterialFile)(file, WHAT));
      } catch (error) {
        if (!(error instanceof CliError)) throw error;
        ignored.push(file);
      }
    }
  }
  return { material: mergeMaterial(parts), ignored };
}

async function isDirectory(path: string, mayBeAbsent = false): Promise<boolean> {
  try {
    return (await stat(path)).isDirectory();
  } catch (cause) {
    if (mayBeAbsent) return false;
    const options = { fields: { what: WHAT, path }, cause };
    throw new CliError('CLI_FILE_UNREADABLE', 'the file cannot be read', options);
  }
}

async function filesIn(directory: string): Promise<readonly string[]> {
  const entries = await readdir(directory, { withFileTypes: true });
  const files = entries.filter((entry) => entry.isFile()).map(({ name }) => join(directory, name));
  if (files.length <= FILES_MAX) return files.toSorted();
  const source = { path: directory, what: WHAT };
  throw unusable(source, `at most ${FILES_MAX} files in a directory`, String(files.length));
}
