/** Builds the parser of the command line from the definitions of the commands. */
import { Command, CommanderError } from 'commander';
import {
  optionsOf,
  type CommandDetails,
  type Definition,
  type Flags,
  type Ports,
} from './commands/define.ts';
import { routeHelm, type HelmCall } from './commands/helm/route.ts';
import { COMMANDS } from './commands/index.ts';
import { versionLine } from './commands/version/command.ts';
import { EXIT, exitCodesHelp } from './exit-codes.ts';
import { groupCommands } from './help/command-groups.ts';
import { addFlagAliases } from './help/flag-aliases.ts';
import { groupFlags } from './help/flag-groups.ts';
import { OUTPUT_FORMATS } from './output/output-formats.ts';
import { withoutCommands } from './owner-keys/command-name.ts';

/** What the parser needs. */
export interface ProgramOptions extends Ports {
  readonly stdout: (text: string) => void;
  readonly stderr: (text: string) => void;
  readonly env?: Readonly<Record<string, string | undefined>>;
  /** Commands that only development has. */
  readonly extraCommands?: readonly Definition[];
}

/** The command that a command line selects. */
export interface Selection {
  readonly details: CommandDetails;
  readonly parsed: Command;
}

const OUTPUT: Flags = {
  '-o, --output <format>': { help: `output format: ${OUTPUT_FORMATS.join(', ')}`, default: 'text' },
  '--json': 'alias for --output json',
};

const OTHER_HELM_COMMANDS =
  'Commands that change no release, such as list, go to Helm; most plugins do not.\n' +
  'See docs/deploy/helm-compatibility.md.';

/** @returns an exit code if the parser has printed the help, the version or a usage error */
export function parse(
  argv: readonly string[],
  options: ProgramOptions,
): Selection | HelmCall | number {
  let result: Selection | number = EXIT.ok;
  const stderr = (text: string): void => options.stderr(withoutCommands(text, argv));
  const select = (selection: Selection): void => void (result = selection);
  const program = createProgram({ ...options, stderr }, select, argv[0]);
  const helm = program.commands.find((one) => one.name() === 'helm' && argv[0] === 'helm');
  // There, --version names the version of a chart.
  if (helm) program.enablePositionalOptions();
  helm?.addHelpText('after', `\n${OTHER_HELM_COMMANDS}`).showHelpAfterError(OTHER_HELM_COMMANDS);
  try {
    const route = helm && routeHelm(argv.slice(1), helm, options.env ?? {});
    if (route && 'forHelm' in route) return route;
    program.parse(route ? ['helm', ...route.own] : argv, { from: 'user' });
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    return error.exitCode === 0 ? EXIT.ok : EXIT.usage;
  }
  return result;
}

/** The tree of all commands. If `first` names a command, only its branch is built, to save time. */
export function createProgram(
  { stdout, stderr, commit, extraCommands = [] }: ProgramOptions,
  select?: (selection: Selection) => void,
  first?: string,
): Command {
  const program = new Command('witan')
    .description('Set up, verify and operate a cluster of Witan Coordinators.')
    .addHelpText('after', '\nRun witan COMMAND --help for its options, exit codes and an example.')
    .option('-V, --version', 'print the version')
    .on('option:version', () => {
      stdout(versionLine(commit?.()));
      throw new CommanderError(0, 'commander.version', '');
    })
    .showHelpAfterError('(see --help)')
    .configureOutput({ writeOut: stdout, writeErr: stderr })
    .exitOverride();
  const all = [...COMMANDS, ...extraCommands];
  const branch = all.filter(({ syntax }) => syntax.split(' ')[0] === first);
  // Completion reads the whole tree.
  for (const details of branch.length === 0 || first === '__complete' ? all : branch) {
    const parsed = addCommand(program, details.syntax.split(' '), details);
    if ('run' in details) parsed.action(() => select?.({ details, parsed }));
  }
  groupCommands(program);
  addFlagAliases(program);
  return program;
}

function addCommand(parent: Command, words: readonly string[], details: Definition): Command {
  const group = parent.commands.find((one) => one.name() === words[0]);
  if (group !== undefined) return addCommand(group, words.slice(1), details);
  if (!('run' in details)) return parent.command(words.join(' ')).description(details.description);
  const { description, flags, notes, example, exitCodes = [], passThrough } = details;
  const { isDefault = false, isHidden: hidden = false, allowsExcessArguments } = details;
  const command = parent.command(words.join(' '), { isDefault, hidden }).description(description);
  for (const option of optionsOf({ ...flags, ...(!hidden && OUTPUT) })) command.addOption(option);
  groupFlags(command, example);
  if (passThrough) command.usage(`[options] ${passThrough}`).allowUnknownOption();
  if (passThrough || allowsExcessArguments) command.allowExcessArguments();
  if (notes) command.addHelpText('after', notes);
  return command.addHelpText('after', `${exitCodesHelp(exitCodes)}\n\nExample:\n  ${example}\n`);
}
