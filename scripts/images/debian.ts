/**
 * Files out of Debian's packages, which apt fetches by name and version. A package is kept under
 * its SHA-256, so that later builds need neither apt nor a network.
 */
import { execFile } from 'node:child_process';
import { lstat, mkdir, mkdtemp, readFile, readdir, readlink, rename, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { RENEW, type BaseLock, type LockedPackage } from './base-lock.ts';
import { digestOf } from './layer.ts';
import { ImageProblem } from './problem.ts';
import type { TarEntry } from './tar.ts';

type Packages = Readonly<Record<string, LockedPackage>>;

const run = promisify(execFile);
/** SEV-SNP and TDX know no other. */
const ARCHITECTURE = 'amd64';

/** The locked files, with the paths that they have in their packages. */
export async function debianFiles(packages: Packages, cache: string): Promise<readonly TarEntry[]> {
  await mkdir(cache, { recursive: true });
  await fetchMissing(packages, cache);
  const entries = Object.entries(packages).map(async ([name, locked]) => {
    const file = join(cache, `${locked.sha256}.deb`);
    return withTemporary(tmpdir(), async (directory) => {
      await tool('dpkg-deb', ['--extract', file, directory]);
      return Promise.all(locked.files.map(async (path) => fileEntry(name, directory, path)));
    });
  });
  return (await Promise.all(entries)).flat();
}

/** Links are followed: an image has a file for each name that is used. */
async function fileEntry(name: string, directory: string, path: string): Promise<TarEntry> {
  try {
    const content = await readFile(await linkTarget(directory, path));
    return { path, mode: /\.so|bin\//.test(path) ? 0o755 : 0o644, content };
  } catch (cause) {
    throw new ImageProblem('FILE_UNUSABLE', {
      what: `${path} of Debian's package ${name}`,
      found: cause instanceof Error ? cause.message : String(cause),
      expected: 'a file, or a link to one, in this package',
      next: 'correct the list of files in base-lock.json',
    });
  }
}

/** Where a file of an unpacked package is; absolute links are meant from the package's own root. */
async function linkTarget(directory: string, path: string): Promise<string> {
  const place = join(directory, path);
  if (!(await lstat(place)).isSymbolicLink()) return place;
  return linkTarget(directory, resolve('/', dirname(path), await readlink(place)));
}

async function fetchMissing(packages: Packages, cache: string): Promise<void> {
  const missing: [string, LockedPackage][] = [];
  for (const [name, locked] of Object.entries(packages)) {
    if (!(await isKept(join(cache, `${locked.sha256}.deb`), locked))) missing.push([name, locked]);
  }
  if (missing.length === 0) return;
  const wanted = missing.map(([name, { version }]) => `${name}:${ARCHITECTURE}=${version}`);
  await withTemporary(cache, async (directory) => {
    const fetched = await download(wanted, directory);
    for (const [name, { version, sha256 }] of missing) {
      const found = fetched.find((one) => one.name === name);
      if (found?.sha256 !== sha256) {
        throw new ImageProblem('BASE_DIFFERS', {
          what: `Debian's package ${name} ${version}`,
          found: found === undefined ? 'nothing' : `SHA-256 ${found.sha256}`,
          expected: `SHA-256 ${sha256}, as base-lock.json says`,
          next: 'find out who changed the package or the lock file; do not use either until then',
        });
      }
      await rename(found.file, join(cache, `${sha256}.deb`));
    }
  });
}

async function isKept(file: string, { sha256 }: LockedPackage): Promise<boolean> {
  try {
    return digestOf(await readFile(file)) === `sha256:${sha256}`;
  } catch {
    return false;
  }
}

interface Fetched {
  readonly name: string;
  readonly version: string;
  readonly sha256: string;
  readonly file: string;
}

/** @param wanted packages as apt names them, with or without a version */
async function download(wanted: readonly string[], directory: string): Promise<readonly Fetched[]> {
  await tool('apt-get', ['download', '--quiet', ...wanted], directory);
  const files = (await readdir(directory)).filter((name) => name.endsWith('.deb'));
  return Promise.all(
    files.map(async (name) => {
      const file = join(directory, name);
      const fields = await tool('dpkg-deb', ['--showformat=${Package} ${Version}', '--show', file]);
      const [packageName = '', version = ''] = fields.split(' ');
      const sha256 = digestOf(await readFile(file)).slice('sha256:'.length);
      return { name: packageName, version, sha256, file };
    }),
  );
}

/**
 * The same packages in the versions that Debian's package mirror has now.
 *
 * @param osRelease file that says which release this machine has, hence its apt fetches
 */
export async function renewedPackages(
  { release, packages }: BaseLock['debian'],
  osRelease = '/etc/os-release',
): Promise<Packages> {
  const text = await readFile(osRelease, 'utf8').catch(() => '');
  const found = /^VERSION_CODENAME=(\w+)$/m.exec(text)?.[1];
  if (found !== release) {
    throw new ImageProblem('MACHINE_UNSUITED', {
      what: 'the release whose packages apt fetches here',
      found: found ?? `none in ${osRelease}`,
      expected: `Debian ${release}, as base-lock.json says`,
      next: 'renew the lock there, or name another release and its packages in base-lock.json',
    });
  }
  return withTemporary(tmpdir(), async (directory) => {
    const wanted = Object.keys(packages).map((name) => `${name}:${ARCHITECTURE}`);
    const fetched = await download(wanted, directory);
    const renewed = Object.entries(packages).map(([name, locked]) => {
      const found = fetched.find((one) => one.name === name);
      if (found === undefined) throw unavailable(name, 'apt-get download wrote no such file');
      return [name, { ...locked, version: found.version, sha256: found.sha256 }] as const;
    });
    return Object.fromEntries(renewed);
  });
}

async function withTemporary<T>(
  parent: string,
  use: (directory: string) => Promise<T>,
): Promise<T> {
  const directory = await mkdtemp(join(parent, 'witan-images-'));
  try {
    return await use(directory);
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

async function tool(name: string, options: readonly string[], cwd = '/'): Promise<string> {
  try {
    const { stdout } = await run(name, options, { cwd, env: { ...process.env, LC_ALL: 'C' } });
    return stdout;
  } catch (cause) {
    const { code, stderr = '' } = cause as { code?: string | number; stderr?: string };
    const errors = stderr.split('\n').filter((line) => line.startsWith('E: '));
    const said = code === 'ENOENT' ? `no program ${name} on this machine` : errors.join('; ');
    throw unavailable([name, ...options].join(' '), said === '' ? stderr.trim() : said);
  }
}

function unavailable(what: string, found: string): ImageProblem {
  return new ImageProblem('DEBIAN_UNAVAILABLE', {
    what,
    found,
    expected: 'the packages of base-lock.json, fetched by apt on a Debian machine',
    next:
      '`apt-get update` as root; if Debian has replaced a version, pass the debian directory of ' +
      `the release with --packages, or for new digests, ${RENEW}`,
  });
}
