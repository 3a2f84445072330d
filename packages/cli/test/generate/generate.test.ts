/** How `witan generate` reads files and says what it did. */
import { execFile } from 'node:child_process';
import { existsSync, readdirSync } from 'node:fs';
import { chmod, mkdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { testData } from '@witan/testkit/needs';
import { Desk, type Said } from '../support/desk.ts';
import { VALUES, WORKLOAD } from '../../testing/reference-values.ts';

const IMAGE = `registry.example.com/app@sha256:${'1'.repeat(64)}`;
const INITIALIZER = `registry.example.com/initializer@sha256:${'2'.repeat(64)}`;

const pod = (name: string, runtimeClass = 'kata-qemu-snp', image = IMAGE): string =>
  `apiVersion: v1\nkind: Pod\nmetadata:\n  name: ${name}\nspec:\n` +
  `  runtimeClassName: ${runtimeClass}\n  containers:\n  - name: app\n    image: ${image}\n`;

interface Report {
  readonly manifest: string;
  readonly deployment: string;
  readonly deployments: readonly string[];
  readonly workloads: readonly { readonly name: string }[];
  readonly outside: readonly string[];
  readonly warnings: readonly string[];
}

interface Manifest {
  readonly coordinators: readonly { readonly hostData: string }[];
  readonly owners: readonly { readonly name: string }[];
  readonly updateThreshold: number;
  readonly workloads: Readonly<
    Record<string, { readonly referenceValues: readonly { readonly hostData: string }[] }>
  >;
}

let desk: Desk;

beforeEach(async () => {
  desk = await Desk.open();
  await desk.write('values.json', VALUES);
  await desk.witan(['owner', 'create', '--name', 'alice', '--out', desk.directory]);
});

afterEach(async () => {
  await desk.close();
});

async function run(...more: readonly string[]): Promise<Said> {
  const values = more.includes('--reference-values')
    ? []
    : ['--reference-values', desk.path('values.json')];
  const owner = more.includes('--keep') ? [] : ['--owner', desk.path('alice.pub.pem')];
  const out = ['--out', desk.path('made')];
  const policy = more.includes('--policy') ? [] : ['--no-policy'];
  const given = more.filter((one) => one !== '--policy');
  return await desk.witan(['generate', ...values, ...owner, ...out, '--json', ...policy, ...given]);
}

async function generate(...more: readonly string[]): Promise<Report> {
  const said = await run('--initializer-image', INITIALIZER, ...more);
  expect(said).toMatchObject({ code: 0 });
  return JSON.parse(said.stdout) as Report;
}

async function made(...path: readonly string[]): Promise<Manifest> {
  return JSON.parse(await desk.read(...path)) as Manifest;
}

describe('files', () => {
  it('may be several, in directories too, as for kubectl', async () => {
    await mkdir(desk.path('k8s', 'more'), { recursive: true });
    for (const name of ['b.yaml', 'a.yml', 'notes.txt', 'more/c.yaml']) {
      await desk.write(`k8s/${name}`, pod(basename(name).charAt(0)));
    }
    await desk.write('k8s/d.json', JSON.stringify({ apiVersion: 'v1', kind: 'ConfigMap' }));
    const last = await desk.write('last', pod('last'));
    const flat = await generate('-f', desk.path('k8s'), '-f', last, '-f', last);
    expect(flat.workloads.map(({ name }) => name)).toEqual(['a', 'b', 'last']);
    const files = ['k8s/a.yml', 'k8s/b.yaml', 'k8s/d.json', 'last'];
    expect(flat.deployments).toEqual(files.map((name) => desk.path('made', name)));
    const deep = await generate('-f', desk.path('k8s'), '-R');
    expect(deep.workloads.map(({ name }) => name)).toEqual(['a', 'b', 'c']);
    expect(await desk.read('made', 'k8s', 'more', 'c.yaml')).toContain(INITIALIZER);
  });

  it('may be a pattern, which the shells of Windows leave to programs', async () => {
    await mkdir(desk.path('k8s'));
    for (const name of ['b.yaml', 'a.yaml', 'a-yaml', 'c.yml']) {
      await desk.write(`k8s/${name}`, pod(`${name.charAt(0)}${name.length}`));
    }
    const { workloads } = await generate('-f', desk.path('k8s', '?.yaml'));
    expect(workloads.map(({ name }) => name)).toEqual(['a6', 'b6']);
    const none = await run('-f', desk.path('k8s', '*.json'));
    expect(none).toMatchObject({ code: 2, stderr: expect.stringContaining('*.json') as unknown });
  });

  it('of one name do not replace each other, nor the manifest', async () => {
    const files = ['one/app.yaml', 'two/app.yaml', 'manifest.json'];
    for (const name of files) {
      await mkdir(join(desk.path(name), '..'), { recursive: true });
      await desk.write(name, pod(name.replace(/\W.*/, '')));
    }
    await chmod(desk.path('one/app.yaml'), 0o600);
    const { deployments } = await generate(...files.flatMap((name) => ['-f', desk.path(name)]));
    // There may be Secrets in it.
    expect((await stat(desk.path('made', 'app.yaml'))).mode & 0o777).toBe(0o600);
    const names = ['app.yaml', 'app-2.yaml', 'manifest-2.json'];
    expect(deployments).toEqual(names.map((name) => desk.path('made', name)));
    for (const name of names) expect(await desk.read('made', name)).toContain(INITIALIZER);
    expect(Object.keys((await made('made', 'manifest.json')).workloads)).toHaveLength(3);
  });

  it('are replaced where --out says so, and never without it', async () => {
    const { stdout } = await inDirectory(['-f', 'web.yaml'], pod('web'));
    expect((JSON.parse(stdout) as Report).deployment).toBe('web-2.yaml');
    expect(await desk.read('web.yaml')).toBe(pod('web'));
    expect(await desk.read('web-2.yaml')).toContain('witan-initializer');
    // What an earlier run has written is replaced.
    expect((await inDirectory(['-f', 'web.yaml'], pod('web'))).stdout).toBe(stdout);
    const again = await inDirectory(['-f', 'web-2.yaml'], pod('web'));
    expect((JSON.parse(again.stdout) as Report).deployment).toBe('web-2-2.yaml');
    await generate('-f', desk.path('web.yaml'), '--out', desk.directory);
    expect(await desk.read('web.yaml')).toContain('witan-initializer');
  });

  it('of others in the current directory are left alone', async () => {
    await mkdir(desk.path('app'));
    await desk.write('app/web.yaml', pod('web'));
    const { stdout } = await inDirectory(['-f', 'app/web.yaml'], pod('mine'));
    const { deployment, manifest } = JSON.parse(stdout) as Report;
    expect({ deployment, manifest }).toEqual({
      deployment: 'web-2.yaml',
      manifest: 'manifest.json',
    });
    expect(await desk.read('web.yaml')).toBe(pod('mine'));
    await writeFile(desk.path('manifest.json'), '{"name":"my web app"}');
    const refused = inDirectory(['-f', 'app/web.yaml'], pod('mine'));
    await expect(refused).rejects.toThrow('give --out another directory');
    expect(await desk.read('manifest.json')).toBe('{"name":"my web app"}');
  });

  it('name Coordinators that pods can reach, or are refused (exit 2)', async () => {
    await desk.write('web.yaml', pod('web'));
    const given = await run('-f', desk.path('web.yaml'), '--coordinator-endpoint', 'http://witan');
    expect(given).toMatchObject({ code: 2 });
    expect(given.stderr).toContain('found=http://witan');
    await desk.write('values.json', { ...VALUES, coordinatorEndpoints: ['witan'] });
    const read = await run('-f', desk.path('web.yaml'));
    expect(read).toMatchObject({ code: 2 });
    expect(read.stderr).toContain('path=coordinatorEndpoints');
  });

  it('come from standard input too, and leave what is there alone', async () => {
    const own = { 'deployment.yaml': pod('mine'), 'manifest.json': '{"name":"my web app"}' };
    for (const [name, text] of Object.entries(own)) await writeFile(desk.path(name), text);
    const { stdout } = await inDirectory(['-f', '-'], pod('web'));
    expect((JSON.parse(stdout) as Report).deployment).toBe('witan-made/deployment.yaml');
    expect(await desk.read('witan-made', 'deployment.yaml')).toContain('witan-initializer');
    for (const [name, text] of Object.entries(own)) expect(await desk.read(name)).toBe(text);
  });

  it('are found in a directory where Witan has files of its own', async () => {
    await rm(desk.path('values.json'));
    await desk.write('witan-simulated-tee.json', { apiVersion: 'v1', kind: 'Secret' });
    const first = await inDirectory(['-f', '.', '-R'], pod('web'));
    const report = JSON.parse(first.stdout) as Report;
    expect(report.deployments).toEqual([join('witan-made', basename(desk.directory), 'web.yaml')]);
    const second = await inDirectory(['-f', '.', '-R'], pod('web'));
    expect(JSON.parse(second.stdout)).toEqual(report);
  });

  it('are not those from which kustomize makes them (exit 2)', async () => {
    await mkdir(desk.path('base'));
    await desk.write('base/kustomization.yaml', 'resources: [web.yaml]\n');
    await desk.write('base/web.yaml', pod('web'));
    const said = await run('-f', desk.path('base'));
    expect(said.code).toBe(2);
    expect(said.stderr).toContain('kubectl kustomize');
  });

  it.each([
    ['a byte-order mark', (text: string) => Buffer.from(`\ufeff${text}`)],
    ['UTF-16', (text: string) => Buffer.from(`\ufeff${text}`, 'utf16le')],
    [
      'UTF-16 the other way round',
      (text: string) => Buffer.from(`\ufeff${text}`, 'utf16le').swap16(),
    ],
    ['UTF-16 without a mark', (text: string) => Buffer.from(text, 'utf16le')],
  ])('may be saved with %s, reference values too', async (_what, encode) => {
    await desk.write('web.yaml', pod('web'));
    await generate('-f', desk.path('web.yaml'));
    const expected = await desk.read('made', 'manifest.json');
    await writeFile(desk.path('web.yaml'), encode(pod('web')));
    await writeFile(desk.path('values.json'), encode(JSON.stringify(VALUES)));
    await generate('-f', desk.path('web.yaml'));
    expect(await desk.read('made', 'manifest.json')).toBe(expected);
  });

  it.each([
    [
      'another encoding',
      (): Buffer => Buffer.from('kind: Pod\n# caf\xe9\n', 'latin1'),
      'at line 2',
    ],
    [
      'a template of Helm',
      (): Buffer => Buffer.from('kind: {{ .Values.kind }}: x\n'),
      'helm template',
    ],
  ])('with %s are refused with what to do (exit 2)', async (_what, bytes, words) => {
    await writeFile(desk.path('web.yaml'), bytes());
    const said = await run('-f', desk.path('web.yaml'));
    expect(said.code).toBe(2);
    expect(said.stderr).toContain(words);
  });

  it.each(['https://example.com/app.yaml', 'nowhere', '.empty'])(
    'that cannot be had are refused: %s (exit 2)',
    async (name) => {
      await mkdir(desk.path('.empty'));
      const path = name.startsWith('http') ? name : desk.path(name);
      const said = await run('-f', path);
      expect(said.code).toBe(2);
      expect(said.stderr).toContain(path);
    },
  );
});

/** As its own process, which has a current directory and standard input. */
async function inDirectory(argv: readonly string[], input: string): Promise<{ stdout: string }> {
  await desk.write('web.yaml', input);
  await desk.write('witan-reference-values.json', VALUES);
  const main = fileURLToPath(new URL('../../src/main.ts', import.meta.url));
  const { NODE_COMPILE_CACHE, WITAN_IMAGES } = process.env;
  const env = { HOME: desk.directory, NODE_COMPILE_CACHE, WITAN_IMAGES };
  const options = { cwd: desk.directory, env };
  return await new Promise((resolve, reject) => {
    const args = [main, 'generate', ...argv, '--owner', 'alice.pub.pem', '--json', '--no-policy'];
    const child = execFile(process.execPath, args, options, (error, stdout) => {
      if (error === null) resolve({ stdout });
      else reject(error);
    });
    child.stdin?.end(input);
  });
}

describe('what somebody should know', () => {
  it('is on standard error and in the JSON: pods that stay outside', async () => {
    await desk.write('web.yaml', `${pod('web')}---\n${pod('plain', 'runc')}`);
    const said = await run('-f', desk.path('web.yaml'), '--initializer-image', INITIALIZER);
    expect(said.stderr).toMatch(/^Pod default\/plain stays outside.*\n$/);
    const { outside, warnings } = JSON.parse(said.stdout) as Report;
    expect({ outside, count: warnings.length }).toEqual({
      outside: ['Pod default/plain'],
      count: 1,
    });
  });

  it('names the initializer of this build, or says that none is known', async () => {
    const file = await desk.write('web.yaml', pod('web'));
    const digest = `sha256:${'5'.repeat(64)}`;
    const images = { initializer: { name: 'localhost/witan/initializer', digest } };
    const env = { WITAN_IMAGES: await desk.write('images.json', { images }) };
    const argv = ['generate', '-f', file, '--reference-values', desk.path('values.json')];
    const rest = ['--owner', desk.path('alice.pub.pem'), '--out', desk.path('made')];
    const configurations = await desk.write('start.json', { [IMAGE]: { Cmd: ['/app'] } });
    const more = ['--registry', 'example.com/w', '--image-configurations', configurations];
    const said = await desk.witan([...argv, ...rest, ...more], undefined, env);
    expect(said).toMatchObject({ code: 0 });
    expect(said.stderr).toMatch(/^Protections\n/);
    expect(await desk.read('made', 'web.yaml')).toContain(`example.com/w/initializer@${digest}`);
    const none = { WITAN_IMAGES: await desk.write('none.json', { images: {} }) };
    const unknown = await desk.witan([...argv, ...rest, '--no-policy'], undefined, none);
    expect(unknown.code).toBe(0);
    expect(unknown.stderr).toContain('--initializer-image');
  });

  it('for a simulated TEE: another runtime class, and images with tags', async () => {
    const simulated = { secretName: 'witan-simulated-tee', runtimeClassName: 'kata-simulated' };
    await desk.write('values.json', { ...VALUES, simulated });
    await desk.write('web.yaml', pod('web', 'kata-qemu-tdx', 'app:latest'));
    const { warnings } = await generate('-f', desk.path('web.yaml'));
    expect(warnings).toEqual([
      'Pod default/web gets runtimeClassName kata-simulated instead of kata-qemu-tdx',
      'Pod default/web has images with tags; real hardware takes digests alone',
      expect.stringContaining('pods in default need the Secret witan-simulated-tee'),
    ]);
    expect(await desk.read('made', 'web.yaml')).toContain('runtimeClassName: "kata-simulated"');
    for (const wrong of [1, {}, { ...simulated, secretName: 'A b' }]) {
      await desk.write('values.json', { ...VALUES, simulated: wrong });
      const said = await run('-f', desk.path('web.yaml'));
      expect(said).toMatchObject({ code: 2 });
      expect(said.stderr).toContain('path=simulated');
    }
  });
});

describe('--keep', () => {
  const next = { ...VALUES, coordinators: [{ ...WORKLOAD, hostData: '0d'.repeat(32) }] };

  async function update(...more: readonly string[]): Promise<Manifest> {
    await generate('-f', desk.path('web.yaml'), '--keep', desk.path('former.json'), ...more);
    return await made('made', 'manifest.json');
  }

  beforeEach(async () => {
    await desk.witan(['owner', 'create', '--name', 'bob', '--out', desk.directory]);
    await desk.write('web.yaml', `${pod('web')}---\n${pod('gone')}`);
    const owners = ['--owner', desk.path('bob.pub.pem'), '--threshold', '2'];
    await generate('-f', desk.path('web.yaml'), ...owners);
    await desk.write('former.json', await desk.read('made', 'manifest.json'));
    await desk.write('web.yaml', pod('web', 'kata-qemu-snp', IMAGE.replaceAll('1', '3')));
    await desk.write('values.json', next);
  });

  it('keeps the choice of which pods renew', async () => {
    await desk.write('former.json', { ...(await update()), renewOnUpdate: 'changed' });
    expect(await update()).toMatchObject({ renewOnUpdate: 'changed' });
  });

  it('keeps the token issuer until it is removed, and lists transit keys', async () => {
    const metadata = 'metadata:\n  annotations: {witan.dev/transit-keys: unseal}\n';
    await desk.write('web.yaml', pod('web').replace('metadata:\n', metadata));
    const tokenIssuer = 'https://id.example.com';
    await desk.write('former.json', await update('--token-issuer', tokenIssuer));
    const workloads = { web: { transitKeys: ['unseal'] } };
    expect(await update()).toMatchObject({ tokenIssuer, workloads });
    expect(await update('--token-issuer', '')).not.toHaveProperty('tokenIssuer');
  });

  it('lets old and new programs run side by side, with the owners as they were', async () => {
    const former = await made('former.json');
    const manifest = await update();
    const values = (from: Manifest): readonly string[] =>
      (from.workloads['web']?.referenceValues ?? []).map(({ hostData }) => hostData);
    expect(manifest.coordinators.map(({ hostData }) => hostData.slice(0, 2))).toEqual(['0d', '0c']);
    expect(values(manifest)).toHaveLength(2);
    expect(values(manifest)[1]).toBe(values(former)[0]);
    expect(Object.keys(manifest.workloads)).toEqual(['web']);
    expect(manifest).toMatchObject({ owners: former.owners, updateThreshold: 2 });
    // Nothing comes twice, however often it is done.
    await desk.write('former.json', JSON.stringify(manifest));
    expect(await update()).toEqual(manifest);
  });

  it('lets the old programs go with --upgrade-done, and nothing else', async () => {
    const former = await made('former.json');
    const file = ['-f', desk.path('web.yaml'), '--keep', desk.path('former.json')];
    const valuesOf = ({ workloads }: Manifest): readonly unknown[] =>
      workloads['web']?.referenceValues ?? [];
    // What runs until now is never cut off.
    const { warnings } = await generate(...file, '--upgrade-done');
    const kept = 'Coordinators (1), workload web (1)';
    expect(warnings.join()).toContain(`still count, until --upgrade-done: ${kept}`);
    const both = await made('made', 'manifest.json');
    expect(valuesOf(both)).toHaveLength(2);

    await desk.write('former.json', both);
    expect((await generate(...file, '--upgrade-done')).warnings).toEqual([]);
    const manifest = await made('made', 'manifest.json');
    expect(manifest.coordinators).toEqual(next.coordinators);
    expect(valuesOf(manifest)).toEqual(valuesOf(both).slice(0, 1));
    expect(manifest).toMatchObject({ owners: former.owners, updateThreshold: 2 });

    await desk.write('web.yaml', pod('web', 'kata-qemu-snp', IMAGE.replaceAll('1', '4')));
    await generate(...file, '--upgrade-done');
    const later = await made('made', 'manifest.json');
    expect(valuesOf(later).slice(1)).toEqual(valuesOf(both));
    const alone = await run('-f', desk.path('web.yaml'), '--upgrade-done');
    expect(alone.code).toBe(2);
    expect(alone.stderr).toContain('--keep');
  });

  it('takes other owners where they are given, and holds them to the threshold', async () => {
    const alone = await run(
      '-f',
      desk.path('web.yaml'),
      '--keep',
      desk.path('former.json'),
      '--owner',
      desk.path('alice.pub.pem'),
    );
    expect(alone.code).toBe(2);
    expect(alone.stderr).toContain('--threshold');
    const { owners, updateThreshold } = await update(
      '--owner',
      desk.path('alice.pub.pem'),
      '--threshold',
      '1',
      '--recovery-threshold',
      '1',
    );
    expect({ names: owners.map(({ name }) => name), updateThreshold }).toEqual({
      names: ['alice'],
      updateThreshold: 1,
    });
  });

  it('refuses what is no manifest, and no owner without it (exit 2)', async () => {
    const wrong = await run('-f', desk.path('web.yaml'), '--keep', desk.path('values.json'));
    expect(wrong).toMatchObject({ code: 2 });
    const values = ['--reference-values', desk.path('values.json')];
    const none = await desk.witan(['generate', '-f', desk.path('web.yaml'), ...values]);
    expect(none.code).toBe(2);
    expect(none.stderr).toContain('--owner');
  });
});

const DATA = testData('cases/generate');
const OUTSIDE = DATA.path;

describe('small deployments from outside', () => {
  const isThere = DATA.exists;
  const files = isThere ? readdirSync(OUTSIDE).filter((name) => name.endsWith('.yaml')) : [];

  it('are all read as kubectl reads them', DATA.needed, async () => {
    for (const name of files) {
      const said = await run('-f', join(OUTSIDE, name));
      const isTagged = (await readFile(join(OUTSIDE, name), 'utf8')).includes('nginx:latest');
      expect({ name, code: said.code }).toEqual({ name, code: isTagged ? 2 : 0 });
      if (isTagged) expect(said.stderr).toContain('ReplicationController');
    }
  });
});

it('writes nothing with --dry-run, and shows what would change', async () => {
  await desk.write('one.yaml', pod('one'));
  await desk.write('two.yaml', pod('two'));
  const first = await run('--dry-run', '-f', desk.path('one.yaml'));
  expect(first.code).toBe(0);
  expect(existsSync(desk.path('made'))).toBe(false);
  await generate('-f', desk.path('one.yaml'));
  const before = await desk.read('made', 'manifest.json');
  const { stdout } = await run('--dry-run', '-f', desk.path('two.yaml'));
  expect(JSON.parse(stdout)).toMatchObject({
    dryRun: true,
    changes: [
      { kind: 'removed', path: 'workloads.one' },
      { kind: 'added', path: 'workloads.two' },
    ],
  });
  expect(await desk.read('made', 'manifest.json')).toBe(before);
});
