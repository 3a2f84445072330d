/**
 * The whole build: programs, SDK, the list of programs and the notices. Replaces what it wrote
 * before. A list of images stays as long as it is of the same programs.
 */
import { createHash } from 'node:crypto';
import { globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { bundleAll } from './bundle.ts';
import { sdkDeclarations } from './declarations.ts';
import { NOTICES_FILE, noticesOf } from './notices.ts';
import { PACKAGE_FILE, PROGRAMS_FILE, programsOf } from './programs.ts';

/** Directories that the bundler writes. */
const BUNDLED = ['bin', 'simulated', 'chunks', 'sdk'];

/** Written by `npm run images`. */
const IMAGES_FILE = 'images.json';

/** What was written. */
export interface BuildResult {
  readonly fileCount: number;
  readonly bytes: number;
}

/**
 * @param root the repository
 * @param out where to write
 */
export async function buildInto(root: string, out: string): Promise<BuildResult> {
  const types = await sdkDeclarations(root);
  const before = digestOf(out);
  for (const name of BUNDLED) {
    rmSync(join(out, name), { recursive: true, force: true });
  }
  mkdirSync(out, { recursive: true });
  const metafile = await bundleAll(root, out);
  if (digestOf(out) !== before) rmSync(join(out, IMAGES_FILE), { force: true });
  const written: Readonly<Record<string, string>> = {
    'sdk/index.d.ts': types,
    [PROGRAMS_FILE]: `${JSON.stringify(programsOf(metafile), undefined, 2)}\n`,
    [PACKAGE_FILE]: `${JSON.stringify({ type: 'module' })}\n`,
    [NOTICES_FILE]: noticesOf(metafile, root),
    'output.schema.json': readFileSync(join(root, 'packages/cli/schemas/output.json'), 'utf8'),
  };
  for (const [name, text] of Object.entries(written)) writeFileSync(join(out, name), text);
  const sizes = [
    ...Object.values(metafile.outputs).map(({ bytes }) => bytes),
    ...Object.values(written).map((text) => Buffer.byteLength(text)),
  ];
  return { fileCount: sizes.length, bytes: sizes.reduce((sum, size) => sum + size, 0) };
}

/** Of all bundled files, with their names. */
function digestOf(out: string): string {
  const hash = createHash('sha256');
  for (const file of globSync(`{${BUNDLED.join()}}/*.js`, { cwd: out }).toSorted()) {
    hash.update(`${file}\0`).update(readFileSync(join(out, file)));
  }
  return hash.digest('hex');
}
