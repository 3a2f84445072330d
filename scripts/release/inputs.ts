/**
 * Finds the files that can change the result of a scenario. A file too many costs a rerun, and one
 * too few hides a failure, so every string that looks like a path counts as a dependency.
 */
import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';

/** Where the search for a scenario's files starts. Paths are relative to the repository. */
export interface Inputs {
  readonly entries: readonly string[];
  /** Inputs whose references are not followed, because they list other scenarios. */
  readonly lists?: readonly string[];
}

/** Every npm script starts with it. */
const SETUP = 'scripts/setup.mjs';
const MODULE = /\.(ts|mjs|js)$/;
const PAGE = /\.md$|^docs\//;
const COMMENT_LINE = /^\s*(\/\/|\/?\*).*$/gm;
const STRING = /(?<=['"`])(?:[\w@./*-]|\$\{[^}]*\})+(?=['"`])/g;
const MODULE_IN_SHELL = /[\w-]+\.(?:ts|mjs)\b/g;
const WILDCARD = /\$\{[^}]*\}|\*+/;

/** The directory whose modules may read a data file. It is empty if any module may. */
function areaOf(file: string): string {
  // The scripts name their tables, so those need no area.
  if (/^scripts\/.*\.json$/.test(file)) return file;
  return /^(?:(?:packages|chaos|test)\/[^/]+(?:\/test)?|\.ci|\.github)\//.exec(file)?.[0] ?? '';
}

/** The working tree at one moment, with uncommitted changes and without ignored files. */
export class Snapshot {
  readonly #digests = new Map<string, string>();
  readonly #sources = new Map<string, string>();
  /** The module for each import of a workspace package. */
  readonly #exports = new Map<string, string>();
  /** The files at or below each path. */
  readonly #below = new Map<string, string[]>();
  readonly #references = new Map<string, readonly string[]>();
  readonly #dataByArea: ReadonlyMap<string, readonly string[]>;
  readonly #files: readonly string[];

  constructor(root: string) {
    const list = ['ls-files', '-z', '--cached', '--others', '--exclude-standard'];
    const listed = execFileSync('git', list, { cwd: root, encoding: 'utf8', maxBuffer: 2 ** 26 });
    for (const file of listed.split('\0').toSorted()) {
      const stats = statSync(join(root, file), { throwIfNoEntry: false });
      if (stats?.isFile()) this.#add(file, readFileSync(join(root, file)), stats.mode);
    }
    this.#files = [...this.#digests.keys()];
    const data = this.#files.filter((file) => !MODULE.test(file) && !PAGE.test(file));
    this.#dataByArea = Map.groupBy(data, areaOf);
  }

  /** The sorted input files. Without `inputs`, or if one of them is gone, every file is one. */
  files(inputs?: Inputs): readonly string[] {
    if (inputs === undefined) return this.#files;
    const { entries, lists = [] } = inputs;
    const common = [SETUP, ...(this.#dataByArea.get('') ?? [])];
    const found = new Set([...entries, ...lists, ...common]);
    const areas = new Set<string>();
    for (const file of found) {
      if (!this.#digests.has(file)) return this.#files;
      if (PAGE.test(file) || file.endsWith('package.json') || lists.includes(file)) continue;
      for (const other of this.#referencesOf(file)) found.add(other);
      const area = areaOf(file);
      if (!areas.has(area)) for (const other of this.#dataByArea.get(area) ?? []) found.add(other);
      areas.add(area);
    }
    return this.#files.filter((file) => found.has(file));
  }

  /** Covers the name, content and executable bit of each input file. */
  digest(inputs?: Inputs): string {
    const digests = this.files(inputs).map((file) => this.#digests.get(file));
    return hash('sha256', digests.join());
  }

  #add(file: string, content: Buffer, mode: number): void {
    this.#digests.set(file, hash('sha256', `${file} ${mode & 0o100} ${hash('sha256', content)}`));
    if (MODULE.test(file) || file.endsWith('.sh')) this.#sources.set(file, content.toString());
    for (let path = file; path !== '.'; path = dirname(path)) {
      if (!this.#below.has(path)) this.#below.set(path, []);
      this.#below.get(path)?.push(file);
    }
    if (!file.endsWith('/package.json')) return;
    const { name, exports = {} } = JSON.parse(content.toString()) as {
      name: string;
      exports?: Record<string, string | { default: string }>;
    };
    for (const [path, target] of Object.entries(exports)) {
      const module = typeof target === 'string' ? target : target.default;
      this.#exports.set(join(name, path), join(dirname(file), module));
    }
  }

  #referencesOf(file: string): readonly string[] {
    const known = this.#references.get(file);
    if (known !== undefined) return known;
    const source = (this.#sources.get(file) ?? '').replaceAll(COMMENT_LINE, '');
    const texts = new Set(source.match(MODULE.test(file) ? STRING : MODULE_IN_SHELL));
    // The product names pages in its messages, but reads neither them nor its tests.
    const isProduct = /^packages\/[^/]+\/src\//.test(file);
    const references = [...texts]
      .flatMap((text) => this.#resolve(file, text))
      .filter((other) => !isProduct || !(PAGE.test(other) || other.endsWith('.test.ts')));
    this.#references.set(file, references);
    return references;
  }

  #resolve(from: string, text: string): readonly string[] {
    const exported = this.#exports.get(text);
    if (exported !== undefined) return [exported];
    const hasExtension = /\.(ts|mjs|js|md|json)$/.test(text);
    const parts = text.replace(/^[./]+(?=.*\.)/, '').split(WILDCARD);
    const hasName = /\w/.test(parts.join('').replace(/\.\w+$/, ''));
    if (!hasName || !(hasExtension || text.includes('/'))) return [];
    const paths = [join(dirname(from), text), text].map((path) => path.replace(/\/$/, ''));
    const exact = paths.flatMap((path) => this.#below.get(path) ?? []);
    if (!hasExtension) return exact.filter((file) => !PAGE.test(file));
    if (exact.length > 0 && !text.endsWith('.md')) return exact;
    // The rest of the path is computed. A bare name is a page, or is in the same area.
    const places = text.includes('/') ? [''] : [areaOf(from), 'docs/'];
    const literals = parts.map((part) => part.replaceAll('.', '[.]'));
    const pattern = new RegExp(`(^|/)${literals.join('.*')}$`);
    const ending = parts.at(-1) ?? '';
    return this.#files
      .filter((file) => file.endsWith(ending) && pattern.test(file))
      .filter((file) => places.some((place) => file.startsWith(place)));
  }
}
