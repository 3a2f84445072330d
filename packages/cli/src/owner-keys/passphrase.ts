/** The passphrase of an encrypted key: from a file, a command, or the person at the terminal. */
import { spawn } from 'node:child_process';
import { text } from 'node:stream/consumers';
import { Secret, utf8 } from '@witan/core';
import type { CommandContext } from '../context.ts';
import { CliError } from '../errors.ts';
import { readText } from '../files.ts';

const FILE = 'WITAN_PASSPHRASE_FILE';
const COMMAND = 'WITAN_PASSPHRASE_COMMAND';

/** @throws CliError CLI_KEY_LOCKED where nobody can be asked */
export async function passphraseFor(context: CommandContext, path: string): Promise<Secret> {
  return new Secret(utf8(await said(context, path)));
}

async function said(context: CommandContext, path: string): Promise<string> {
  const { env, askSecret } = context;
  const file = env[FILE] ?? '';
  if (file !== '') return firstLine(await readText(file, 'passphrase'));
  const command = env[COMMAND] ?? '';
  if (command !== '') return firstLine(await outputOf(command, env, path));
  if (askSecret !== undefined) return await askSecret(`Passphrase of ${path}: `);
  const expected = `${FILE}, ${COMMAND}, or an interactive terminal`;
  throw locked(path, expected, 'none');
}

/** @param found never the passphrase */
export function locked(path: string, expected: string, found: string): CliError {
  const fields = { path, expected, found };
  return new CliError('CLI_KEY_LOCKED', { fields });
}

/** Strips the line ending that editors and commands add to a passphrase or PIN. */
export function firstLine(text: string): string {
  return text.split(/\r?\n/, 1)[0] ?? '';
}

async function outputOf(
  command: string,
  env: CommandContext['env'],
  path: string,
): Promise<string> {
  const child = spawn(command, { shell: true, env, stdio: ['inherit', 'pipe', 'inherit'] });
  const ended = new Promise<number | null>((resolve) => {
    child.once('error', () => resolve(null));
    child.once('close', resolve);
  });
  const [output, code] = await Promise.all([text(child.stdout), ended]);
  if (code === 0) return output;
  throw locked(
    path,
    `${COMMAND} to exit with code 0`,
    code === null ? 'no such command' : String(code),
  );
}
