import { spawnSync } from 'node:child_process';
import { skipUnless } from '@witan/testkit/needs';
import { describe, expect, it } from 'vitest';

const AS_PROCESS_ONE = ['--map-root-user', '--pid', '--fork', '--kill-child', '--mount-proc'];
const MODULE = new URL('../src/missed-signal.ts', import.meta.url).href;
const hasNamespaces = spawnSync('unshare', [...AS_PROCESS_ONE, 'true']).status === 0;

/** Runs a statement as process 1 of a new namespace, and then the check. */
function checkAfter(statement: string): string {
  const script = `${statement};
    const { hasMissedSigterm } = await import(${JSON.stringify(MODULE)});
    process.stdout.write(String(hasMissedSigterm()));`;
  const node = [process.execPath, '--input-type=module', '--eval', script];
  return spawnSync('unshare', [...AS_PROCESS_ONE, ...node], { encoding: 'utf8' }).stdout;
}

describe('process 1', skipUnless(hasNamespaces, 'unshare cannot create a PID namespace'), () => {
  it('notices a SIGTERM that arrived before its listener', () => {
    expect(checkAfter("process.kill(process.pid, 'SIGTERM')")).toBe('true');
  });

  it('notices none if none was sent', () => {
    expect(checkAfter('')).toBe('false');
  });
});
