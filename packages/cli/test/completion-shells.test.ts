/**
 * Words completed by the shells themselves, each with the script that it is given and a `witan`
 * that runs. What has one candidate alone is typed, so that each shell can say the word in its way.
 */
import { execFile, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { chmod } from 'node:fs/promises';
import { createServer } from 'node:net';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { skipUnless } from '@witan/testkit/needs';
import { SHELLS, type Shell } from '../src/commands/completion/scripts.ts';
import { Desk } from './support/desk.ts';

const SCRIPTS = join(import.meta.dirname, 'support/shells');

/** What is typed, and how the last word ends. */
const LINES: Readonly<Record<string, string>> = {
  'witan sta': 'status',
  'witan status --wat': '--watch',
  'witan status --output y': 'yaml',
  'witan status --output=y': '--output=yaml',
  'witan context use ': 'the-only-one',
  'witan set --manifest my-man': 'my-manifest.json',
};

/** Each says one completed word a line, given the typed lines as arguments. */
const PROGRAMS: Readonly<Record<Shell, readonly [string, readonly string[], string]>> = {
  bash: ['bash', ['--norc', '--noprofile'], 'complete.bash'],
  zsh: ['zsh', ['-f'], 'complete.zsh'],
  fish: ['fish', ['--no-config'], 'complete.fish'],
  powershell: ['pwsh', ['-NoProfile', '-NonInteractive', '-File'], 'complete.ps1'],
};

const server = createServer((connection) => {
  connection.once('data', (bytes) => {
    const argv = JSON.parse(bytes.toString('utf8')) as readonly string[];
    void desk.witan(argv).then(({ stdout }) => connection.end(stdout));
  });
});
let desk: Desk;

beforeAll(async () => {
  desk = await Desk.open();
  await desk.witan(['context', 'set', 'the-only-one', '--endpoint', 'witan-0.example:7070']);
  await desk.write('my-manifest.json', {});
  const socket = desk.path('socket');
  await once(server.listen(socket), 'listening');
  const command = [process.execPath, join(SCRIPTS, 'witan.mjs'), socket];
  await desk.write('witan', `#!/bin/sh\nexec '${command.join("' '")}' "$@"\n`);
  await chmod(desk.path('witan'), 0o755);
});
afterAll(async () => {
  server.close();
  await desk.close();
});

describe('completion by the shell itself', () => {
  for (const shell of SHELLS) {
    const [program, options, script] = PROGRAMS[shell];
    const isInstalled = spawnSync(program, ['--version']).error === undefined;
    const needsShell = skipUnless(isInstalled, `${program} is not installed`);
    it(`works in ${shell}`, needsShell, async () => {
      const path = `${desk.directory}${delimiter}${process.env['PATH'] ?? ''}`;
      const { stdout, stderr } = await promisify(execFile)(
        program,
        [...options, join(SCRIPTS, script), ...Object.keys(LINES)],
        { cwd: desk.directory, env: { HOME: desk.directory, PATH: path, TERM: 'dumb' } },
      );
      expect(stderr).toBe('');
      expect(stdout.trim().split('\n')).toEqual(Object.values(LINES));
    });
  }
});
