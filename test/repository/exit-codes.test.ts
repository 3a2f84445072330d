/** The help of each command lists exactly the exit codes of the errors that it can reach. */
import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import { CliError, type CliErrorCode } from '../../packages/cli/src/errors.ts';
import { exitCodeOf } from '../../packages/cli/src/exit-code-of.ts';
import { pathOf } from '../../packages/cli/src/help/command-path.ts';
import { run } from '../../packages/cli/src/run.ts';
import { extraCommands } from '../../packages/devcluster/src/extra-commands.ts';
import { commandTree, helpOf, leavesOf, requiredWords } from './command-lines.ts';
import { Declarations } from './reachable-errors.ts';

const actions = vi.hoisted((): string[] => []);
vi.mock('../../packages/cli/src/perform.ts', () => ({
  perform: (action: () => unknown) => Promise.resolve(actions.push(action.toString()) && 0),
}));

/** Any command can succeed, meet an unexpected error, or get an invalid option. */
const ALWAYS = [0, 1, 2];

/** Calls into other packages, and the codes of their errors. */
const CALLS: readonly (readonly [RegExp, readonly number[]])[] = [
  [/\bcreateClient\(/, [3]],
  [/\b(?:readBackup|askRegistries|exportCommand|importCommand)\(/, [3]],
  [/\.checkManifest\(/, [4]],
  [/\.(?:setManifest|approve|withdraw|changeSlots|rotate|changeVolume|changeSecrets)\(/, [4, 7]],
];

/** Implementations whose names are in neither the action nor the command. */
const IMPLEMENTATIONS: Readonly<Record<string, string>> = {
  'helm install': 'helmUpgrade',
  install: 'install installAndApply',
};
const SELF_CONTAINED: readonly string[] = ['version', 'completion'];

const declarations = new Declarations(
  join(import.meta.dirname, '../..'),
  'packages/{cli,devcluster}/src/**/*.ts',
);

/** The source text of the function that a command line would run. */
async function actionOf(argv: readonly string[]): Promise<string> {
  const stderr = (text: string): void => expect.fail(text);
  await run({ argv, env: {}, stdout: stderr, stderr, extraCommands });
  return actions.pop() ?? '';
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

it('lists the exit codes that each command can return, and no others', async () => {
  const listed: Record<string, string> = {};
  const reached: Record<string, string> = {};
  for (const command of leavesOf(await commandTree())) {
    const path = pathOf(command);
    const help = helpOf(command);
    listed[path] =
      /^Exit codes:\n(?: .*\n)+/m
        .exec(help)?.[0]
        .match(/(?<=^ +)\d+/gm)
        ?.join() ?? '';
    const action = await actionOf([...path.split(' '), ...requiredWords(command)]);
    const camel = path.replaceAll(/[ -](\w)/g, (_, letter: string) => letter.toUpperCase());
    const computed = /\[verb\]|load\(\)\)\(/.test(action) ? `${command.name()} ${camel}` : '';
    const names = IMPLEMENTATIONS[path] ?? `${action} ${computed}`;
    const source = SELF_CONTAINED.includes(path) ? action : declarations.reachedFrom(names);
    expect(source, `the implementation of ${path}`).not.toBe('');
    reached[path] = codesOf(source).join();
  }
  expect(listed, 'update packages/cli/src/help/exit-code-help.ts').toEqual(reached);
});
