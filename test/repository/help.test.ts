/** The conventions of the CLI's help: groups by task, and one spelling for each flag. */
import { expect, it } from 'vitest';
import { COMMAND_GROUPS } from '../../packages/cli/src/help/command-groups.ts';
import { pathOf } from '../../packages/cli/src/help/command-path.ts';
import { FLAG_GROUPS } from '../../packages/cli/src/help/flag-groups.ts';
import { parse } from '../../packages/cli/src/program.ts';
import { fileParametersOf } from '../../packages/cli/src/stdio/file-parameters.ts';
import { commandTree, helpOf, leavesOf } from './command-lines.ts';

const tree = commandTree();

it('lists every command under one task, the everyday commands first', () => {
  const help = helpOf(tree);
  const listed = help.slice(help.indexOf('Everyday')).match(/(?<=^ {2})[a-z][\w-]*/gm);
  expect(listed?.slice(0, 5)).toEqual(['install', 'helm', 'deploy', 'doctor', 'verify']);
  expect(listed).toEqual([...COMMAND_GROUPS.values()].flat());
  const headings = help.match(/^[A-Z].*(?=:$)/gm);
  expect(headings).toEqual(['Options', ...COMMAND_GROUPS.keys()]);
});

it('gives each flag the same short form in all commands', () => {
  const spellings = leavesOf(tree).flatMap((command) =>
    command.options
      // For Helm, -l means --labels.
      .filter(({ long }) => long !== '--selector' || !pathOf(command).startsWith('helm '))
      // `witan logs` has the short forms of `kubectl logs`.
      .filter(({ short = '' }) => pathOf(command) !== 'logs' || !['-c', '-p'].includes(short))
      .map(({ long = '', short = '' }) => `${long} ${short}`),
  );
  const byFlag = Map.groupBy(new Set(spellings), (one) => one.split(' ')[0]);
  expect([...byFlag.values()].filter((forms) => forms.length > 1)).toEqual([]);
});

it('shows --key only for keys that approve nothing', () => {
  const showing = leavesOf(tree).filter((command) => /^ +--key /m.test(helpOf(command)));
  const expected = [
    'application grant',
    'backup restore',
    'backup verify',
    'connect',
    'logs',
    'recover',
    'share open',
    'volume restore',
  ];
  expect(showing.map(pathOf).toSorted()).toEqual(expected);
});

it.each([
  ['approve', '--key a', { ownerKey: 'a' }],
  ['approve', '--owner-key a', { ownerKey: 'a' }],
  ['set', '--key a --owner-key b --key=c', { ownerKey: ['a', 'b', 'c'] }],
  ['recover', '--key a --owner-key b', { key: ['a'], ownerKey: ['b'] }],
  ['helm upgrade', '--upgrade-done', { upgradeDone: true }],
  ['deploy', '--timeout 5m', { timeout: '300' }],
  ['recover', '--timeout 0.5 --wait 1m30s', { timeout: '0.5', wait: '90' }],
  ['status', '--timeout 5min', { timeout: '5min' }],
  ['evidence gpu-values', '--ocsp-max-age 2d', { ocspMaxAge: '48' }],
  ['endorsements export', '--max-age 48h', { maxAge: '2' }],
  ['certificate request', '--key a --tls-key b', { ownerKey: ['a'], tlsKey: 'b' }],
  ['dev up', '--slots 5', { replicas: '5' }],
])('%s reads %s', (path, flags, expected) => {
  const command = leavesOf(commandTree()).find((one) => pathOf(one) === path);
  expect(command?.parseOptions(flags.split(' ')).unknown).toEqual([]);
  expect(command?.opts()).toMatchObject(expected);
});

it('counts standard input once if it is given to an alias', () => {
  const command = leavesOf(commandTree()).find((one) => pathOf(one) === 'approve');
  command?.parseOptions(['--key', '-']);
  const dashes = command && fileParametersOf(command).filter(({ values }) => values.includes('-'));
  expect(dashes?.map(({ name }) => name)).toEqual(['--owner-key']);
});

function printed(line: string): string {
  let text = '';
  const stdout = (part: string): void => void (text += part);
  expect(parse(line.split(' '), { stdout, stderr: stdout })).toBe(0);
  return text;
}

const flagsIn = (help: string): readonly string[] =>
  help.match(/(?<=^ {2}(-\w, )?)--[\w-]+/gm) ?? [];

it.each(['helm upgrade', 'deploy', 'generate', 'install'])(
  '%s has a short and a full help',
  (path) => {
    const [short, full] = [printed(`${path} --help`), printed(`${path} --help-all`)];
    const { options = [] } = leavesOf(tree).find((one) => pathOf(one) === path) ?? {};
    const all = ['--help', ...options.flatMap(({ long = '', hidden }) => (hidden ? [] : [long]))];
    expect(flagsIn(full).toSorted()).toEqual(all.toSorted());
    expect(flagsIn(short).length).toBeLessThanOrEqual(32);
    expect(short).toContain(`also list ${all.length - flagsIn(short).length} less common options`);
    expect(all.filter((flag) => !short.includes(flag))).toEqual([]);
    expect(full).toMatch(
      /^Options:.*^Options that override a check:.*^Output options:.*^Example:/ms,
    );
  },
);

it('groups only flags that exist, and each once', () => {
  const known = leavesOf(tree).flatMap(({ options }) => options.map(({ long }) => long));
  const grouped = FLAG_GROUPS.flatMap(({ everyday, rare }) => [...everyday, ...rare]);
  expect(grouped.filter((flag) => !known.includes(flag))).toEqual(['--help']);
  expect(grouped).toEqual([...new Set(grouped)]);
});
