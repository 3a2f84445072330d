/**
 * `npm run images`: builds the programs and makes the container images, without a container engine.
 * `--packages` names a directory with the pinned Debian packages, and `--renew-lock` pins the
 * current ones instead of building. See docs/development/build-images.md.
 */
import { spawnSync } from 'node:child_process';
import { join, resolve } from 'node:path';
import { BUILD_CACHE, readBase, renewBaseLock } from './base.ts';
import { makeImages } from './images.ts';
import { layerCache } from './layer.ts';
import { ImageProblem } from './problem.ts';

const root = join(import.meta.dirname, '../..');
const cache = join(root, BUILD_CACHE);
const USAGE = 'usage: npm run images [-- --renew-lock | --packages DIR]';

async function main(argv: readonly string[]): Promise<number> {
  const [option, packages = join(cache, 'debian')] = argv;
  if (argv.length > 0 && option !== ['--renew-lock', '--packages'][argv.length - 1]) {
    console.error(USAGE);
    return 2;
  }
  if (option === '--renew-lock') {
    const { node, debian } = await renewBaseLock(root);
    console.log(`node ${node.version}`);
    for (const [name, { version }] of Object.entries(debian.packages)) {
      console.log(`${name} ${version}`);
    }
    return 0;
  }
  // Always anew, so that no image has the programs of another day.
  const build = join(root, 'scripts/build/build-main.ts');
  const { status } = spawnSync(process.execPath, [build], { stdio: 'inherit' });
  if (status !== 0) return 1;
  const dist = join(root, 'dist');
  const base = await readBase(root, resolve(packages));
  const layers = layerCache(join(cache, 'layers'));
  const made = await makeImages({ root, dist, base, layers });
  for (const { name, digest, bytes } of made) {
    console.log(`${name}@${digest}  ${(bytes / 1e6).toFixed(1)} MB`);
  }
  console.log('in dist/images and dist/witan-images.tar, listed in dist/images.json');
  return 0;
}

try {
  process.exitCode = await main(process.argv.slice(2));
} catch (error) {
  if (!(error instanceof ImageProblem)) throw error;
  console.error(`${error.code}: ${error.message}`);
  process.exitCode = 1;
}
