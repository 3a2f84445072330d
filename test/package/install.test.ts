/** The package as its users have it: installed from a tarball, on this machine's own Node. */
import { spawnSync } from 'node:child_process';
import {
  copyFileSync,
  cpSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { VERSION } from '../../packages/cli/src/version.ts';
import { commitOf } from '../../packages/devcluster/src/commit.ts';

const ROOT = join(import.meta.dirname, '../..');
const folder = mkdtempSync(join(tmpdir(), 'witan-install-'));
const user = join(folder, 'user');
const WITAN = 'node_modules/.bin/witan';
/** Directory of a cluster that is to be stopped. */
let kept: string | undefined;

const MANUAL = readFileSync(join(ROOT, 'docs/install/cli.md'), 'utf8');
const EXAMPLE = /```ts\n([^]*?)```/.exec(MANUAL)?.[1] ?? '';
const ENDPOINTS = /endpoints: \[.*?\]/;

/** Without what belongs to the repository, the pinned Node above all. */
const PATH = (process.env['PATH'] ?? '')
  .split(delimiter)
  .filter((directory) => !directory.includes('node_modules'))
  .join(delimiter);

function run(
  command: string,
  args: readonly string[],
  cwd: string = user,
): { readonly status: number | null; readonly stdout: string; readonly stderr: string } {
  const env = { PATH, HOME: folder, npm_config_cache: join(folder, 'npm') };
  return spawnSync(command, [...args], { cwd, encoding: 'utf8', env });
}

function succeed(command: string, args: readonly string[], cwd?: string): string {
  const { status, stdout, stderr } = run(command, args, cwd);
  if (status !== 0) throw new Error(`${command} ${args.join(' ')}: ${stdout}${stderr}`);
  return stdout;
}

/** A directory to pack, in which npm's `prepare` builds without touching the checkout's `dist`. */
function stage(): string {
  const staged = join(folder, 'staged');
  for (const name of ['package.json', '.gitignore', 'CHANGELOG.md', 'deploy', 'scripts']) {
    cpSync(join(ROOT, name), join(staged, name), { recursive: true });
  }
  symlinkSync(join(ROOT, 'node_modules'), join(staged, 'node_modules'));
  writeFileSync(
    join(staged, 'scripts/build/build-main.ts'),
    `import { buildInto } from ${JSON.stringify(join(ROOT, 'scripts/build/build.ts'))};
    await buildInto(${JSON.stringify(ROOT)}, ${JSON.stringify(join(staged, 'dist'))});`,
  );
  return staged;
}

beforeAll(() => {
  succeed('npm', ['pack', '--silent', '--pack-destination', folder], stage());
  mkdirSync(user);
  writeFileSync(join(user, 'package.json'), '{"type":"module"}');
  const options = ['--offline', '--no-audit', '--no-fund', '--loglevel=error'];
  succeed('npm', ['install', ...options, join(folder, `witan-${VERSION}.tgz`)]);
});
afterAll(() => {
  if (kept !== undefined) run(WITAN, ['dev', 'down', '--directory', kept]);
  rmSync(folder, { recursive: true, force: true });
});

describe('a checkout, on this machine’s own Node', () => {
  it('runs the program that npm links into node_modules/.bin', () => {
    const { bin } = JSON.parse(
      readFileSync(join(ROOT, 'packages/devcluster/package.json'), 'utf8'),
    ) as { readonly bin: { readonly witan: string } };
    const program = join(ROOT, 'packages/devcluster', bin.witan);
    expect(succeed(program, ['--version'], ROOT)).toMatch(/^witan \d/);
  });
});

describe('the installed package', () => {
  it('prints the commit that it was built from, which no measured program contains', () => {
    const { commit } = JSON.parse(succeed(WITAN, ['version', '--json'])) as { commit: string };
    expect(commit).toBe(commitOf(ROOT));
    expect(succeed(WITAN, ['--version'])).toContain(` (commit ${commit})\n`);
    const dist = join(user, 'node_modules/witan/dist');
    const holders = globSync('**/*.js', { cwd: dist }).filter((file) =>
      readFileSync(join(dist, file), 'utf8').includes(`return "${commit}";`),
    );
    expect(holders).toEqual(['bin/witan.js']);
  });

  it('needs no other package, and has all programs and notices', () => {
    const installed = join(user, 'node_modules');
    expect(readdirSync(installed).filter((name) => !name.startsWith('.'))).toEqual(['witan']);
    for (const program of ['witan', 'witan-coordinator', 'witan-initializer']) {
      expect(succeed(join(installed, '.bin', program), ['--help'])).toContain(`Usage: ${program}`);
    }
    expect(succeed(join(installed, '.bin/witan-helm'), ['--help'])).toContain('Usage: witan helm');
    const notices = readFileSync(join(installed, 'witan/dist/THIRD-PARTY-NOTICES.txt'), 'utf8');
    expect(notices).toMatch(/^@grpc\/grpc-js \S+ \(Apache-2\.0\)$/m);
  });

  it('runs the quickstart in an empty folder, and the manual’s example on its cluster', () => {
    kept = join(user, '.witan/quickstart/cluster');
    const { status, stdout, stderr } = run(WITAN, ['quickstart', '--keep', '--json']);
    expect(status, stderr).toBe(0);
    const summary = JSON.parse(stdout) as {
      readonly endpoints: readonly string[];
      readonly steps: readonly { readonly outcome: string }[];
    };
    expect(summary).toMatchObject({ ok: true, simulated: true });
    expect(summary.steps.map(({ outcome }) => outcome)).toEqual(Array(10).fill('done'));

    copyFileSync(join(kept, 'reference-values.json'), join(user, 'reference-values.json'));
    const endpoints = `endpoints: ${JSON.stringify(summary.endpoints)}`;
    writeFileSync(join(user, 'example.mjs'), EXAMPLE.replace(ENDPOINTS, endpoints));
    const printed = succeed('node', ['example.mjs']);
    expect(printed).toBe('witan-0 serving\nwitan-1 serving\nwitan-2 serving\n');
  });

  it('types the manual’s example for strict TypeScript without another package', () => {
    writeFileSync(join(user, 'reference-values.json'), '{"coordinators":[{"tee":"snp"}]}');
    writeFileSync(join(user, 'right.ts'), EXAMPLE);
    writeFileSync(join(user, 'wrong.ts'), EXAMPLE.replace(ENDPOINTS, 'endpoints: 7070'));
    const tsc = join(ROOT, 'node_modules/typescript/bin/tsc');
    const options = '--strict --exactOptionalPropertyTypes --target es2024 --module nodenext';
    const compile = (file: string): string =>
      run(process.execPath, [tsc, '--noEmit', ...options.split(' '), '--types', '', file]).stdout;
    expect(compile('right.ts')).toBe('');
    expect(compile('wrong.ts')).toContain('TS2322');
  });

  it('says in one line which Node it needs', () => {
    const start = join(user, 'node_modules/witan/scripts/bin/start.mjs');
    const program = `Object.defineProperty(process.versions, 'node', { value: '18.20.8' });
      const { start } = await import(${JSON.stringify(start)});
      await start('witan', 'none');`;
    const { status, stderr } = run('node', ['--input-type=module', '--eval', program]);
    expect(stderr).toMatch(/^witan: needs Node 20\.19 or newer; this is v\S+\n$/);
    expect(status).toBe(1);
  });
});
