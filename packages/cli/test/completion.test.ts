/** What `witan` offers to shells. The shells themselves are in completion-shells.test.ts. */
import { spawnSync } from 'node:child_process';
import { chmod, mkdir, writeFile } from 'node:fs/promises';
import { describe, expect, it } from 'vitest';
import { SCRIPTS } from '../src/commands/completion/scripts.ts';
import { useClusterDesk } from './support/cluster-desk.ts';

const test = useClusterDesk();

async function offered(...words: readonly string[]): Promise<readonly string[]> {
  const { stdout } = await test.desk.witan(['__complete', 'words', '--', ...words]);
  return stdout.split('\n').filter((line) => line !== '');
}

describe('completion', () => {
  it('knows commands, options and formats', async () => {
    expect(await offered('sta')).toEqual(['status']);
    expect(await offered('cluster', 'can')).toEqual(['can-stop']);
    expect(await offered('status', '--wat')).toEqual(['--watch']);
    expect(await offered('status', '--output', 'y')).toEqual(['yaml']);
    expect(await offered('status', '--output=y')).toEqual(['--output=yaml']);
    expect(await offered('rotate', 'seed', 'a')).toEqual(['activate']);
    expect(await offered('')).not.toContain('__complete');
  });

  it('knows contexts, workloads and slots, and leaves files to the shell', async () => {
    await test.set();
    const [name = ''] = await offered('context', 'use', '');
    expect(name).not.toBe('');
    expect(await offered('status', '--context', '')).toEqual([name]);
    expect(await offered('status', '--cluster', '')).toEqual([test.fixture.cluster.clusterId]);
    expect(await offered('set', '--manifest', '')).toEqual([]);
  });

  it('offers nothing, and no error, where nothing is known', async () => {
    const said = await test.desk.witan(['__complete', 'words', '--', 'cluster', 'can-stop', '']);
    expect(said).toEqual({ code: 0, stdout: '', stderr: '' });
  });

  it('knows what shells make of a word', async () => {
    const all = await offered('rotate', 'seed', '');
    expect(all).toHaveLength(3);
    expect(await offered('rotate', 'seed', '""')).toEqual(all);
    expect(await offered('status', '--output', '=', 'y')).toEqual(['yaml']);
    expect(await offered('status', '--output', '=')).toContain('yaml');
  });

  it('refuses a shell that it does not know', async () => {
    const { code, stderr } = await test.desk.witan(['completion', 'tcsh']);
    expect({ code, named: stderr.includes('fish') }).toEqual({ code: 2, named: true });
  });

  it('works in bash', async () => {
    const bin = test.desk.path('bin');
    await mkdir(bin);
    // Says what it was asked, so that the test sees the words as bash splits them.
    await writeFile(`${bin}/witan`, '#!/bin/sh\nprintf "%s\\n" "$*"\n');
    await chmod(`${bin}/witan`, 0o755);
    const typed = 'COMP_WORDS=(witan cluster can-stop "") COMP_CWORD=3';
    const script = `${SCRIPTS.bash}\n${typed}; _witan; printf '%s|' "\${COMPREPLY[@]}"`;
    const env = { PATH: `${bin}:${process.env['PATH'] ?? ''}` };
    const { stdout, stderr } = spawnSync('bash', ['--norc', '-c', script], {
      encoding: 'utf8',
      env,
    });
    expect(stderr).toBe('');
    expect(stdout).toBe('__complete words -- cluster can-stop |');
  });
});
