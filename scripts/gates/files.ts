/**
 * Lists and reads the files of a source tree. Follows the working tree, not git's index, so that a
 * new file is checked before it is added.
 */
import { existsSync, globSync, readdirSync, readFileSync } from 'node:fs';
import { basename, dirname, join, relative, sep } from 'node:path';

const ignoredDirectories: ReadonlySet<string> = new Set([
  'node_modules',
  '.git',
  '.witan',
  'coverage',
  'dist',
  'tmp',
]);

/** Every file below `root`, relative to it, sorted; generated and installed ones left out. */
export function listFiles(root: string, directory: string = root): readonly string[] {
  const files: string[] = [];
  for (const entry of readdirSync(directory, { withFileTypes: true })) {
    const path = join(directory, entry.name);
    if (entry.isDirectory()) {
      if (!ignoredDirectories.has(entry.name)) files.push(...listFiles(root, path));
    } else if (entry.isFile()) {
      files.push(relative(root, path).split(sep).join('/'));
    }
  }
  return files.sort();
}

/** Whether a file is our own TypeScript or JavaScript, not generated. */
export function isSource(file: string): boolean {
  return /\.(ts|mts|mjs|js)$/.test(file) && !isGenerated(file);
}

/** Whether a file is written by a tool; such files are compared, not judged. */
export function isGenerated(file: string): boolean {
  const directories = [
    'packages/protocol/src/',
    'packages/kubernetes/src/policy/gen/',
    'packages/cli/src/gen/',
    'packages/coordinator/src/gen/',
    'packages/initializer/src/gen/',
  ];
  const isPage = /^docs\/reference\/(annotations|cli|environment|errors)\.md$/.test(file);
  return isPage || directories.some((directory) => file.startsWith(directory));
}

/** Packages by name, which is that of their folder: the product, and what proves it. */
export function listPackages(root: string): ReadonlyMap<string, string> {
  const found = globSync('{packages,chaos,test}/*/package.json', { cwd: root });
  const folders = found.map((path) => dirname(path).split(sep).join('/'));
  folders.sort((a, b) => (basename(a) < basename(b) ? -1 : 1));
  return new Map(folders.map((folder) => [basename(folder), folder]));
}

/** The part of a package that a file belongs to; undefined outside of packages. */
export function placeOf(
  packages: ReadonlyMap<string, string>,
  file: string,
): { readonly name: string; readonly folder: string; readonly part: string } | undefined {
  const [top, name = '', part = ''] = file.split('/');
  const folder = packages.get(name);
  return folder === `${top}/${name}` ? { name, folder, part } : undefined;
}

/** UTF-8 text of a file of the tree. */
export function readText(root: string, file: string): string {
  return readFileSync(join(root, file), 'utf8');
}

/** Parsed JSON of a file of the tree, or undefined where it does not exist. */
export function readJson(root: string, file: string): unknown {
  return existsSync(join(root, file)) ? JSON.parse(readText(root, file)) : undefined;
}
