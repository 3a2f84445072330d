/** Logs from the real launcher, initializer and sidecar. The tests build on each other. */
import { spawn, spawnSync, type ChildProcessWithoutNullStreams as Child } from 'node:child_process';
import { createPrivateKey } from 'node:crypto';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { skipUnless } from '@witan/testkit/needs';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { Desk, type Said } from '../../../packages/cli/test/support/desk.ts';
import { logLines, logSource } from '../../../packages/cli/test/support/log-fixture.ts';
import { useDeployment } from '../../support/deployment.ts';

const SIDECAR = join(import.meta.dirname, '../../../packages/initializer/src/main.ts');
const FLOOD_BYTES = 20_000_000;
const isNative = process.platform === 'linux' && process.arch === 'x64';

describe('encrypted logs', skipUnless(isNative, 'this is not Linux on x86-64'), () => {
  const test = useDeployment({ slotCount: 1 });
  const path = (...parts: readonly string[]): string => join(test.directory, ...parts);
  const children: Child[] = [];
  let desk: Desk;
  let saved = '';

  function start(command: string, ...words: readonly string[]): Child {
    const child = spawn(command, words);
    children.push(child);
    return child;
  }
  const launch = (...words: readonly string[]): Child =>
    start(path('witan/.launch'), '--log=app', '--', ...words);

  /** Nobody reads its output until `stop`, like a host that stalls it. */
  async function startSidecar(): Promise<Child> {
    const sidecar = start(process.execPath, SIDECAR, '--logs', '--output', path('witan'));
    await once(sidecar.stdout, 'readable');
    return sidecar;
  }
  function stop(sidecar: Child): Promise<string> {
    sidecar.kill();
    return text(sidecar.stdout);
  }
  function read(log: string, options = test.current.options): Promise<Said> {
    const stdin = Readable.from([Buffer.from(log)]);
    return desk.witan(['logs', '-', '--key', test.current.ownerKeyFile, ...options], { stdin });
  }

  beforeAll(async () => {
    const { cluster, witan, set } = test.current;
    desk = await Desk.open();
    const image = `registry.invalid/app@sha256:${'1'.repeat(64)}`;
    const containers = [{ name: 'app', image, command: ['/app'] }];
    const spec = { runtimeClassName: 'kata-qemu-snp', containers };
    const pod = { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'blog' }, spec };
    await writeFile(path('blog.json'), JSON.stringify(pod));
    const argv = [
      ['generate', '-f', path('blog.json'), '--out', path('blog'), '--application', 'blog'],
      ['--reference-values', cluster.layout.referenceValues, '--encrypt-logs'],
      ['--owner', path('deployment/owner/alice.pub.pem'), '--lock', path('witan.lock')],
    ];
    await witan(argv.flat());
    await set(path('blog/manifest.json'));
    const initdata = await test.current.initdata('blog', path('blog'));
    const args = ['--launcher', '--output', path('witan'), '--endpoint', cluster.endpoints.join()];
    const log = { stdoutPath: path('blog.log'), stderrPath: path('blog.log') };
    await cluster.tee.launch({
      tee: 'snp',
      program: 'initializer',
      initdata,
      chip: 'chip-blog',
      args,
      env: {},
      ...log,
    });
    await vi.waitUntil(() => existsSync(path('witan/.started')), 60_000);
  });
  afterAll(async () => {
    for (const child of children) child.kill('SIGKILL');
    await desk.close();
  });

  it('keep the last words of a killed program, and the errors of the launcher', async () => {
    const sidecar = await startSidecar();
    const killed = launch('sh', '-c', 'echo first words >/dev/stdout; printf last >&2; kill -9 $$');
    expect(
      await Promise.all([text(killed.stdout), text(killed.stderr), once(killed, 'exit')]),
    ).toEqual(['', '', [null, 'SIGKILL']]);
    await once(launch('/missing'), 'exit');
    // The program has no child to wait for, and no blocked signal.
    await once(launch('perl', '-le', 'print wait'), 'exit');
    await once(launch('grep', '-c', '^SigBlk:.0*$', '/proc/self/status'), 'exit');
    saved = await stop(sidecar);
    expect(saved).not.toContain('first words');
    const { code, stdout, stderr } = await read(saved);
    expect([code, stdout]).toEqual([
      0,
      'first words\nlast\nwitan: cannot execute /missing\n-1\n1\n',
    ]);
    expect(stderr).toContain('SIMULATED TEE');
    expect(spawnSync(path('witan/.launch'), ['--log=../ca.pem', '--', 'true']).status).toBe(127);
  });

  it.each(['stalled', 'dead'])('do not block a program while the sidecar is %s', async (state) => {
    let sidecar = await startSidecar();
    const flood = `head -c ${FLOOD_BYTES} /dev/zero | tr '\\0' x && echo && echo done`;
    const script = `read _; ${flood} && : >${path(state)}; read _`;
    const program = launch('sh', '-c', script);
    await text(program.stdout);
    if (state === 'dead') await stop(sidecar);
    program.stdin.write('\n');
    await expect.poll(() => existsSync(path(state)), { timeout: 60_000 }).toBe(true);
    if (state === 'dead') sidecar = await startSidecar();
    program.stdin.end('\n');
    expect(await once(program, 'exit')).toEqual([0, null]);
    const { code, stdout, stderr } = await read(await stop(sidecar));
    expect([code, stdout.slice(-6)]).toEqual([0, '\ndone\n']);
    const counts = (stderr.match(/\d+(?= bytes of app were dropped)/g) ?? []).map(Number);
    const printed = stdout.replaceAll(/[^x]/g, '').length;
    expect(counts.reduce((sum, count) => sum + count, printed)).toBe(FLOOD_BYTES);
  });

  it('open without a Coordinator, and after two rotations of the root', async () => {
    const { witan, options, optionsAt, ownerKeyFile } = test.current;
    const { stdout } = await read(saved);
    expect(await read(saved, optionsAt('127.0.0.1:1'))).toMatchObject({ code: 0, stdout });
    for (const step of ['prepare', 'activate', 'retire', 'prepare', 'activate']) {
      const force = step === 'prepare' ? [] : ['--force'];
      await witan(['rotate', 'root', step, ...force, '--owner-key', ownerKeyFile, ...options]);
    }
    await witan(['root-ca', ...options]);
    const stderr: unknown = expect.stringContaining('former root CA');
    expect(await read(saved)).toEqual({ code: 0, stdout, stderr });
    const foreign = await logLines(
      logSource(),
      [createPrivateKey(await readFile(ownerKeyFile))],
      ['a\n'],
    );
    expect(await read(foreign.join('\n'))).toMatchObject({ code: 3, stdout: '' });
  });
});
