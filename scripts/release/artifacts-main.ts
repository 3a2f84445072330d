/**
 * Usage: artifacts-main.ts DIR. Builds the files of a release into DIR, and requires a fresh clone
 * to build the same bytes from the Debian packages among them.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { readBaseLock } from '../images/base-lock.ts';
import { BUILD_CACHE } from '../images/base.ts';

const root = join(import.meta.dirname, '../..');

function run(cwd: string, program: string, ...args: readonly string[]): void {
  execFileSync(program, args, { cwd, stdio: 'inherit' });
}

/** @returns the checksums of the files in `out`, in the format of `sha256sum` */
async function build(checkout: string, packages: string, out: string): Promise<string> {
  mkdirSync(out);
  run(checkout, 'npm', 'run', '-s', 'images', '--', '--packages', packages);
  for (const name of ['witan-images.tar', 'images.json', 'sbom']) {
    cpSync(join(checkout, 'dist', name), join(out, name), { recursive: true });
  }
  for (const { sha256 } of Object.values((await readBaseLock()).debian.packages)) {
    cpSync(join(packages, `${sha256}.deb`), join(out, 'debian', `${sha256}.deb`));
  }
  run(checkout, 'npm', 'pack', '--silent', '--pack-destination', out);
  return readdirSync(out, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
    .toSorted()
    .map((file) => `${hash('sha256', readFileSync(file))}  ${relative(out, file)}\n`)
    .join('');
}

const [directory] = process.argv.slice(2);
assert.ok(directory !== undefined, 'usage: artifacts-main.ts DIR');
const work = mkdtempSync(join(tmpdir(), 'witan-release-'));
try {
  const [first, clone] = [join(work, 'first'), join(work, 'clone')];
  const checksums = await build(root, join(root, BUILD_CACHE, 'debian'), first);
  run(root, 'git', '-c', 'advice.detachedHead=false', 'clone', '--quiet', '.', clone);
  assert.equal(await build(clone, join(first, 'debian'), join(work, 'second')), checksums);
  cpSync(first, directory, { recursive: true });
  writeFileSync(join(directory, 'SHA256SUMS'), checksums);
  console.log(`${checksums}Both builds have these checksums.`);
} finally {
  rmSync(work, { recursive: true, force: true });
}
