import { spawnSync } from 'node:child_process';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { buildInto } from '../../scripts/build/build.ts';
import { firewallRules } from '../../packages/initializer/src/mesh/firewall-rules.ts';
import { readBase, type Base } from '../../scripts/images/base.ts';
import { makeImages } from '../../scripts/images/images.ts';
import { layerCache } from '../../scripts/images/layer.ts';
import { ImageProblem } from '../../scripts/images/problem.ts';
import { root } from './fixture.ts';
import { readConfig, unpackImage } from './layout-reader.ts';

const cache = join(root, 'node_modules/.cache/witan-images');
/** Why images cannot be tried on this machine; undefined where they can. */
let obstacle: string | undefined;
let dist = '';

/** Debian's packages, unless they are neither kept here nor to be had. */
async function findBase(): Promise<Base | undefined> {
  if (process.getuid?.() !== 0) {
    obstacle = 'only root can enter the file system of an image';
    return undefined;
  }
  try {
    return await readBase(root, join(cache, 'debian'));
  } catch (error) {
    if (!(error instanceof ImageProblem) || error.code !== 'DEBIAN_UNAVAILABLE') throw error;
    obstacle = error.message;
    return undefined;
  }
}

/** The bundler wants to write below the repository. */
async function buildPrograms(base: Base): Promise<void> {
  await mkdir(cache, { recursive: true });
  dist = await mkdtemp(join(cache, 'test-'));
  await buildInto(root, dist);
  // Compressed layers are shared with `npm run images`, and stay for it.
  const layers = { ...layerCache(join(cache, 'layers')), prune: async () => Promise.resolve() };
  await makeImages({ root, dist, base, layers });
}

/** What a program says, and its exit code; it gets no environment but a path. */
function run(program: string, options: readonly string[]): string {
  // Where root's shell is that of another user, `chroot` is not on the path.
  const env = { PATH: `${process.env['PATH']}:/usr/sbin` };
  const { status, stdout, stderr } = spawnSync(program, options, { encoding: 'utf8', env });
  return `${stdout}${stderr}exit code ${status}`;
}

/** Starts an image as a container does: its files are all there is, and its user is not root. */
async function start(key: string, options: readonly string[]): Promise<string> {
  const place = join(dist, 'unpacked', key);
  await unpackImage(dist, key, place);
  const { config } = await readConfig(dist, key);
  const said = run('chroot', [
    `--userspec=${config.User}`,
    place,
    ...config.Entrypoint,
    ...options,
  ]);
  await rm(place, { recursive: true });
  return said;
}

describe('images of the real programs', () => {
  beforeAll(async () => {
    const base = await findBase();
    if (base !== undefined) await buildPrograms(base);
  });

  afterAll(async () => {
    if (dist !== '') await rm(dist, { recursive: true, force: true });
  });

  test.for([
    ['coordinator', 'Usage: witan-coordinator'],
    ['initializer', 'Usage: witan-initializer'],
    ['cli', 'Usage: witan'],
  ])('%s starts without a shell, as user 65532', async ([key = '', usage = ''], context) => {
    if (obstacle !== undefined) context.skip(obstacle);
    const said = await start(key, ['--help']);
    expect(said).toMatch(new RegExp(`^${usage} [^]*exit code 0$`));
  });

  test('every tool finds its libraries in the image', async (context) => {
    if (obstacle !== undefined) context.skip(obstacle);
    const { libraries, tools } = await readBase(root, join(cache, 'debian'));
    const place = join(dist, 'tools');
    for (const { path, mode, content = '' } of [...libraries, ...tools]) {
      await mkdir(dirname(join(place, path)), { recursive: true });
      await writeFile(join(place, path), content, { mode });
    }
    const programs = tools.filter(({ path }) => path.includes('bin/'));
    expect(programs.map(({ path }) => path)).toContain('sbin/dmsetup');
    for (const { path, mode } of programs) {
      expect(mode).toBe(0o755);
      const loader = '/lib64/ld-linux-x86-64.so.2';
      expect(run('chroot', [place, loader, '--list', `/${path}`])).toMatch(/exit code 0$/);
    }
    // In a new network namespace. The image has no /etc/protocols or /etc/services for nft to read.
    const rules = firewallRules(
      { udpIn: [8125], udpOut: [123], evidence: false, metrics: false },
      false,
    );
    const nft = ['--net', 'chroot', place, '/usr/sbin/nft', rules];
    expect(run('unshare', nft)).toMatch(/exit code 0$/);
  });
});
