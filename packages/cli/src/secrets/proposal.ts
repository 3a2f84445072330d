/** Checks a proposed change of secrets against the approving owner's own copy of the values. */
import { nodeCrypto } from '@witan/keys';
import { secretCommitment, type SecretChange, type SecretContent } from '@witan/manifest';
import type { CommandContext } from '../context.ts';
import { CliError, missingOption } from '../errors.ts';
import { readSalt, readValues, type ValueOptions, type Values } from './values.ts';

/** Whether a change sets exactly the secrets that have these values. */
export function setsNames({ action, secrets }: SecretChange, values: Values): boolean {
  const isSame = secrets.length === values.size && secrets.every(({ name }) => values.has(name));
  return action === 'set' && isSame;
}

/**
 * Reads the values and the salt of a pending change.
 *
 * @returns undefined for a deletion
 * @throws CliError CLI_USAGE, CLI_SECRET_DIFFERS
 */
export async function contentOfProposal(
  context: CommandContext,
  options: ValueOptions,
  change: SecretChange,
): Promise<SecretContent | undefined> {
  if (change.action === 'delete') return undefined;
  if (options.saltFile === undefined) {
    const expected = "the proposer's salt file, and your copy of the value: --from-file or --file";
    throw missingOption({ option: '--salt-file', expected });
  }
  const salt = await readSalt(options.saltFile);
  const names = change.secrets.map(({ name }) => name);
  const values = await readValues(context, names, options);
  const content = { salt, values: names.flatMap((name) => values.get(name) ?? []) };
  const commitment = secretCommitment(change.secrets, content, nodeCrypto);
  if (setsNames(change, values) && commitment === change.commitment) return content;
  throw new CliError('CLI_SECRET_DIFFERS');
}
