/** Reads the values of secrets from files, standard input or a prompt, and the salt file. */
import { byteLengthOf, fromHex, toHex, utf8 } from '@witan/core';
import { nodeRandom } from '@witan/keys';
import {
  IMPORTED_VALUE_BYTES_MAX,
  isImportedName,
  ManifestError,
  SECRET_CHANGE_BYTES_MAX,
  SECRET_SALT_BYTES,
  SECRETS_PER_CHANGE_MAX,
} from '@witan/manifest';
import type { CommandContext } from '../context.ts';
import { CliError, missingOption, wrongOption } from '../errors.ts';
import { exists, readInput, readText, writeOutput } from '../files.ts';
import { requireUnusedInput } from '../stdio/streams.ts';

/** Where the values come from. */
export interface ValueOptions {
  /** A file with one value; `-` is standard input. */
  readonly fromFile?: string;
  /** Accepts an empty file or input as that value. */
  readonly allowEmpty?: boolean;
  /** Kubernetes files with Secrets. */
  readonly file?: readonly string[];
  /** The configuration file of `witan generate`, which marks Secrets as held. */
  readonly config?: string;
  /** Holds the same Secrets as this option of `witan generate`. */
  readonly holdSecrets?: boolean;
  readonly namespace?: string;
  /** The salt that owners who approve separately share. */
  readonly saltFile?: string;
}

/** Values by the names of their secrets. */
export type Values = ReadonlyMap<string, Uint8Array>;

const SALT = new RegExp(`^[0-9a-f]{${2 * SECRET_SALT_BYTES}}$`);
const WHAT = 'secret value';

/** The error never quotes the text, which may be a value by mistake. @throws CliError CLI_USAGE */
export function checkName(name: string): void {
  if (isImportedName(name)) return;
  const expected = 'a DNS label or NAMESPACE/SECRET/KEY; a value is never an argument';
  throw wrongOption({ option: 'NAME', expected, found: 'other text' });
}

/**
 * @param wanted the NAME argument, or the names in a pending change
 * @throws CliError CLI_USAGE, CLI_FILE_UNREADABLE; ManifestError SECRET_TOO_LARGE
 */
export async function readValues(
  context: CommandContext,
  wanted: string | readonly string[] | undefined,
  options: ValueOptions,
): Promise<Values> {
  const { file, fromFile } = options;
  if (file === undefined) {
    const [name, second] = [wanted ?? []].flat();
    if (name === undefined || second !== undefined) {
      throw missingOption({ option: '--file', expected: 'Kubernetes files, or one secret NAME' });
    }
    return new Map([[name, await readValue(context, name, options)]]);
  }
  if (fromFile !== undefined) {
    throw wrongOption({ option: '--file', expected: 'no --from-file', found: 'both' });
  }
  const { readKubernetesValues } = await import('./kubernetes-values.ts');
  const values = await readKubernetesValues(file, options, wanted, context.printer);
  checkLimits(values);
  return values;
}

async function readValue(
  { askSecret, printer }: CommandContext,
  name: string,
  { fromFile: path, allowEmpty = false }: ValueOptions,
): Promise<Uint8Array> {
  let value: Uint8Array;
  if (path === undefined) requireUnusedInput('--from-file');
  if (askSecret === undefined || (path !== undefined && path !== '-')) {
    value = await readInput(path ?? '-', WHAT, IMPORTED_VALUE_BYTES_MAX);
  } else {
    const typed = await askSecret(`Value of ${name}: `);
    if (typed !== (await askSecret('Repeat the value: '))) {
      throw new CliError('CLI_USAGE', 'the two values differ, so nothing was sent; try again');
    }
    value = utf8(typed);
  }
  // An empty pipe usually means that the command before it has failed.
  if (value.byteLength === 0 && !allowEmpty) {
    const message =
      'the value is empty, so nothing was sent; check the file or pipe, or pass --allow-empty';
    throw new CliError('CLI_USAGE', message, { fields: { name } });
  }
  const { checkSingleValue } = await import('./value-checks.ts');
  for (const note of checkSingleValue(name, value)) printer.note(note);
  return value;
}

function checkLimits(values: Values): void {
  checkCount(values.size);
  for (const name of values.keys()) checkName(name);
  const limit = (path: string, expected: number, found: number): void => {
    if (found > expected) throw new ManifestError('SECRET_TOO_LARGE', { path, expected, found });
  };
  for (const [name, value] of values) limit(name, IMPORTED_VALUE_BYTES_MAX, value.byteLength);
  limit('all values of one change', SECRET_CHANGE_BYTES_MAX, byteLengthOf([...values.values()]));
}

/** @throws CliError CLI_USAGE if one change cannot have this many secrets */
export function checkCount(found: number): void {
  if (found <= SECRETS_PER_CHANGE_MAX) return;
  const fields = { expected: `at most ${SECRETS_PER_CHANGE_MAX}`, found };
  throw new CliError('CLI_USAGE', 'too many secrets for one change; split it', { fields });
}

/** The salt in a file, or a random one. A file that does not exist is created. */
export async function saltFor({ printer }: CommandContext, path?: string): Promise<Uint8Array> {
  if (path !== undefined && (await exists(path))) return await readSalt(path);
  const salt = nodeRandom.bytes(SECRET_SALT_BYTES);
  if (path === undefined) return salt;
  await writeOutput({ path, content: `${toHex(salt)}\n`, mode: 0o600 });
  printer.note(`Created ${path}. Give it to the other owners as privately as the value.\n`);
  return salt;
}

/** @throws CliError CLI_USAGE, CLI_FILE_UNREADABLE */
export async function readSalt(path: string): Promise<Uint8Array> {
  const text = (await readText(path, 'salt file')).trim();
  if (SALT.test(text)) return fromHex(text);
  const expected = 'the file that witan secret set created';
  throw wrongOption({ option: '--salt-file', expected, found: 'other content' });
}
