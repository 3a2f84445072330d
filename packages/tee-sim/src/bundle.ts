/**
 * Detects whether this code runs from a bundle. In a bundle, `programs.json` lists the files that
 * each program loads. In the repository there is no bundle, and programs are run and measured from
 * source.
 */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { TeeSimError } from './errors.ts';

interface BundledProgram {
  readonly entry: string;
  readonly files: readonly string[];
}

/** A bundle on disk. */
export interface Bundle {
  /** The absolute directory that paths in `programs.json` are relative to. */
  readonly directory: string;
  /** @throws TeeSimError TEESIM_PROGRAM_UNKNOWN */
  readonly program: (name: string) => BundledProgram;
}

/**
 * @param directory the directory to look for `programs.json` in
 * @throws TeeSimError TEESIM_PROGRAM_UNREADABLE if the file exists but is corrupt
 */
export function readBundle(directory: string): Bundle | undefined {
  const path = join(directory, 'programs.json');
  if (!existsSync(path)) return undefined;
  let programs: Readonly<Record<string, BundledProgram>>;
  try {
    programs = JSON.parse(readFileSync(path, 'utf8')) as typeof programs;
  } catch (cause) {
    const message = 'the list of programs cannot be read; install the package again';
    throw new TeeSimError('TEESIM_PROGRAM_UNREADABLE', message, { fields: { path }, cause });
  }
  return {
    directory,
    program: (name) => {
      const found = programs[`simulated-${name}`];
      if (found !== undefined) return found;
      throw new TeeSimError('TEESIM_PROGRAM_UNKNOWN', {
        fields: { expected: Object.keys(programs).join(', '), found: `simulated-${name}` },
      });
    },
  };
}

/** Bundled files are one directory below `programs.json`, the same depth as this source file. */
export const BUNDLE: Bundle | undefined = readBundle(join(import.meta.dirname, '..'));
