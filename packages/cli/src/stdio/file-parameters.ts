/** What `-` means for each option and argument that names a file, derived from the command tree. */
import type { Command } from 'commander';
import { wrongOption } from '../errors.ts';
import { pathOf } from '../help/command-path.ts';
import { FlagAlias } from '../help/flag-aliases.ts';

/** An option or argument that names a file or a directory. */
export interface FileParameter {
  /** `--manifest`, or `<file>` for an argument. */
  readonly name: string;
  /** `printed`: an output for which the command has its own form. `refused`: see `reason`. */
  readonly role: 'input' | 'output' | 'printed' | 'refused';
  /** Why a stream cannot take its place. */
  readonly reason?: string;
  /** The parsed values. */
  readonly values: readonly unknown[];
}

type Meaning = Pick<FileParameter, 'role' | 'reason'>;

const FILE = /[<[|](?:files?|paths?|manifest|evidence|pod|request)(?:\.\.\.)?[>\]]$/;
const DIRECTORY = /[<[](?:dir|directory)[>\]]$/;

const OUTPUT: Meaning = { role: 'output' };
const UPDATED: Meaning = { role: 'refused', reason: 'a file, because it is read and written' };
const IMAGE: Meaning = { role: 'refused', reason: 'a file, because a pipe has no random access' };

/** By `COMMAND NAME`, or by `NAME` for all commands. Any other file is an input. */
const MEANINGS: ReadonlyMap<string, Meaning> = new Map([
  ['--out', OUTPUT],
  ['--prepare', OUTPUT],
  ['--report', OUTPUT],
  ['--token', OUTPUT],
  ['--jwks', OUTPUT],
  ['backup save <file>', OUTPUT],
  ['generate --out', { role: 'printed' }],
  ['share get --out', { role: 'printed' }],
  ['share open --out', { role: 'printed' }],
  ['--kubeconfig', { role: 'refused', reason: 'a file, because Helm and kubectl open it' }],
  ['--lock', UPDATED],
  ['--simulated-keys', UPDATED],
  ['install --reference-values', UPDATED],
  ['upgrade --reference-values', UPDATED],
  ['scale --reference-values', UPDATED],
  ['volume restore --image', IMAGE],
  ['volume restore --out', IMAGE],
]);

/** The parameters of a command that name files, with their values once it has been parsed. */
export function fileParametersOf(command: Command): readonly FileParameter[] {
  const given = command.opts<Readonly<Record<string, unknown>>>();
  const flags = command.options.filter((one) => !(one instanceof FlagAlias));
  const options = flags.map((one) => ({
    name: one.long ?? one.flags,
    form: one.flags,
    value: given[one.attributeName()],
  }));
  const operands = command.registeredArguments.map((one, index) => {
    const name = `<${one.name()}>`;
    return { name, form: name, value: command.processedArgs[index] as unknown };
  });
  const path = pathOf(command);
  return [...options, ...operands].flatMap(({ name, form, value }) => {
    const meaning = MEANINGS.get(`${path} ${name}`) ?? usualMeaning(command, name, form);
    return meaning === undefined ? [] : [{ name, ...meaning, values: [value ?? []].flat() }];
  });
}

function usualMeaning(command: Command, name: string, form: string): Meaning | undefined {
  if (DIRECTORY.test(form)) return { role: 'refused', reason: 'a directory' };
  if (!FILE.test(form)) return undefined;
  if (command.name() === 'post-render') {
    return { role: 'refused', reason: 'a file, because Helm uses standard input and output' };
  }
  const isAttached = name === '--prepare' && command.getOptionValue('attach') !== undefined;
  return (isAttached ? undefined : MEANINGS.get(name)) ?? { role: 'input' };
}

/**
 * @returns the names of the parameters that use each stream
 * @throws CliError CLI_USAGE if `-` cannot stand for a parameter, or two need the same stream
 */
export function streamUsers(parameters: readonly FileParameter[]): {
  readonly input: string | undefined;
  readonly output: string | undefined;
} {
  const dashes = parameters.flatMap((one) => one.values.filter((v) => v === '-').map(() => one));
  const refused = dashes.find(({ role }) => role === 'refused');
  if (refused !== undefined) {
    throw wrongOption({ option: refused.name, expected: refused.reason ?? '', found: '-' });
  }
  const [input, output] = (['input', 'output'] as const).map((stream) => {
    // `-f - -f -` has always read the deployment once.
    const [first, ...others] = dashes.filter(({ role }) => role === stream);
    const second = others.find(({ name }) => name !== '--file' || name !== first?.name);
    if (first === undefined || second === undefined) return first?.name;
    const expected = `a file, because ${first.name} already uses standard ${stream}`;
    throw wrongOption({ option: second.name, expected, found: '-' });
  });
  return { input, output };
}
