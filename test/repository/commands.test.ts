/** Every `witan` command in a hint, a help example or the manual passes the CLI's parser. */
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { nextCommands } from '../../packages/cli/src/commands/install/next-commands.ts';
import {
  commandsInScript,
  commandsInSentence,
  commandTree,
  parseProblem,
  shellBlocks,
} from './command-lines.ts';

const ROOT = join(import.meta.dirname, '../..');
const tree = commandTree();

type Find = (text: string) => readonly (readonly string[])[];

function problemsIn(texts: Iterable<readonly [string, string]>, find: Find): string[] {
  const places = new Map<string, string>();
  for (const [place, text] of texts) {
    for (const argv of find(text)) places.set(JSON.stringify(argv), place);
  }
  expect(places.size).toBeGreaterThan(0);
  const problems: string[] = [];
  for (const [json, place] of places) {
    const argv = JSON.parse(json) as readonly string[];
    const problem = parseProblem(argv);
    if (problem !== '') problems.push(`${place}: witan ${argv.join(' ')}: ${problem}`);
  }
  return problems;
}

function files(...patterns: readonly string[]): readonly (readonly [string, string])[] {
  const paths = globSync([...patterns], { cwd: ROOT });
  return paths.map((path) => [path, readFileSync(join(ROOT, path), 'utf8')]);
}

/** Removes comments, joins concatenated strings, and replaces interpolations with a placeholder. */
function messagesIn(source: string): string {
  return source
    .replaceAll(/\/\*\*.*?\*\/|^ *\/\/[^\n]*/gms, '')
    .replaceAll(/['`] \+\n *['`]/g, '')
    .replaceAll(/\$\{[^{}]*\}/g, 'VALUE')
    .replaceAll(String.raw`\n`, '\n');
}

const inMessages: Find = (source) => commandsInSentence(messagesIn(source), tree);

it('accepts the commands in all hints and messages', () => {
  expect(problemsIn(files('packages/*/src/**/*.ts'), inMessages)).toEqual([]);
});

it('accepts the commands that follow witan install', () => {
  const outcome = { name: 'a', namespace: 'b', referenceValues: 'my values.json', apply: '' };
  const hints = [1, 3].flatMap((replicas) =>
    [false, true].map(
      (isUpgrade) => ['hint', nextCommands({ ...outcome, replicas, isUpgrade })] as const,
    ),
  );
  expect(problemsIn(hints, commandsInScript)).toEqual([]);
});

it('accepts the shell blocks of the manual, and the examples in the help', () => {
  const inBlocks: Find = (text) => shellBlocks(text).flatMap(commandsInScript);
  const inExamples: Find = (text) =>
    (text.match(/(?<=^Example:\n)[^`]*/gm) ?? []).flatMap(commandsInScript);
  expect(problemsIn(files('*.md', 'docs/**/*.md'), inBlocks)).toEqual([]);
  expect(problemsIn(files('docs/reference/cli.md'), inExamples)).toEqual([]);
});

it.each([
  ['Next: witan generate --keep --reference-values VALUE, then apply.', 'argument missing'],
  ['see witan clusters members', 'unknown command'],
  ['run witan cluster members --all first', 'unknown option'],
])('finds the mistake in "%s"', (hint, problem) => {
  expect(problemsIn([['hint', hint]], inMessages).join()).toContain(problem);
});
