/** A development cluster that was stopped with its files kept, and is started again (I2, I7). */
import { mkdtemp, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { run } from '@witan/cli';
import { EXAMPLE } from '@witan/devcluster';
import { DEV_COMMANDS } from '../src/dev/commands.ts';

let home = '';
const at = (...names: readonly string[]): string => join(home, ...names);

beforeAll(async () => {
  home = await mkdtemp(join(tmpdir(), 'witan-kept-'));
});

afterAll(async () => {
  await witan('dev', 'down');
  await rm(home, { recursive: true, force: true });
});

async function witan(
  ...argv: readonly string[]
): Promise<{ readonly code: number; readonly stdout: string; readonly stderr: string }> {
  let stdout = '';
  let stderr = '';
  const directory = argv[0] === 'dev' ? ['--directory', at('cluster')] : [];
  const code = await run({
    argv: [...argv, ...directory],
    env: { WITAN_CONFIG_HOME: at('config') },
    extraCommands: DEV_COMMANDS,
    stdout: (text) => {
      stdout += text;
    },
    stderr: (text) => {
      stderr += text;
    },
  });
  return { code, stdout, stderr };
}

/** Runs a command that has to succeed. */
async function done(...argv: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await witan(...argv);
  expect({ code, stderr }).toMatchObject({ code: 0 });
  return stdout;
}

/** Makes a manifest of the reference values as they are now. */
async function generate(...more: readonly string[]): Promise<string> {
  const values = ['--reference-values', at('cluster', 'reference-values.json')];
  const owner = ['--owner', at('keys', 'alice.pub.pem')];
  await done('generate', '-f', EXAMPLE, '--out', at('made'), ...values, ...owner, ...more);
  return at('made', 'manifest.json');
}

async function transitions(): Promise<readonly unknown[]> {
  const history = JSON.parse(await done('history', '--json')) as { transitions: unknown[] };
  return history.transitions;
}

interface Up {
  readonly clusterId: string;
  readonly endpoints: readonly string[];
  readonly waitsForOwners: boolean;
}

it('comes back with its data, owners and context once an owner hands in a share', async () => {
  const key = at('keys', 'alice.key.pem');
  const first = JSON.parse(await done('dev', 'up', '--slots', '1', '--json')) as Up;
  await done('owner', 'create', '--name', 'alice', '--out', at('keys'));
  await done('set', '--manifest', await generate(), '--owner-key', key);
  const history = await transitions();
  const contexts = await done('context', '--json');
  expect(await done('dev', 'down', '--keep-files')).toContain('witan dev up');

  // Bad input first: nothing of it may change what is kept.
  const other = await witan('dev', 'up', '--slots', '3');
  expect(other.stderr).toMatch(/DEVCLUSTER_KEPT_DIFFERS.*--replicas/s);
  const port = Number(first.endpoints[0]?.split(':')[1]);
  const taken = createServer().listen(port, '127.0.0.1');
  await new Promise((resolve) => taken.once('listening', resolve));
  const busy = await witan('dev', 'up');
  expect(busy.stderr).toMatch(new RegExp(`DEVCLUSTER_PORT_TAKEN.*witan-0.*${port}`, 's'));
  await new Promise((resolve) => taken.close(resolve));
  const hardware = at('cluster', 'tee', 'hierarchy.json');
  await rename(hardware, at('hierarchy.json'));
  const half = await witan('dev', 'up');
  expect(half.stderr).toMatch(/DEVCLUSTER_FILES_INCOMPLETE.*hierarchy\.json/s);
  await rename(at('hierarchy.json'), hardware);

  const said = await done('dev', 'up');
  const share = at('config', 'shares', first.clusterId, 'alice.share.jwe');
  expect(said).toContain(`witan recover --share ${share} --key alice.key.pem`);
  expect(await done('context', '--json')).toBe(contexts);
  await done('recover', '--share', share, '--key', key, '--wait', '60');
  expect(await transitions()).toEqual(history);
  await done('verify', '--manifest', at('made', 'manifest.json'));

  // Another build: the same files under other measurements, as after an update of the sources.
  await done('dev', 'down', '--keep-files');
  const values = at('cluster', 'reference-values.json');
  const before = await readFile(values, 'utf8');
  await writeFile(values, before.replaceAll(/"[0-9a-f]{96}"/g, `"${'5a'.repeat(48)}"`));
  const next = await done('dev', 'up');
  expect(next).toContain('witan generate --keep');
  const listed = JSON.parse(await readFile(values, 'utf8')) as { readonly coordinators: object[] };
  expect(listed.coordinators).toHaveLength(2);
  const manifest = await generate('--keep', at('made', 'manifest.json'));
  const approved = ['--manifest', manifest, '--owner-key', key];
  await done('recover', '--share', share, '--key', key, '--wait', '60', ...approved);
  expect(await transitions()).toHaveLength(2);

  await done('dev', 'down');
  expect((await witan('dev', 'status')).stderr).toContain('DEVCLUSTER_NOT_RUNNING');
}, 400_000);

it('stays up for its owners when one replica has lost its disk', async () => {
  const key = at('keys', 'alice.key.pem');
  const { clusterId } = JSON.parse(await done('dev', 'up', '--json')) as Up;
  await done('set', '--manifest', await generate('--any-cluster'), '--owner-key', key);
  await done('dev', 'down', '--keep-files');
  await rm(at('cluster', 'slots', 'witan-2', 'data'), { recursive: true });
  expect(await done('dev', 'up')).toContain('No sealed state on witan-2');
  const share = ['--share', at('config', 'shares', clusterId, 'alice.share.jwe'), '--key', key];
  await done('recover', ...share, '--accept-missing', 'witan-2', '--wait', '60');
}, 200_000);
