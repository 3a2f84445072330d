/** Resolves `-f` to input files by kubectl's rules, and chooses their output paths. */
import { readdir, readFile, realpath, stat } from 'node:fs/promises';
import { basename, dirname, extname, join, parse, relative, resolve } from 'node:path';
import { DEPLOYMENT_CHARACTERS_MAX, type DeploymentFile } from '@witan/kubernetes';
import { INITDATA_ANNOTATION } from '@witan/manifest';
import { CliError, wrongOption } from '../errors.ts';
import { decodeText, exists, readInput } from '../files.ts';

const WHAT = 'deployment';
/** Extensions that kubectl reads in directories; an explicitly named file may have any. */
const EXTENSIONS: readonly string[] = ['.json', '.yaml', '.yml'];

/** A directory with one of these files is a kustomize source. */
const KUSTOMIZATION = /^kustomization(\.ya?ml)?$/i;

/** A file that was read. */
export interface InputFile extends DeploymentFile {
  /** Real path, with symlinks resolved; undefined for standard input. */
  readonly path: string | undefined;
  /** Preferred path under `--out`. */
  readonly output: string;
  /** File mode, also applied to the output, because the file may contain Secrets. */
  readonly mode: number;
}

type FoundFile = Omit<InputFile, 'text' | 'mode'>;

/** Options that select the input files. */
export interface InputOptions {
  /** Files, directories, or `-` for standard input. */
  readonly file: readonly string[];
  readonly recursive?: boolean;
  /** Witan's own files and directories, which are skipped in directories. */
  readonly own: readonly string[];
}

/** @throws CliError CLI_FILE_UNREADABLE, CLI_USAGE */
export async function readDeployment(options: InputOptions): Promise<readonly InputFile[]> {
  const found = new Map<string, FoundFile>();
  for (const name of options.file) {
    for (const file of await expand(name, options)) {
      const key = file.path ?? '-';
      if (!found.has(key)) found.set(key, file);
    }
  }
  const files: InputFile[] = [];
  let size = 0;
  for (const file of found.values()) {
    const bytes = await readInput(file.path ?? '-', WHAT);
    const text = decodeText(bytes, file.name, WHAT);
    const isJson = file.path === undefined && text.trimStart().startsWith('{');
    const output = isJson ? 'deployment.json' : file.output;
    const mode = file.path === undefined ? 0o600 : (await stat(file.path)).mode & 0o777;
    files.push({ ...file, text, output, mode });
    size += text.length;
    // The deployment parser rejects larger input, so stop reading.
    if (size > DEPLOYMENT_CHARACTERS_MAX) break;
  }
  return files;
}

async function expand(name: string, options: InputOptions): Promise<readonly FoundFile[]> {
  if (name === '-') return [{ name: 'standard input', path: undefined, output: 'deployment.yaml' }];
  if (/^https?:\/\//.test(name)) {
    const expected =
      'a file, a directory or -; pipe what is elsewhere: curl … | witan generate -f -';
    const fields = { option: '--file', expected, found: name };
    throw wrongOption(fields);
  }
  const matching = (await exists(name)) ? [] : await filesLike(name);
  if (matching.length > 0) {
    return (await Promise.all(matching.map((one) => expand(one, options)))).flat();
  }
  const status = await stat(name).catch((cause: unknown) => {
    const fields = { what: WHAT, path: name };
    throw new CliError('CLI_FILE_UNREADABLE', 'the file cannot be read', { fields, cause });
  });
  if (!status.isDirectory()) {
    return [{ name, path: await realpath(name), output: basename(name) }];
  }
  const paths = await filesIn(name, options);
  if (paths.length === 0) {
    const expected = `files that end in ${EXTENSIONS.join(', ')}; --recursive looks further down`;
    const fields = { what: WHAT, path: name, expected, found: 'none' };
    throw new CliError('CLI_FILE_UNREADABLE', 'the directory has no deployment', { fields });
  }
  const directory = basename(resolve(name));
  return await Promise.all(
    paths.map(async (path) => ({
      name: path,
      path: await realpath(path),
      output: join(directory, relative(name, path)),
    })),
  );
}

/** Expands `*` and `?` in the last path component, which Windows shells do not. */
async function filesLike(pattern: string): Promise<readonly string[]> {
  const directory = dirname(pattern);
  const expression = basename(pattern)
    .replaceAll(/[^\w*?]/g, String.raw`\$&`)
    .replaceAll('*', '.*')
    .replaceAll('?', '.');
  const names = /[*?]/.test(pattern) ? await readdir(directory).catch(() => []) : [];
  const matching = names.filter((name) => new RegExp(`^${expression}$`, 's').test(name));
  return matching.toSorted().map((name) => join(directory, name));
}

/** In the order of names. */
async function filesIn(directory: string, options: InputOptions): Promise<readonly string[]> {
  const paths: string[] = [];
  const entries = await readdir(directory, { withFileTypes: true });
  if (entries.some(({ name }) => KUSTOMIZATION.test(name))) {
    const expected = `manifests; kubectl kustomize ${directory} | witan generate -f -`;
    const fields = { what: WHAT, path: directory, expected, found: 'a kustomization' };
    throw new CliError(
      'CLI_FILE_UNREADABLE',
      'the directory has a kustomization instead of plain manifests',
      { fields },
    );
  }
  for (const entry of entries.toSorted((left, right) => (left.name < right.name ? -1 : 1))) {
    const path = join(directory, entry.name);
    if (options.own.some((own) => resolve(own) === resolve(path))) continue;
    if (entry.isDirectory()) {
      if (options.recursive === true) paths.push(...(await filesIn(path, options)));
    } else if (EXTENSIONS.includes(extname(entry.name)) && (await stat(path)).isFile()) {
      paths.push(path);
    }
  }
  return paths;
}

/** Output directory that a second run over the same files skips. */
const OWN_DIRECTORY = 'witan-made';

/** Where to write without --out: one file's result goes to the current directory. */
export async function defaultOutput(given: readonly string[]): Promise<string> {
  const [name = '-'] = given;
  const isFile = given.length === 1 && name !== '-';
  return isFile && !(await stat(name).catch(() => undefined))?.isDirectory() ? '.' : OWN_DIRECTORY;
}

/**
 * Chooses each output path: the file's own name under `out`, numbered on a collision.
 * @param areProtected true without --out: input files, and files that no earlier run wrote, are not
 *   overwritten
 */
export async function outputPaths(
  files: readonly InputFile[],
  out: string,
  areProtected: boolean,
): Promise<readonly string[]> {
  const directory = await realpath(out).catch(() => resolve(out));
  const inputs = new Set(areProtected ? files.map(({ path }) => path) : []);
  // Some file systems are case-insensitive.
  const taken = new Set(['manifest.json', 'initdata']);
  const isTaken = async (name: string): Promise<boolean> => {
    const key = name.toLowerCase();
    if (taken.has(key) || /^initdata[/\\]/.test(key)) return true;
    const path = join(directory, name);
    return inputs.has(path) || (areProtected && (await isOfOthers(path, INITDATA_ANNOTATION)));
  };
  const paths: string[] = [];
  for (const { output } of files) {
    const { dir, name, ext } = parse(output);
    let free = output;
    for (let number = 2; await isTaken(free); number += 1) {
      free = join(dir, `${name}-${number}${ext}`);
    }
    taken.add(free.toLowerCase());
    paths.push(join(out, free));
  }
  return paths;
}

/** Whether the file exists and lacks the marker of files that Witan generates. */
export async function isOfOthers(path: string, mark: string): Promise<boolean> {
  return (await exists(path)) && !(await readFile(path, 'latin1')).includes(mark);
}
