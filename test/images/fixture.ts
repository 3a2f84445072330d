/** A small `dist` and a small base, from which images are made in a moment. */
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { Base } from '../../scripts/images/base.ts';
import { makeImages, type ImageSources, type MadeImage } from '../../scripts/images/images.ts';
import { layerCache } from '../../scripts/images/layer.ts';

export const root: string = join(import.meta.dirname, '../..');

interface Temporary extends AsyncDisposable {
  readonly path: string;
}

/** A directory that goes with the scope. */
export async function temporary(): Promise<Temporary> {
  const path = await mkdtemp(join(tmpdir(), 'witan-images-test-'));
  return {
    path,
    [Symbol.asyncDispose]: async () => rm(path, { recursive: true, force: true }),
  };
}

const BASE: Base = {
  lock: {
    node: { version: '1.2.3', sha256: 'ab'.repeat(32), licenceSha256: 'cd'.repeat(32) },
    debian: {
      release: 'bookworm',
      packages: {
        'libstdc++6': { version: '1+deb1', sha256: '', licence: 'GPL-3.0-or-later', files: [] },
        dmsetup: { version: '2', sha256: '', licence: 'GPL-2.0-only', isTool: true, files: [] },
      },
    },
  },
  libraries: [{ path: 'lib/libc.so.6', mode: 0o755, content: Buffer.from('library') }],
  tools: [{ path: 'sbin/dmsetup', mode: 0o755, content: Buffer.from('tool') }],
  node: [{ path: 'usr/local/bin/node', mode: 0o755, content: Buffer.from('node') }],
};

/** Text as the bundler writes it: one module of ours, one of an npm package. */
export const PROGRAM = `// packages/coordinator/src/main.ts
// node_modules/pino/lib/proto.js
`;

const PROGRAMS = {
  coordinator: 'bin/coordinator.js',
  initializer: 'bin/initializer.js',
  witan: 'bin/witan.js',
  'simulated-coordinator': 'simulated/coordinator.js',
  'simulated-initializer': 'simulated/initializer.js',
};

/**
 * Makes all images of small programs.
 *
 * @param dist where to put everything
 * @param texts of programs by their path, where they differ from `PROGRAM`
 */
export async function makeSmallImages(
  dist: string,
  texts: Readonly<Record<string, string>> = {},
): Promise<readonly MadeImage[]> {
  const programs = Object.entries(PROGRAMS).map(([name, entry]) => {
    return [name, { entry, files: [entry, 'package.json'] }] as const;
  });
  const files = Object.values(PROGRAMS).map((file) => [file, texts[file] ?? PROGRAM] as const);
  const all = [
    ...files,
    ['package.json', '{}'] as const,
    ['programs.json', JSON.stringify(Object.fromEntries(programs))] as const,
  ];
  for (const [file, text] of all) {
    await mkdir(dirname(join(dist, file)), { recursive: true });
    await writeFile(join(dist, file), text);
  }
  return makeImages(smallSources(dist));
}

/** Sources with a small base, for programs that are there already. */
export function smallSources(dist: string): ImageSources {
  return { root, dist, base: BASE, layers: layerCache(join(dist, 'cache')) };
}
