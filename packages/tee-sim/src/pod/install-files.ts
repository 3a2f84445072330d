/**
 * The output of `witan install --simulated`: keys for a Secret and the images' reference values.
 */
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { toHex } from '@witan/core';
import { BUNDLE, readBundle } from '../bundle.ts';
import { measureProgram } from '../daemon/measure.ts';
import { TeeSimError } from '../errors.ts';
import { PLATFORMS } from '../hardware/products.ts';
import { loadOrCreateHierarchy } from '../hierarchy/store.ts';
import { loadOrCreateTdxRoot } from '../hierarchy/tdx-store.ts';
import { REPOSITORY_ROOT } from '../programs.ts';

/** Text files of the Secret, and reference values without a configuration. */
export interface InstallFiles {
  readonly files: Readonly<Record<string, string>>;
  readonly coordinatorValues: readonly Readonly<Record<string, unknown>>[];
  readonly workloadValues: readonly Readonly<Record<string, unknown>>[];
}

const PRODUCT = 'Genoa';

/**
 * @param request files of the Secret in use, so that its keys and fingerprints stay
 * @throws TeeSimError TEESIM_STATE_CORRUPT, TEESIM_PROGRAM_UNREADABLE
 */
export async function simulatedInstallFiles(request: {
  readonly previousSecret?: Readonly<Record<string, string>>;
}): Promise<InstallFiles> {
  const directory = mkdtempSync(join(tmpdir(), 'witan-keys-'));
  try {
    for (const [name, text] of Object.entries(request.previousSecret ?? {})) {
      writeFileSync(join(directory, basename(name)), text, { mode: 0o600 });
    }
    const { rootFingerprint } = loadOrCreateHierarchy(directory, PRODUCT);
    loadOrCreateTdxRoot(directory);
    const names = readdirSync(directory).toSorted();
    const files = names.map((name) => [name, readFileSync(join(directory, name), 'utf8')]);
    const valuesOf = async (program: string): Promise<Readonly<Record<string, unknown>>> => ({
      tee: 'snp',
      products: [PRODUCT],
      minimumTcb: PLATFORMS[PRODUCT].tcb,
      developmentRoots: [rootFingerprint],
      measurement: [await bundledMeasurement(program)],
    });
    return {
      files: Object.fromEntries(files) as Readonly<Record<string, string>>,
      coordinatorValues: [await valuesOf('coordinator')],
      workloadValues: [await valuesOf('initializer')],
    };
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

/**
 * Launch digest of a bundled program on one processor, in hex, as a guest with its image has it.
 *
 * @param directory of the bundle; default: the running one, or that which the checkout has built
 * @throws TeeSimError TEESIM_PROGRAM_UNREADABLE, TEESIM_PROGRAM_UNKNOWN
 */
export async function bundledMeasurement(
  program: string,
  directory: string = BUNDLE?.directory ?? join(REPOSITORY_ROOT, 'dist'),
): Promise<string> {
  const bundle = readBundle(directory);
  if (bundle === undefined) {
    const message = 'the programs of the images are not built; run `npm run images`';
    throw new TeeSimError('TEESIM_PROGRAM_UNREADABLE', message, { fields: { path: directory } });
  }
  const spec = { name: program, root: directory, ...bundle.program(program) };
  return toHex((await measureProgram(spec, 1, nodeOfImages(directory))).digest);
}

/** The images' own Node.js; that of this process where none were made. */
function nodeOfImages(directory: string): string | undefined {
  const path = process.env['WITAN_IMAGES'] || join(directory, 'images.json');
  if (!existsSync(path)) return undefined;
  try {
    return (JSON.parse(readFileSync(path, 'utf8').trim()) as { readonly node?: string }).node;
  } catch (cause) {
    const message = 'the image list is invalid; pass the images.json that npm run images wrote';
    throw new TeeSimError('TEESIM_PROGRAM_UNREADABLE', message, { fields: { path }, cause });
  }
}
