/** What the build promises: nothing simulated on real hardware, notices, the same bytes again. */
import fs, {
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Metafile } from 'esbuild';
import { afterAll, describe, expect, it, vi } from 'vitest';
import { clusterId, Secret } from '@witan/core';
import type * as FloorKeeperPackage from '@witan/floor-keeper';
import { EtcdCluster, isEtcdInstalled } from '@witan/devcluster/servers';
import { bundledMeasurement } from '@witan/tee-sim';
import { skipUnless } from '@witan/testkit/needs';
import { buildInto } from '../../scripts/build/build.ts';
import { bundle, bundleAll } from '../../scripts/build/bundle.ts';
import { ENTRIES } from '../../scripts/build/entries.ts';
import { noticesOf } from '../../scripts/build/notices.ts';
import { programsOf } from '../../scripts/build/programs.ts';

const ROOT = join(import.meta.dirname, '../..');
const folder = mkdtempSync(join(tmpdir(), 'witan-build-'));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

function filesIn(directory: string): ReadonlyMap<string, string> {
  const names = globSync('**/*.*', { cwd: directory }).toSorted();
  return new Map(names.map((name) => [name, readFileSync(join(directory, name), 'utf8')]));
}

const needsEtcd = skipUnless(isEtcdInstalled, 'etcd is not installed');

describe('the build', () => {
  it('writes the same bytes again, and keeps a list of images with its programs', async () => {
    const [one, other] = [join(folder, 'one'), join(folder, 'deeper/other')];
    const images = join(one, 'images.json');
    mkdirSync(one);
    writeFileSync(images, '{}');
    await buildInto(ROOT, one);
    expect(existsSync(images)).toBe(false);
    const first = filesIn(one);
    writeFileSync(images, '{}');
    await buildInto(ROOT, one);
    expect(existsSync(images)).toBe(true);
    await buildInto(ROOT, other);
    expect(first.size).toBeGreaterThan(20);
    expect(first.get('output.schema.json')).toContain('"ClusterMembers"');
    expect(filesIn(other)).toEqual(first);
  });

  it('is measured with the Node version of the images in WITAN_IMAGES', async () => {
    const [built, list] = [join(folder, 'one'), join(folder, 'list.json')];
    if (!existsSync(built)) await buildInto(ROOT, built);
    const measure = (images: string): Promise<string> => {
      vi.stubEnv('WITAN_IMAGES', images);
      return bundledMeasurement('coordinator', built).finally(() => vi.unstubAllEnvs());
    };
    writeFileSync(list, '\uFEFF{ "node": "v99.0.0" }');
    const named = await measure(list);
    writeFileSync(join(built, 'images.json'), '{ "node": "v99.0.0" }');
    expect(named).toBe(await measure(''));
    writeFileSync(list, '{');
    await expect(measure(list)).rejects.toMatchObject({ code: 'TEESIM_PROGRAM_UNREADABLE' });
  });

  it('puts the same protocol of etcd into it, whichever of its files is read first', async () => {
    const { readFile } = fs;
    const pool = 'node_modules/etcd3/lib/connection-pool.js';
    const builtWith = async (late: string): Promise<ReadonlyMap<string, string>> => {
      const reading = vi.spyOn(fs, 'readFile').mockImplementation(((
        path: string,
        done: (error: Error | null, contents: Buffer) => void,
      ) => {
        setTimeout(() => readFile(path, done), path.endsWith(late) ? 50 : 0);
      }) as typeof readFile);
      try {
        const out = join(folder, late);
        await bundle(ROOT, out, { pool });
        return filesIn(out);
      } finally {
        reading.mockRestore();
      }
    };
    const found = await builtWith('kv.proto');
    expect(found.get('pool.js')).toContain('"RangeRequest"');
    expect(await builtWith('auth.proto')).toEqual(found);
  });

  it('has a floor keeper that reads and writes', needsEtcd, async () => {
    const keeper = 'packages/floor-keeper/src/index.ts';
    await bundle(ROOT, join(folder, 'keeper'), { keeper });
    const made = (await import(
      pathToFileURL(join(folder, 'keeper/keeper.js')).href
    )) as typeof FloorKeeperPackage;
    const etcd = await EtcdCluster.start();
    try {
      const certificatesPem = readFileSync(etcd.file('admin.pem'), 'utf8');
      const privateKeyPem = new Secret(readFileSync(etcd.file('admin.key')));
      const identity = { certificatesPem, privateKeyPem };
      const client = await made.etcdKeeper(etcd.settings, identity);
      const id = clusterId('ab'.repeat(32));
      const value = new Uint8Array([1, 2, 3]);
      await client.replace(id, '0', value);
      expect((await client.read(id)).value).toEqual(value);
      client.close();
    } finally {
      await etcd.stop();
    }
  });

  it('begins the command line without what its commands load', async () => {
    const { outputs } = await bundle(ROOT, join(folder, 'start'));
    const reached = new Set<string>();
    const follow = (path: string): void => {
      const output = outputs[path];
      if (output === undefined || reached.has(path)) return;
      reached.add(path);
      for (const found of output.imports) {
        if (found.kind === 'import-statement') follow(found.path);
      }
    };
    follow('bin/witan.js');
    const inputs = [...reached].flatMap((path) => Object.keys(outputs[path]?.inputs ?? {}));
    const outside = inputs.flatMap(
      (input) => /node_modules\/(@[^/]+\/)?[^/]+/.exec(input)?.[0] ?? [],
    );
    expect([...new Set(outside)]).toEqual(['node_modules/commander']);
  });

  it('keeps the simulated TEE out of programs for real hardware (I11)', async () => {
    const sound = await bundleAll(ROOT, join(folder, 'sound'));
    const { coordinator, initializer, ...others } = programsOf(sound);
    expect(coordinator?.files).toContain('bin/witan-coordinator.js');
    expect(initializer?.files).toContain('bin/witan-initializer.js');
    expect(others['simulated-coordinator']?.files).toContain('simulated/power.js');
    for (const program of ['coordinator', 'initializer']) {
      const planted = `packages/tee-sim/src/guests/${program}.ts`;
      const entries = { ...ENTRIES, [`bin/witan-${program}`]: planted };
      const metafile = await bundleAll(ROOT, join(folder, 'planted'), entries);
      expect(() => programsOf(metafile)).toThrow(`the ${program} for real hardware contains`);
    }
  });

  it('takes no package that states no licence', () => {
    const directory = join(folder, 'licences/node_modules/lonely');
    mkdirSync(directory, { recursive: true });
    writeFileSync(join(directory, 'package.json'), '{"name":"lonely","version":"1.0.0"}');
    writeFileSync(join(directory, 'index.js'), '// Does something.\n');
    const inputs = { 'node_modules/lonely/index.js': { bytesInOutput: 1 } };
    const output = { bytes: 1, imports: [], exports: [], inputs };
    const metafile: Metafile = { inputs: {}, outputs: { 'bin/a.js': output } };
    const notices = (): string => noticesOf(metafile, join(folder, 'licences'));
    expect(notices).toThrow('bundled packages that state no licence: lonely');
    writeFileSync(join(directory, 'index.js'), '// Copyright 2020 Somebody. Do as you like.\n');
    expect(notices()).toContain('lonely 1.0.0 (see below)\n\n// Copyright 2020 Somebody.');
    writeFileSync(join(directory, 'LICENSE'), 'The lonely licence\n');
    expect(notices()).toContain('lonely 1.0.0 (see below)\n\nThe lonely licence\n');
  });
});
