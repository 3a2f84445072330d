/** The launcher's command line. Its source is packages/initializer/launcher/launcher.c. */
import { OUTPUT_PATH } from '../objects/names.ts';

/** What the launcher does before it runs a program. */
export interface LauncherSteps {
  readonly checksHosts: boolean;
  readonly discardsOutput: boolean;
  /** The name under which the log sidecar gets the output. */
  readonly log?: string | undefined;
  /** Files from the host that it compares with their verified copies. */
  readonly files: readonly string[];
  /** Environment variables whose placeholders it replaces. */
  readonly variables: readonly string[];
  /** Whether it replaces the placeholders in the command. */
  readonly fillsArguments: boolean;
}

/** A command that starts with the launcher. */
export interface Launch<Word> extends LauncherSteps {
  /** Whether `command` is a copy from the image, which a later run of `generate` replaces. */
  readonly isFromImage: boolean;
  readonly command: readonly Word[];
}

const PLAIN = `${OUTPUT_PATH}/.launch`;
/** The launcher's name selects two of its steps. */
const NAMES: readonly (readonly [path: string, checksHosts: boolean, discardsOutput: boolean])[] = [
  [PLAIN, false, false],
  [`${OUTPUT_PATH}/.discard-output`, false, true],
  [`${OUTPUT_PATH}/.check-hosts`, true, false],
  [`${OUTPUT_PATH}/.check-hosts-discard-output`, true, true],
];
const FROM_OWNER = '--';
const FROM_IMAGE = '--from-image';
const LOG = '--log=';
const FILE = '--file=';
const VARIABLE = '--variable=';
const ARGUMENTS = '--arguments';

/** The words that precede a program; none if there is no step to take. */
export function launcherWords(steps: LauncherSteps, isFromImage: boolean): readonly string[] {
  const [path = PLAIN] =
    NAMES.find(
      ([, hosts, output]) => hosts === steps.checksHosts && output === steps.discardsOutput,
    ) ?? [];
  const options = [
    ...(steps.log === undefined ? [] : [LOG + steps.log]),
    ...steps.files.map((file) => FILE + file),
    ...steps.variables.map((name) => VARIABLE + name),
    ...(steps.fillsArguments ? [ARGUMENTS] : []),
  ];
  if (path === PLAIN && options.length === 0) return [];
  return [path, ...options, isFromImage ? FROM_IMAGE : FROM_OWNER];
}

/** Undefined unless the words start with the launcher, and all its options are fixed strings. */
export function parseLaunch<Word>(words: readonly Word[]): Launch<Word> | undefined {
  const name = NAMES.find(([path]) => path === words[0]);
  const end = words.findIndex((word) => word === FROM_OWNER || word === FROM_IMAGE);
  if (name === undefined || end === -1) return undefined;
  const options = words.slice(1, end);
  if (!options.every((word) => typeof word === 'string')) return undefined;
  const valuesOf = (prefix: string): readonly string[] =>
    options.flatMap((word) => (word.startsWith(prefix) ? [word.slice(prefix.length)] : []));
  return {
    checksHosts: name[1],
    discardsOutput: name[2],
    log: valuesOf(LOG)[0],
    files: valuesOf(FILE),
    variables: valuesOf(VARIABLE),
    fillsArguments: options.some((word) => word === ARGUMENTS),
    isFromImage: words[end] === FROM_IMAGE,
    command: words.slice(end + 1),
  };
}

/** The command that the launcher runs. */
export function withoutLauncher<Word>(words: readonly Word[]): readonly Word[] {
  return parseLaunch(words)?.command ?? words;
}
