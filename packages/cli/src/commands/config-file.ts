/** `--config`: default values for the options of `witan generate`, and settings for workloads. */
import { dirname, isAbsolute, join } from 'node:path';
import { KubernetesError, readConfig } from '@witan/kubernetes';
import type { Command, Option } from 'commander';
import type { GenerateOptions } from '../generator/generate.ts';
import { readText } from '../files.ts';
import { collect, optionsOf } from './define.ts';
import { RENDER_FLAGS } from './workload-flags.ts';
import { Problems } from '../problems.ts';

/** Options that describe one run rather than the deployment. */
const OF_ONE_RUN: ReadonlySet<string> = new Set([
  'config',
  'check',
  'resolve-tags',
  'upgrade-done',
  'refuse-retired',
  'allow-downgrade',
  'adopt',
]);
/** Giving one option of a group on the command line overrides the whole group. */
const EXCLUSIVE: readonly (readonly string[])[] = [
  ['all', 'selector'],
  ['pinCluster', 'newCluster', 'anyCluster'],
];
/** A path in the file is relative to the file. */
const TAKES_PATH = /<(?:file|dir|manifest)>/;

/**
 * The command line takes precedence over the file.
 *
 * @throws CliError CLI_FILE_UNREADABLE; ProblemsError
 */
export async function withConfigFile(
  command: Command,
  given: GenerateOptions,
): Promise<GenerateOptions> {
  const { config: name } = given;
  if (name === undefined) return given;
  const problems = new Problems();
  const text = await readText(name, 'configuration file');
  const { options, rules, secrets, locate } = readConfig({ name, text }, problems.report);
  const known = optionsOf(RENDER_FLAGS).filter((option) => !OF_ONE_RUN.has(option.name()));
  const values: Record<string, unknown> = {};
  for (const [key, value] of Object.entries(options.value)) {
    const option = known.find((one) => one.name() === key);
    const parsed = option && valueOf(option, value, dirname(name));
    if (option === undefined || parsed === undefined) {
      const expected = option ? shapeOf(option) : known.map((one) => one.name()).join(', ');
      const found = option ? JSON.stringify(value).slice(0, 80) : key.slice(0, 80);
      const fields = { path: `${options.path}.${key.slice(0, 80)}`, expected, found };
      problems.report(new KubernetesError('KUBERNETES_FIELD_INVALID', fields));
      continue;
    }
    const attribute = option.attributeName();
    const group = EXCLUSIVE.find((names) => names.includes(attribute)) ?? [attribute];
    if (group.every((one) => command.getOptionValueSource(one) !== 'cli'))
      values[attribute] = parsed;
  }
  problems.throwIfAny(locate);
  return { ...given, ...values, rules, secretRules: secrets };
}

/** @returns undefined for a value of the wrong type */
function valueOf(option: Option, value: unknown, directory: string): unknown {
  if (!option.required) return typeof value === 'boolean' ? value !== option.negate : undefined;
  if (option.argChoices !== undefined) return option.argChoices.find((one) => one === value);
  const isRepeatable = option.parseArg === collect;
  const items: readonly unknown[] = isRepeatable && Array.isArray(value) ? value : [value];
  // Numbers such as 1.30 would lose digits.
  if (!items.every((item) => typeof item === 'string' || Number.isSafeInteger(item)))
    return undefined;
  const texts = items
    .map(String)
    .map((one) => (TAKES_PATH.test(option.flags) && !isAbsolute(one) ? join(directory, one) : one));
  return isRepeatable ? texts : texts[0];
}

function shapeOf(option: Option): string {
  if (!option.required) return 'true or false';
  if (option.argChoices !== undefined) return option.argChoices.join(' or ');
  return option.parseArg === collect
    ? 'a string or a list of strings'
    : 'a string, in quotes if needed';
}
