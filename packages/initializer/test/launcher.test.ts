/** Runs the launcher, as a container would. */
import { spawnSync, type SpawnSyncReturns } from 'node:child_process';
import {
  chmodSync,
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { skipUnless } from '@witan/testkit/needs';
import { launcherFiles } from '../src/init/launcher.ts';

const isNative = process.platform === 'linux' && process.arch === 'x64';
const directory = mkdtempSync(join(tmpdir(), 'witan-launcher-'));
const launcher = join(directory, '.discard-output');
for (const { name, content, mode } of launcherFiles()) {
  writeFileSync(join(directory, name), content, { mode });
}

afterAll(() => {
  rmSync(directory, { recursive: true });
});

function launch(words: readonly string[], env: NodeJS.ProcessEnv = {}): SpawnSyncReturns<string> {
  return spawnSync(launcher, words, { env, cwd: directory, encoding: 'utf8', input: 'typed\n' });
}

/** Creates a directory with a script `program` that exits with `code`. */
function programIn(name: string, code: number, fileMode = 0o755): string {
  mkdirSync(join(directory, name), { recursive: true });
  writeFileSync(join(directory, name, 'program'), `#!/bin/sh\nexit ${code}\n`, { mode: fileMode });
  return join(directory, name);
}

const needsX86 = skipUnless(isNative, 'this is not Linux on x86-64');

describe('the launcher', needsX86, () => {
  it('discards 100 MB on each stream, also through /dev/stdout', () => {
    const write = 'head -c 100000000 /dev/zero';
    const script = `${write} && ${write} >&2 && echo a >/dev/stdout && exit 7`;
    const result = launch(['--', 'sh', '-c', script], { PATH: '/usr/bin:/bin' });
    expect(result).toMatchObject({ status: 7, stdout: '', stderr: '' });
  });

  it('keeps process ID, arguments, environment and input, and leaks no descriptor', () => {
    const script =
      'read line; [ -e /proc/$$/fd/3 ] && exit 1; printf "%s|" $$ "$0" "$@" "$A" "$line" >seen';
    const { pid } = launch(['--from-image', '/bin/sh', '-c', script, 'a b', '', 'é'], { A: '1' });
    expect(readFileSync(join(directory, 'seen'), 'utf8')).toBe(`${pid}|a b||é|1|typed|`);
  });

  it('searches PATH in order, past missing and non-executable files', () => {
    const path = ['/missing', programIn('a', 11, 0o644), programIn('b', 12), programIn('c', 13)];
    const env = { PATHS: programIn('d', 14), A: '', PATH: path.join(':') };
    expect(launch(['--', 'program'], env).status).toBe(12);
    expect(launch(['--', 'program'], { PATH: `/missing:${path[3]}` }).status).toBe(13);
    expect(launch(['--', 'c/program'], env).status).toBe(13);
  });

  it('searches the working directory only for an empty entry of PATH', () => {
    programIn('.', 15);
    expect(launch(['--', 'program'], { PATH: '/missing:' }).status).toBe(15);
    expect(launch(['--', 'program'], { PATH: '/missing' }).status).toBe(127);
  });

  it.each<[string, string[], NodeJS.ProcessEnv]>([
    ['no arguments', [], {}],
    ['no program', ['--'], { PATH: '/bin' }],
    ['an empty name', ['--', ''], { PATH: '/bin' }],
    ['a missing file', ['--', '/missing'], {}],
    ['no PATH', ['--', 'sh'], {}],
    ['the longest name and PATH', ['--', 'a'.repeat(131_071)], { PATH: 'b'.repeat(131_066) }],
  ])('exits with code 127 given %s', (_what, words, env) => {
    expect(launch(words, env).status).toBe(127);
  });
});

const hasNamespaces = isNative && spawnSync('unshare', ['-rm', 'true']).status === 0;

describe('the check of /etc/hosts', skipUnless(hasNamespaces, 'no mount namespaces'), () => {
  const KUBELET =
    '# Kubernetes-managed hosts file.\n127.0.0.1\tlocalhost\n' +
    '::1\tlocalhost ip6-localhost ip6-loopback\nfe00::0\tip6-localnet\n10.0.0.7\tweb-0\n';

  function start(text: string, name = '.check-hosts', mode = 0o644): SpawnSyncReturns<string> {
    const file = join(directory, 'hosts');
    rmSync(file, { force: true });
    writeFileSync(file, text);
    chmodSync(file, mode);
    const program = `sh -c '[ ! -e /proc/$$/fd/3 ] && echo "$0"' started`;
    const script = `mount --bind ${file} /etc/hosts && exec ./${name} -- ${program}`;
    return spawnSync('unshare', ['-rm', 'sh', '-c', script], { cwd: directory, encoding: 'utf8' });
  }

  it("accepts the kubelet's file, up to 64 KiB", () => {
    expect(start(KUBELET)).toMatchObject({ status: 0, stdout: 'started\n' });
    expect(start(KUBELET.padEnd(65_536, '#')).status).toBe(0);
    expect(start(KUBELET, '.check-hosts-discard-output')).toMatchObject({ status: 0, stdout: '' });
  });

  it.each<[string, string, number?]>([
    ['an empty file', ''],
    ['another address', KUBELET.replace('127.0.0.1', '10.99.0.1')],
    ['another IPv6 address', KUBELET.replace('::1', '::2')],
    ['a truncated file', KUBELET.slice(0, 60)],
    ['an earlier line', `10.0.0.1 localhost\n${KUBELET}`],
    ['a second address', `${KUBELET}10.0.0.1 other LocalHost`],
    ['a name that only folds to it', `${KUBELET}10.0.0.1 localhoſt\n`],
    ['a line past the limit', `${KUBELET.padEnd(65_536, '\n')}10.0.0.1 localhost\n`],
    ['a file that other users cannot read', KUBELET, 0o640],
  ])('refuses %s', (_what, text, mode) => {
    for (const name of ['.check-hosts', '.check-hosts-discard-output']) {
      const stderr = 'witan: untrusted /etc/hosts\n';
      expect(start(text, name, mode)).toMatchObject({ status: 78, stdout: '', stderr });
    }
  });
});

describe('values and files', skipUnless(hasNamespaces, 'no mount namespaces'), () => {
  const PASSWORD = '<witan-secret:db/password>';
  const VALUE = 'a "b"\n$(c) <witan-secret:db/user> é';

  /** The root has only these files and the launcher, which is also the program that it runs. */
  function inRoot(
    files: Readonly<Record<string, string>>,
    words: readonly string[],
    env: NodeJS.ProcessEnv = {},
  ): SpawnSyncReturns<string> {
    const root = mkdtempSync(join(directory, 'root-'));
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(join(root, path)), { recursive: true });
      writeFileSync(join(root, path), text);
    }
    copyFileSync(launcher, join(root, 'launch'));
    return spawnSync('unshare', ['-r', `--root=${root}`, '/launch', ...words], {
      env,
      encoding: 'utf8',
    });
  }

  /** Prints a word, because the launcher names a program that it cannot execute. */
  const echo = (word: string): readonly string[] => ['--', '/launch', '--', word];
  const printed = (word: string): object => ({ stderr: `witan: cannot execute ${word}\n` });
  const values = { 'witan-variables/db/password': VALUE, 'witan-variables/db/user': '' };

  it('fills in arguments once, and only if asked to', () => {
    const word = `${PASSWORD}:<witan-secret:db/user>:${PASSWORD}<witan-secret:open`;
    const expected = `${VALUE}::${VALUE}<witan-secret:open`;
    expect(inRoot(values, ['--arguments', ...echo(word)])).toMatchObject(printed(expected));
    expect(inRoot(values, echo(word))).toMatchObject(printed(word));
    expect(inRoot(values, ['--arguments', '--', PASSWORD])).toMatchObject(printed(PASSWORD));
  });

  it('fills in only the listed variables', () => {
    const files = { 'witan-variables/db/password': '/' };
    const env = { PATH: `/usr/bin:${PASSWORD}`, PATHS: '' };
    const words = ['--', 'launch', '--', 'found'];
    expect(inRoot(files, ['--variable=PATH', ...words], env)).toMatchObject(printed('found'));
    expect(inRoot(files, ['--variable=PATHS', ...words], env)).toMatchObject(printed('launch'));
  });

  const [copy, file] = ['witan-files/etc/app.conf/file', 'etc/app.conf'];
  const large = 'x'.repeat(1024 * 1024);

  it.each(['', 'a=1\0b', large])('accepts a file that equals its copy (%#)', (text) => {
    const result = inRoot({ [copy]: text, [file]: text }, [`--file=/${file}`, ...echo('ran')]);
    expect(result).toMatchObject(printed('ran'));
  });

  it.each<[string, Record<string, string>, string]>([
    ['another last byte', { [copy]: 'a\x001', [file]: 'a\x002' }, `--file=/${file}`],
    ['a longer file', { [copy]: large, [file]: `${large}x` }, `--file=/${file}`],
    ['a shorter file', { [copy]: 'ab', [file]: 'a' }, `--file=/${file}`],
    ['a directory', { [copy]: '', [`${file}/a`]: '' }, `--file=/${file}`],
    ['a file without a copy', { [file]: '' }, `--file=/${file}`],
    ['a missing value', {}, '--variable=A'],
    ['a missing variable', values, '--variable=B'],
    ['a value with a NUL byte', { 'witan-variables/db/password': 'hidden\0' }, '--variable=A'],
  ])('exits with code 78 given %s', (_what, files, option) => {
    const { status, stderr } = inRoot(files, [option, ...echo('ran')], { A: PASSWORD });
    expect(status).toBe(78);
    expect(stderr).not.toContain('hidden');
  });

  it.each(['../witan/key.pem', 'db/../../witan/key.pem'])(
    'reads no other file for the forged placeholder %s (I13)',
    (key) => {
      const files = { ...values, 'witan/key.pem': 'hidden' };
      const result = inRoot(files, ['--arguments', ...echo(`<witan-secret:${key}>`)]);
      expect(result).toMatchObject({ status: 78, stderr: 'witan: invalid placeholder\n' });
    },
  );

  it('stops at values that do not fit, and at an unknown option', () => {
    const files = { 'witan-variables/db/password': large };
    const result = inRoot(files, ['--arguments', ...echo(PASSWORD.repeat(9))]);
    expect(result).toMatchObject({ status: 127, stderr: 'witan: too much data\n' });
    expect(inRoot({}, ['--new', ...echo('ran')]).stderr).toBe('witan: unknown option --new\n');
  });
});
