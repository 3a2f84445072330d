import { spawnSync } from 'node:child_process';
import { skipUnless } from '@witan/testkit/needs';
import { expect, it } from 'vitest';

const AS_PROCESS_ONE = ['--map-root-user', '--pid', '--fork', '--kill-child', '--mount-proc'];
const MODULE = new URL('../src/run.ts', import.meta.url).href;
const hasNamespaces = spawnSync('unshare', [...AS_PROCESS_ONE, 'true']).status === 0;

it(
  'exits as process 1 if SIGTERM arrived before its listener',
  { ...skipUnless(hasNamespaces, 'unshare cannot create a PID namespace'), timeout: 120_000 },
  () => {
    // A Coordinator that misses the signal goes on, and fails to read its initdata.
    const options =
      '--slot witan-0 --listen 127.0.0.1:1 --peer witan-0=127.0.0.1:1 ' +
      '--data /dev/null/data --initdata /dev/null/initdata';
    const script = `process.kill(process.pid, 'SIGTERM');
      const { run } = await import(${JSON.stringify(MODULE)});
      process.exitCode = await run({ argv: '${options}'.split(' '), env: {} });`;
    const node = [process.execPath, '--input-type=module', '--eval', script];
    const result = spawnSync('unshare', [...AS_PROCESS_ONE, ...node], { encoding: 'utf8' });
    expect(result.status, result.stderr).toBe(0);
  },
);
