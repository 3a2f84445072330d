/** The help of each command lists exactly the exit codes of the errors that it can reach. */
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { CliError, type CliErrorCode } from '../../packages/cli/src/errors.ts';
import { exitCodeOf } from '../../packages/cli/src/exit-code-of.ts';
import { pathOf } from '../../packages/cli/src/help/command-path.ts';
import { parse } from '../../packages/cli/src/program.ts';
import { extraCommands } from '../../packages/devcluster/src/extra-commands.ts';
import { commandTree, helpOf, leavesOf, requiredWords } from './command-lines.ts';
import { Declarations } from './reachable-errors.ts';

/** Any command can succeed, meet an unexpected error, or get an invalid option. */
const ALWAYS = [0, 1, 2];

/** Calls into other packages, and the codes of their errors. */
const CALLS: readonly (readonly [RegExp, readonly number[]])[] = [
  [/\bcreateClient\(/, [3]],
  [/\b(?:readBackup|askRegistries|exportCommand|importCommand)\(/, [3]],
  [/\.checkManifest\(/, [4]],
  [/\.(?:setManifest|approve|withdraw|changeSlots|rotate|changeVolume|changeSecrets)\(/, [4, 7]],
];

const SELF_CONTAINED: readonly string[] = ['version', 'completion'];

const declarations = new Declarations(
  join(import.meta.dirname, '../..'),
  'packages/{cli,devcluster}/src/**/*.ts',
);

/** The source text of the function that a command line would run. */
function actionOf(argv: readonly string[]): string {
  const stderr = (text: string): void => expect.fail(text);
  const selection = parse(argv, { stdout: stderr, stderr, extraCommands });
  return typeof selection === 'number' || 'forHelm' in selection
    ? ''
    : selection.details.run.toString();
}

function codesOf(source: string): readonly number[] {
  // A code in a comparison or a table is not thrown.
  const thrown = source.match(/(?<![=!]== ')(?<=')CLI_[A-Z_]+(?=')/g) ?? [];
  const codes = [
    ...ALWAYS,
    ...thrown.map((code) =>
      exitCodeOf(new CliError(code as CliErrorCode, { fields: { exitCode: 1 } })),
    ),
    ...CALLS.flatMap(([call, theirs]) => (call.test(source) ? theirs : [])),
  ];
  return [...new Set(codes)].toSorted((a, b) => a - b);
}

it('lists the exit codes that each command can return, and no others', () => {
  const listed: Record<string, string> = {};
  const reached: Record<string, string> = {};
  for (const command of leavesOf(commandTree())) {
    const path = pathOf(command);
    const help = helpOf(command);
    listed[path] =
      /^Exit codes:\n(?: .*\n)+/m
        .exec(help)?.[0]
        .match(/(?<=^ +)\d+/gm)
        ?.join() ?? '';
    const action = actionOf([...path.split(' '), ...requiredWords(command)]);
    const source = SELF_CONTAINED.includes(path) ? action : declarations.reachedFrom(action);
    expect(source, `the implementation of ${path}`).not.toBe('');
    reached[path] = codesOf(source).join();
  }
  expect(listed, 'update exitCodes in the definition of the command').toEqual(reached);
});
