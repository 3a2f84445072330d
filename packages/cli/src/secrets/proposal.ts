/** Checks a proposed change of secrets against the approving owner's own copy of the values. */
import { nodeCrypto } from '@witan/keys';
import {
  certificateSecrets,
  secretCommitment,
  type SecretChange,
  type SecretContent,
} from '@witan/manifest';
import { describeLeaf, parseChain, parseKey } from '../certificates/pem.ts';
import {
  certificateOf,
  checkReplacement,
  PUBLIC_SALT,
  readStored,
  refuseOtherKey,
  valuesOf,
} from '../certificates/stored.ts';
import type { ClusterOptions, CommandContext } from '../context.ts';
import { CliError, missingOption } from '../errors.ts';
import { readText } from '../files.ts';
import { withVerified } from '../trust/trust.ts';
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
  const { saltFile } = options;
  const salt = saltFile === undefined ? PUBLIC_SALT : await readSalt(saltFile);
  const names = change.secrets.map(({ name }) => name);
  const values = await (saltFile === undefined ? readCertificate : readValues)(
    context,
    names,
    options,
  );
  const content = { salt, values: names.flatMap((name) => values.get(name) ?? []) };
  const commitment = secretCommitment(change.secrets, content, nodeCrypto);
  if (setsNames(change, values) && commitment === change.commitment) return content;
  throw new CliError('CLI_SECRET_DIFFERS');
}

/** Only the proposals of `witan certificate` have no salt file. */
async function readCertificate(
  context: CommandContext,
  names: readonly string[],
  options: ValueOptions & ClusterOptions,
): Promise<Values> {
  const [name, ...others] = new Set(names.map(certificateOf));
  if (name === undefined || others.length > 0) {
    const expected = "the proposer's salt file, and your copy of the value: --from-file or --file";
    throw missingOption({ option: '--salt-file', expected });
  }
  const { fromFile } = options;
  if (fromFile === undefined) {
    const expected =
      'the proposed key or chain; for a proposal of witan secret set, also --salt-file';
    throw missingOption({ option: '--from-file', expected });
  }
  const text = await readText(fromFile, 'key or certificate chain');
  const [hasKey, hasChain] = certificateSecrets(name).map((one) => names.includes(one));
  const chain = hasChain ? parseChain(text) : undefined;
  if (chain !== undefined) context.printer.note(`  certificate ${describeLeaf(chain[0])}\n`);
  const key = hasKey ? parseKey(text) : undefined;
  const stored = await withVerified(context, options, (client) => readStored(client, name));
  if (chain !== undefined) checkReplacement(stored, chain, key, {});
  else if (key !== undefined) refuseOtherKey(stored, key);
  return valuesOf(name, key, chain);
}
