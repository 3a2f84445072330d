/** Which files of `dist` each program loads: what images copy and simulated hardware measures. */
import type { Metafile } from 'esbuild';
import { GUEST_PRELOAD, PROGRAM_ENTRIES } from './entries.ts';
import { NOTICES_FILE } from './notices.ts';

/** A program in `programs.json`; paths are relative to `dist`. */
export interface BundledProgram {
  readonly entry: string;
  /** Sorted; the entry is among them. */
  readonly files: readonly string[];
}

/** The list itself, which simulated hardware reads. */
export const PROGRAMS_FILE = 'programs.json';

/** Says that the files are modules; without it Node 20 takes them for scripts. */
export const PACKAGE_FILE = 'package.json';

/** What only a simulated TEE has; hardware is never told to trust it (I11). */
const SIMULATION = /^packages\/(tee-sim|devcluster)\//;

/**
 * @param metafile the bundler's own list, with paths relative to `dist`
 * @throws Error where a program for real hardware has a module of the simulated TEE
 */
export function programsOf(metafile: Metafile): Readonly<Record<string, BundledProgram>> {
  const programs = Object.entries(PROGRAM_ENTRIES).map(([name, entry]) => {
    const files = loadedFiles(metafile, entry).add(PACKAGE_FILE).add(NOTICES_FILE);
    if (name === 'witan') {
      // It launches the others: a development cluster is made of all of them.
      for (const file of Object.keys(metafile.outputs)) files.add(file);
      files.add(PROGRAMS_FILE);
    }
    if (name.startsWith('simulated-')) {
      for (const file of loadedFiles(metafile, GUEST_PRELOAD)) files.add(file);
      files.add(PROGRAMS_FILE);
    }
    if (name === 'coordinator' || name === 'initializer') refuseSimulation(metafile, name, files);
    return [name, { entry, files: [...files].toSorted() }];
  });
  return Object.fromEntries(programs) as Readonly<Record<string, BundledProgram>>;
}

function refuseSimulation(metafile: Metafile, program: string, files: ReadonlySet<string>): void {
  const modules = [...files].flatMap((file) => Object.keys(metafile.outputs[file]?.inputs ?? {}));
  const found = modules.find((module) => SIMULATION.test(module));
  if (found !== undefined) throw new Error(`the ${program} for real hardware contains ${found}`);
}

/** The entry and every chunk that it loads, directly or not, at once or later. */
export function loadedFiles(metafile: Metafile, entry: string): Set<string> {
  const found = new Set<string>([entry]);
  for (const file of found) {
    const output = metafile.outputs[file];
    if (output === undefined) throw new Error(`the bundler did not write ${file}`);
    for (const { path, external } of output.imports) if (external !== true) found.add(path);
  }
  return found;
}
