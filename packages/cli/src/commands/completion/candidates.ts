/** Computes shell completion candidates. */
import type { Command, Option } from 'commander';
import { OUTPUT_FORMATS } from '../../output/output-formats.ts';

/** Kinds of names that only a cluster or the user's settings know. */
export type NameKind = 'context' | 'cluster' | 'owner' | 'secret' | 'slot' | 'workload';

/** Returns names of one kind; does not fail if they are unavailable. */
export type NamesOf = (kind: NameKind) => Promise<readonly string[]>;

/** A completion and its description. */
export interface Candidate {
  readonly word: string;
  readonly about: string;
}

/** Options whose value has a name. */
const OPTION_NAMES: Readonly<Record<string, NameKind>> = {
  '--context': 'context',
  '--cluster': 'cluster',
  '--accept-missing': 'slot',
  '--workload': 'workload',
};
/** Keyed by command and placeholder; the more specific key takes precedence. */
const ARGUMENT_NAMES: Readonly<Record<string, NameKind>> = {
  'context name': 'context',
  'secret name': 'secret',
  slot: 'slot',
  workload: 'workload',
  owner: 'owner',
};
const STEPS = ['prepare', 'activate', 'retire'];

/**
 * @param words the words after the program name; the last is being typed and may be empty
 * @returns no candidates if a file or a free-form value comes next
 */
export async function candidatesFor(
  program: Command,
  words: readonly string[],
  namesOf: NamesOf,
): Promise<readonly Candidate[]> {
  const typed = typedSoFar(words);
  const { command, given, pending } = whereIs(program, words.slice(0, -1));
  if (pending !== undefined) return startingWith(typed, await valuesOf(pending, namesOf));
  const [, name = '', start = ''] = /^(--[^=]+)=(.*)$/.exec(typed) ?? [];
  if (name === '') return startingWith(typed, await next(command, given, typed, namesOf));
  const option = optionWithValue(command, name);
  const values = option === undefined ? [] : await valuesOf(option, namesOf);
  return startingWith(start, values).map(({ word, about }) => ({ word: `${name}=${word}`, about }));
}

/**
 * The last word as the user means it. PowerShell before 7.3 drops an empty word, so its script
 * sends a pair of quotes, which later versions pass on as they are. Bash splits `--output=json`
 * into three words.
 */
function typedSoFar(words: readonly string[]): string {
  const last = words.at(-1) ?? '';
  return last === '""' || (last === '=' && words.length > 1) ? '' : last;
}

function startingWith(start: string, all: readonly Candidate[]): readonly Candidate[] {
  return all.filter(({ word }) => word.startsWith(start));
}

function optionWithValue(command: Command, word: string): Option | undefined {
  const option = command.options.find((one) => one.long === word || one.short === word);
  return option?.required === true ? option : undefined;
}

interface CursorPosition {
  readonly command: Command;
  /** Arguments of the command so far. */
  readonly given: number;
  /** The option whose value comes next. */
  readonly pending: Option | undefined;
}

function whereIs(program: Command, words: readonly string[]): CursorPosition {
  let command = program;
  let given = 0;
  let pending: Option | undefined;
  for (const word of words) {
    if (pending !== undefined) {
      if (word === '=') continue;
      pending = undefined;
      continue;
    }
    if (word.startsWith('-')) {
      pending = optionWithValue(command, word);
      continue;
    }
    const nested = command.commands.find((one) => one.name() === word);
    if (nested === undefined) given += 1;
    else command = nested;
  }
  return { command, given, pending };
}

async function next(
  command: Command,
  given: number,
  typed: string,
  namesOf: NamesOf,
): Promise<readonly Candidate[]> {
  if (typed.startsWith('-')) {
    return command.options.flatMap(({ long, description, hidden }) =>
      hidden || typeof long !== 'string' ? [] : [{ word: long, about: description }],
    );
  }
  if (command.commands.length > 0) {
    const visible = command.createHelp().visibleCommands(command);
    return visible.map((one) => ({ word: one.name(), about: one.description() }));
  }
  const argument = command.registeredArguments[given]?.name();
  if (argument === undefined) return [];
  if (argument === 'step') return STEPS.map(plain);
  const owners = [command.name(), command.parent?.name() ?? ''];
  const keys = [...owners.map((name) => `${name} ${argument}`), argument];
  const kind = keys.map((key) => ARGUMENT_NAMES[key]).find((one) => one !== undefined);
  return kind === undefined ? [] : (await namesOf(kind)).map(plain);
}

async function valuesOf({ long }: Option, namesOf: NamesOf): Promise<readonly Candidate[]> {
  if (long === '--output') return OUTPUT_FORMATS.map(plain);
  const kind = OPTION_NAMES[long ?? ''];
  return kind === undefined ? [] : (await namesOf(kind)).map(plain);
}

function plain(word: string): Candidate {
  return { word, about: '' };
}
