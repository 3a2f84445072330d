/** Prints docs/reference/cli.md: the `--help` text of every command of the shipped programs. */
import { COMMAND_GROUPS } from '../../packages/cli/src/help/command-groups.ts';
import { showAllFlags } from '../../packages/cli/src/help/flag-groups.ts';
import { exitCodesHelp } from '../../packages/cli/src/exit-codes.ts';
import { createProgram } from '../../packages/cli/src/program.ts';
import { COORDINATOR_USAGE } from '../../packages/coordinator/src/config.ts';
import { extraCommands } from '../../packages/devcluster/src/extra-commands.ts';
import { INITIALIZER_USAGE } from '../../packages/initializer/src/settings.ts';

type Command = ReturnType<typeof createProgram>;

const HELP_COLUMNS = 100;

function fenced(text: string): string {
  return `\`\`\`text\n${text.replaceAll(/ +$/gm, '').trim()}\n\`\`\``;
}

/** The subcommands that `--help` lists, by name. */
function subcommands(command: Command): readonly Command[] {
  const visible = command.createHelp().visibleCommands(command);
  return command.commands
    .filter((one) => visible.includes(one))
    .sort((a, b) => (a.name() < b.name() ? -1 : 1));
}

function codesIn(list: string): string {
  return (list.match(/(?<=^ +)\d+/gm) ?? []).join(', ');
}

function sections(command: Command, path: readonly string[]): readonly string[] {
  let help = '';
  command.configureOutput({
    writeOut: (text) => {
      help += text;
    },
    getOutHelpWidth: () => HELP_COLUMNS,
    getOutHasColors: () => false,
  });
  showAllFlags(command).outputHelp();
  return [
    `${'#'.repeat(path.length)} ${path.join(' ')}`,
    fenced(help.replace(/^Exit codes:\n(?: .*\n)+/m, (list) => `Exit codes: ${codesIn(list)}\n`)),
    ...subcommands(command).flatMap((one) => sections(one, [...path, one.name()])),
  ];
}

function page(program: Command): string {
  const commands = subcommands(program);
  const rows = [...COMMAND_GROUPS].flatMap(([task, names]) =>
    names
      .flatMap((name) => commands.filter((one) => one.name() === name))
      .map((one, at) => {
        const link = `[\`witan ${one.name()}\`](#witan-${one.name()})`;
        return `| ${at === 0 ? task : ''} | ${link} | ${one.description()} |`;
      }),
  );
  return [
    '# Command-line reference',
    '<!-- Generated from the help texts by npm run generate. Do not edit. -->',
    'This page has the full help of `witan`, [`witan-coordinator`](#witan-coordinator) and\n' +
      '[`witan-initializer`](#witan-initializer). See also the ' +
      '[environment variables](environment.md).',
    ['| Task | Command | Description |', '| --- | --- | --- |', ...rows].join('\n'),
    '## Exit codes',
    fenced(exitCodesHelp()),
    'Each command below lists the codes that it can return.',
    ...commands.flatMap((one) => sections(one, ['witan', one.name()])),
    '## witan-coordinator',
    fenced(COORDINATOR_USAGE),
    '## witan-initializer',
    fenced(INITIALIZER_USAGE),
  ].join('\n\n');
}

const quiet = { stdout: () => undefined, stderr: () => undefined };
process.stdout.write(`${page(createProgram({ ...quiet, extraCommands }))}\n`);
