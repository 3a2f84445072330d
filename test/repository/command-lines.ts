/** Finds `witan` commands in text, and checks them with the CLI's own parser. */
import { createProgram, parse } from '../../packages/cli/src/program.ts';
import { extraCommands } from '../../packages/devcluster/src/extra-commands.ts';

type Command = ReturnType<typeof createProgram>;

const QUIET = { stdout: () => undefined, stderr: () => undefined, extraCommands };

/** The `sh` code blocks of a Markdown page. */
export function shellBlocks(markdown: string): readonly string[] {
  return Array.from(markdown.matchAll(/^ *```sh\n(.*?)^ *```/gms), ([, block = '']) => block);
}

/** The arguments of each `witan` command in a shell script. */
export function commandsInScript(script: string): readonly (readonly string[])[] {
  const text = script.replaceAll(/\\\n/g, ' ').replaceAll(/<\([^)]*\)|"\$\([^)]*\)"/g, 'FILE');
  const starts = /(?<=^|[|&;(]|^ *\d+\.|Next:|\b(?:npx|do)|^\w+=[^\s(]+) *witan (.*)/gm;
  return Array.from(text.matchAll(starts), ([, line = '']) => line).flatMap((line) => {
    const words = line.match(/(?:'[^']*'|"[^"]*"|[^\s'"|&;<>)])+|\S/g) ?? [];
    const end = words.findIndex((word) => /^(?:[|&;<>)]$|#)/.test(word));
    if (end === -1) return [withoutEllipsis(words)];
    return [withoutEllipsis(words.slice(0, end)), ...commandsInScript(words.slice(end).join(' '))];
  });
}

/** The manual abbreviates further options as `…`. */
function withoutEllipsis(words: readonly string[]): readonly string[] {
  return words.filter((word, at) => word !== '…' || words[at - 1]?.startsWith('--') === true);
}

/**
 * Parses a command line without running it.
 *
 * @returns the parser's error message, or the empty string
 */
export function parseProblem(argv: readonly string[]): string {
  const errors: string[] = [];
  const result = parse(argv, { ...QUIET, stderr: (text) => errors.push(text) });
  return result === 0 ? '' : (errors.join('').trim().split('\n')[0] ?? '');
}

/** The whole command tree. */
export function commandTree(): Command {
  return createProgram(QUIET);
}

/** The commands that the help shows and that have no subcommands. */
export function leavesOf(command: Command): readonly Command[] {
  if (command.commands.length === 0) return [command];
  const visible = command.createHelp().visibleCommands(command);
  return command.commands.filter((one) => visible.includes(one)).flatMap(leavesOf);
}

/** The text of a command's `--help`. */
export function helpOf(command: Command): string {
  let help = '';
  const writeOut = (text: string): void => {
    help += text;
  };
  command.configureOutput({ writeOut }).outputHelp();
  return help;
}

/** Placeholders for the required arguments and options of a command. */
export function requiredWords(command: Command): readonly string[] {
  return argumentsIn([], command);
}

/** Stands for a value, such as `FILE`, `a.json` or `3`, as opposed to a word of the sentence. */
const VALUE = /^(?!--)(?:.*[^a-z].*|new|json|yaml|snp|tdx|kubernetes)$/;

/** After these words, `witan` starts a command; elsewhere it may be just the product's name. */
const INTRODUCTION = /(?::|\b(?:run|rerun|see|with|then)) $/;

/**
 * Completes the commands that a sentence mentions. A command ends at punctuation or at the first
 * ordinary word. Required options and arguments that it leaves out are filled in, but an option
 * that it names must exist, and must have its value unless the sentence ends there.
 */
export function commandsInSentence(text: string, tree: Command): readonly (readonly string[])[] {
  const mentions = text.matchAll(
    /(?<![\w/.=-])witan (?!(?:in|on|under) )(?=([a-z][^\n,;()`'"|>&#\\]*))/g,
  );
  return Array.from(mentions, ({ 1: rest = '', index }) => {
    const words =
      rest
        .split(/[.:](?: |$)/, 1)[0]
        ?.trim()
        .split(/ +/) ?? [];
    const argv: string[] = [];
    let command = tree;
    for (let word = words[0]; word !== undefined; word = words[0]) {
      const nested = command.commands.find((one) => one.name() === word);
      if (nested === undefined) break;
      argv.push(...words.splice(0, 1));
      command = nested;
    }
    const isIntroduced = INTRODUCTION.test(text.slice(Math.max(0, index - 10), index));
    if (command === tree) return isIntroduced ? words.slice(0, 1) : ['--help'];
    if (command.commands.length > 0 && words[0]?.startsWith('-') !== true)
      return [...argv, '--help'];
    return [...argv, ...argumentsIn(words, command)];
  });
}

function argumentsIn(words: readonly string[], command: Command): readonly string[] {
  const flags: string[] = [];
  let operands = 0;
  for (let at = 0; at < words.length; at += 1) {
    const word = words[at] ?? '';
    if (word.startsWith('-')) {
      const option = command.options.find(({ long, short }) => word === long || word === short);
      flags.push(option?.long ?? word);
      if (option?.required !== true) continue;
      at += 1;
      // The parser would take the next option as the value.
      if (words[at]?.startsWith('--') === true) return flags;
      flags.push(words[at] ?? 'VALUE');
    } else if (VALUE.test(word) && operands < command.registeredArguments.length) operands += 1;
    else break;
  }
  const omitted = command.options.filter(
    ({ mandatory, long = '' }) => mandatory && !flags.includes(long),
  );
  return [
    ...command.registeredArguments
      .filter(({ required }) => required)
      .map((one) => one.argChoices?.[0] ?? 'VALUE'),
    ...omitted.flatMap(({ long = '' }) => [long, 'VALUE']),
    ...flags,
  ];
}
