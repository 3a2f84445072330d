/** Fills the cache of public test data from pinned commits of other repositories. */
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { CONVERSIONS } from './conversions.ts';

const FILE_BYTES_MAX = 16 * 1024 * 1024;
const GIT_TIMEOUT_MS = 600_000;

interface Input {
  readonly path: string;
  readonly sha256: string;
}

/** One repository of `index.json`. */
export interface Source {
  readonly repository: string;
  readonly commit: string;
  readonly license: string;
  /** By their path below `vectors`. */
  readonly files: Readonly<
    Record<string, { readonly from: readonly Input[]; readonly convert?: string }>
  >;
}

/** Where the files come from, and where they go. */
export interface DownloadOptions {
  /** A URL or directory with the repositories at `OWNER/NAME`. */
  readonly mirror: string;
  /** Is replaced. Its sibling `sha256` keeps the downloads. */
  readonly directory: string;
  readonly log: (line: string) => void;
}

/** A failure that the user can correct. */
export class DownloadError extends Error {}

/** Writes `directory` completely or not at all, and contacts a source only for missing files. */
export function download(sources: readonly Source[], options: DownloadOptions): void {
  const { mirror, directory, log } = options;
  const store = join(dirname(directory), 'sha256');
  mkdirSync(store, { recursive: true });
  const scratch = mkdtempSync(`${directory}.partial-`);
  try {
    for (const source of sources) {
      const inputs = Object.values(source.files).flatMap(({ from }) => from);
      const missing = inputs.filter(({ sha256 }) => !isStored(store, sha256));
      const action = missing.length > 0 ? 'downloading' : 'cached';
      log(`${source.repository} (${source.license}): ${action}`);
      if (missing.length > 0) {
        const read = fetchCommit(
          `${mirror}/${source.repository}`,
          source.commit,
          join(scratch, source.commit),
        );
        for (const input of missing) writeFileSync(join(store, input.sha256), read(input));
      }
      writeFiles(source, store, join(scratch, 'data/vectors'));
    }
    if (existsSync(directory)) renameSync(directory, join(scratch, 'previous'));
    renameSync(join(scratch, 'data'), directory);
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
}

/** Returns a reader of verified files. Without a checkout, no filter or line ending applies. */
function fetchCommit(url: string, commit: string, gitDirectory: string): (input: Input) => Buffer {
  const git = (args: readonly string[], nextStep: string): Buffer => {
    const { status, stdout, stderr, error } = spawnSync(
      'git',
      ['--git-dir', gitDirectory, ...args],
      {
        env: { ...process.env, GIT_TERMINAL_PROMPT: '0' },
        maxBuffer: FILE_BYTES_MAX,
        timeout: GIT_TIMEOUT_MS,
      },
    );
    if (status === 0) return stdout;
    throw new DownloadError(
      `git ${args[0]} failed: ${error?.message ?? stderr.toString().trim()}\n${nextStep}`,
    );
  };
  git(['init', '--quiet', '--bare'], 'Install git, and check that the cache is writable.');
  git(
    ['fetch', '--quiet', '--depth=1', '--no-tags', '--', url, commit],
    `Run the command again, or pass a --mirror that has the commit ${commit}.`,
  );
  return ({ path, sha256 }) => {
    const nextStep = 'Check its entry in test/data/index.json.';
    const bytes = git(['cat-file', 'blob', `${commit}:${path}`], nextStep);
    const found = digestOf(bytes);
    if (found === sha256) return bytes;
    throw new DownloadError(`${path} has the SHA-256 ${found}, expected ${sha256}\n${nextStep}`);
  };
}

function writeFiles({ files }: Source, store: string, directory: string): void {
  for (const [name, { from, convert = 'none' }] of Object.entries(files)) {
    const conversion = CONVERSIONS[convert];
    if (conversion === undefined) {
      throw new DownloadError(
        `unknown conversion ${convert}; use one of ${Object.keys(CONVERSIONS).join(', ')}`,
      );
    }
    if (name.split('/').includes('..')) throw new DownloadError(`${name} must not contain ".."`);
    const path = join(directory, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, conversion(...from.map(({ sha256 }) => readFileSync(join(store, sha256)))));
  }
}

function isStored(store: string, sha256: string): boolean {
  const path = join(store, sha256);
  return existsSync(path) && digestOf(readFileSync(path)) === sha256;
}

function digestOf(bytes: Buffer): string {
  return createHash('sha256').update(bytes).digest('hex');
}
