/** What programs of the pod notice of a change: the readiness file, a signal, a command. */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, describe, expect, it } from 'vitest';
import { untilWithin } from '@witan/suite/until';
import {
  directory,
  initialize,
  fixture,
  setManifest,
  written,
  type Result,
} from '../support/pod.ts';

const ends: (() => unknown)[] = [];

afterEach(async () => {
  for (const end of ends.splice(0).toReversed()) await end();
});

const path = (name: string): string => join(directory, name);
const textOf = (name: string): Promise<string> => readFile(path(name), 'utf8').catch(() => '');

const until = untilWithin(15_000, 20);

/** Runs an initializer until the test ends, or the function is called. */
function renewing(...argv: readonly string[]): () => Promise<Result> {
  const stop = new AbortController();
  const running = initialize(['--renew', '--check', '1', ...argv], { signal: stop.signal });
  const end = async (): Promise<Result> => {
    stop.abort();
    return await running;
  };
  ends.push(end);
  return end;
}

function shortLives(): void {
  for (const { faults } of fixture.replicas) faults.lifetimeMs = 3_000;
}

describe('the readiness file', () => {
  it('is there while the certificate is valid, and no longer', async () => {
    await setManifest();
    shortLives();
    const end = renewing('--ready-file', path('ready'));
    await until('the ready file', async () => (await textOf('ready')) !== '');
    expect(await written()).toContain('cert.pem');
    for (const { faults } of fixture.replicas) {
      faults.before = () => Promise.reject(new Error('no Coordinator answers'));
    }
    const isThere = async (): Promise<boolean> => (await textOf('ready')) !== '';
    const notAfter = Date.parse((await textOf('ready')).trim());
    await until('its removal', async () => !(await isThere()));
    expect(Date.now()).toBeGreaterThanOrEqual(notAfter);
    for (const { faults } of fixture.replicas) delete faults.before;
    await until('its return', isThere);
    await end();
    expect(await isThere()).toBe(false);
  }, 60_000);
});

describe('after a change', () => {
  /** A program that notes each signal. */
  async function listener(): Promise<ChildProcess> {
    const note = `fs.appendFileSync(${JSON.stringify(path('signals'))}, 'USR2 ')`;
    const stay = 'setInterval(() => {}, 1000); console.log(1)';
    const script = `process.on('SIGUSR2', () => ${note}); ${stay}`;
    const child = spawn(process.execPath, ['-e', script], { stdio: ['ignore', 'pipe', 'ignore'] });
    const ended = once(child, 'exit');
    ends.push(async () => {
      child.kill('SIGKILL');
      await ended;
    });
    await once(child.stdout ?? child, 'data');
    return child;
  }

  it('a process is signalled, and a command runs as it stands, without a shell', async () => {
    await setManifest();
    shortLives();
    const { pid } = await listener();
    await writeFile(path('app.pid'), `${pid}\n`);
    const script = `fs.appendFileSync(process.argv[1], process.argv[2] + '\\n')`;
    const command = [process.execPath, '-e', script, path('ran'), '$(id) "; *'];
    const signalling = ['--reload-pid-file', path('app.pid'), '--reload-signal', 'USR2'];
    renewing(...signalling, '--reload-command', JSON.stringify(command));
    await until(
      'the command and the signal',
      async () => (await textOf('ran')) !== '' && (await textOf('signals')) !== '',
    );
    expect((await textOf('ran')).split('\n')[0]).toBe('$(id) "; *');
  });

  it.each([
    ['a number that is a group of processes', '-1'],
    ['no number', 'nginx'],
    ['no file', undefined],
  ])('renewal goes on where the process cannot be told: %s', async (_what, content) => {
    await setManifest();
    shortLives();
    if (content !== undefined) await writeFile(path('app.pid'), content);
    const end = renewing('--reload-pid-file', path('app.pid'));
    await until('a certificate', async () => (await written()).includes('cert.pem'));
    const first = await textOf('witan/cert.pem');
    await until('a renewal', async () => ![first, ''].includes(await textOf('witan/cert.pem')));
    await new Promise((resolve) => setTimeout(resolve, 200));
    const { code, stderr } = await end();
    expect(code).toBe(0);
    expect(stderr).toContain('INITIALIZER_RELOAD_FAILED');
  });

  it.each([
    ['a signal that does not exist', ['--renew', '--reload-signal', 'HANGUP']],
    ['a command that is no list', ['--renew', '--reload-command', 'nginx -s reload']],
    ['an empty command', ['--renew', '--reload-command', '[]']],
    ['a relative path', ['--renew', '--ready-file', 'ready']],
    ['a process that does not stay', ['--ready-file', '/tmp/ready']],
  ])('refused is %s', async (_what, argv) => {
    const { code, stderr } = await initialize(argv);
    expect(code).toBe(2);
    expect(stderr).toContain('INITIALIZER_USAGE');
  });
});
