import { spawnSync } from 'node:child_process';
import { skipUnless } from '@witan/testkit/needs';
import { describe, expect, it } from 'vitest';

const AS_PROCESS_ONE = ['--map-root-user', '--pid', '--fork', '--kill-child', '--mount-proc'];
const MODULE = new URL('../src/run.ts', import.meta.url).href;
const hasNamespaces = spawnSync('unshare', [...AS_PROCESS_ONE, 'true']).status === 0;

/** Runs a statement as process 1 of a new namespace, and then `witan-initializer --help`. */
function helpAfter(statement: string) {
  const script = `${statement};
    const { run } = await import(${JSON.stringify(MODULE)});
    process.exitCode = await run({ argv: ['--help'], env: {} });`;
  const node = [process.execPath, '--input-type=module', '--eval', script];
  return spawnSync('unshare', [...AS_PROCESS_ONE, ...node], { encoding: 'utf8' });
}

describe('process 1', skipUnless(hasNamespaces, 'unshare cannot create a PID namespace'), () => {
  it('exits with code 1 if SIGTERM arrived before its listener', () => {
    const result = helpAfter("process.kill(process.pid, 'SIGTERM')");
    expect(result).toMatchObject({
      status: 1,
      stdout: '',
      stderr: 'witan-initializer: stopped by SIGTERM during startup\n',
    });
  });

  it('runs if no signal was sent', () => {
    const { status, stdout } = helpAfter('');
    expect(status).toBe(0);
    expect(stdout).toContain('Usage');
  });
});
