/** Reads the values to import from the Secrets in Kubernetes files. */
import {
  locatorOf,
  placeholderIn,
  readConfig,
  readSources,
  secretKeysIn,
  SOPS,
  type SecretKey,
} from '@witan/kubernetes';
import { CliError } from '../errors.ts';
import { readText } from '../files.ts';
import { readDeployment } from '../kubernetes/deployment-files.ts';
import { selectSecrets } from '../kubernetes/selection.ts';
import type { Printer } from '../output/printer.ts';
import { Problems } from '../problems.ts';
import { unknownName } from '../unknown-name.ts';
import { unresolved, valueNotes } from './value-checks.ts';
import type { ValueOptions, Values } from './values.ts';

/** The output of `witan generate` has marks, so an unmarked Secret's empty values are its own. */
type Key = SecretKey & { readonly mayBeEmpty: boolean };

/**
 * @param wanted the name of one Secret, or names of imported secrets; default: all held keys
 * @throws CliError CLI_USAGE, CLI_SECRET_UNKNOWN, CLI_FILE_UNREADABLE; ProblemsError
 */
export async function readKubernetesValues(
  file: readonly string[],
  options: ValueOptions,
  wanted: string | readonly string[] | undefined,
  printer?: Pick<Printer, 'note'>,
): Promise<Values> {
  const keys = chosen(await readKeys(file, options), wanted);
  for (const { name, placeholder } of keys) {
    if (placeholder?.isCertain === true) throw unresolved(name, placeholder);
  }
  const malformed = keys.find(({ isValid }) => !isValid);
  if (malformed !== undefined) {
    const message = 'a value in data is not base64; encode it, or move it to stringData';
    throw new CliError('CLI_USAGE', message, { fields: { secret: malformed.name } });
  }
  for (const [secret, own] of Map.groupBy(keys, (key) => `${key.namespace}/${key.secret}`)) {
    if (own.some(({ value, mayBeEmpty }) => mayBeEmpty || value.byteLength > 0)) continue;
    const message = 'the Secret has only empty values; use the input of witan generate';
    throw new CliError('CLI_USAGE', message, { fields: { secret } });
  }
  for (const { name, value, placeholder } of keys) {
    for (const note of valueNotes(`The value of ${name}`, value, placeholder)) printer?.note(note);
  }
  return new Map(keys.map(({ name, value }) => [name, value]));
}

async function readKeys(
  file: readonly string[],
  { config: name, namespace: given, holdSecrets: isAsked }: ValueOptions,
): Promise<readonly Key[]> {
  const problems = new Problems();
  const text = name === undefined ? undefined : await readText(name, 'configuration file');
  const config =
    text === undefined ? undefined : readConfig({ name: name ?? '', text }, problems.report);
  const configured = config?.options.value['namespace'];
  const namespace = given ?? (typeof configured === 'string' ? configured : 'default');
  const files = await readDeployment({ file, own: name === undefined ? [] : [name] });
  const read = readSources(files, problems.report);
  const holdSecrets = isAsked ?? config?.options.value['hold-secrets'] === true;
  const selection = { namespace, holdSecrets, secretRules: config?.secrets ?? [] };
  const { sources } = selectSecrets(read, selection, problems);
  const keys = secretKeysIn(sources, namespace, problems.report);
  // A dotenv file, or a document whose kind is encrypted too, has no Secret to name.
  const encrypted = files.find((one) => placeholderIn(one.text) === SOPS);
  if (encrypted !== undefined && keys.length === 0) throw unresolved(encrypted.name, SOPS);
  problems.throwIfAny(locatorOf(sources));
  const marked = secretKeysIn(read, namespace, problems.report).filter(({ isHeld }) => isHeld);
  const isMarked = (name: string): boolean => marked.some((one) => one.name === name);
  return keys.map((key) => ({ ...key, mayBeEmpty: holdSecrets && !isMarked(key.name) }));
}

function chosen(
  keys: readonly Key[],
  wanted: string | readonly string[] | undefined,
): readonly Key[] {
  if (typeof wanted === 'object') return keys.filter(({ name }) => wanted.includes(name));
  const named = keys.filter(({ secret }) => wanted === undefined || secret === wanted);
  const held = named.filter(({ isHeld }) => isHeld);
  if (held.length > 0) return held;
  if (wanted === undefined) {
    const expected =
      '--hold-secrets, the annotation witan.dev/held, secrets in --config, or a NAME';
    throw new CliError('CLI_USAGE', 'the files have no held Secret', { fields: { expected } });
  }
  if (named.length > 0) return named;
  const known = [...new Set(keys.map(({ secret }) => secret))];
  const message = 'the files have no Secret with this name';
  throw unknownName('CLI_SECRET_UNKNOWN', message, { found: wanted, known });
}
