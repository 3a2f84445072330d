/**
 * `npm run images`: builds the programs and makes the container images, without a container engine.
 * `--renew-lock` looks up Node and Debian's packages anew instead. See
 * docs/development/build-images.md.
 */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { readBase, renewBaseLock } from './base.ts';
import { makeImages } from './images.ts';
import { layerCache } from './layer.ts';
import { ImageProblem } from './problem.ts';

const root = join(import.meta.dirname, '../..');
const cache = join(root, 'node_modules/.cache/witan-images');
const USAGE = 'usage: npm run images [-- --renew-lock]';

async function main(argv: readonly string[]): Promise<number> {
  const [option, ...more] = argv;
  if (more.length > 0 || (option !== undefined && option !== '--renew-lock')) {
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
  const base = await readBase(root, join(cache, 'debian'));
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
