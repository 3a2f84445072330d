/** What a terminal is shown: nothing in it acts on the terminal, whoever wrote it. */
import { toYaml } from '@witan/kubernetes/yaml';
import { expect, it } from 'vitest';
import { CliError } from '../src/errors.ts';
import { showsColours } from '../src/process.ts';
import type { OutputFormat } from '../src/output/output-formats.ts';
import { createPrinter, table } from '../src/output/printer.ts';

const HOSTILE = 'web\u001b[2J\u009b31m\u202egnp\u0000\r\u2028\u{e0041}';
const SHOWN = 'web\\u{1b}[2J\\u{9b}31m\\u{202e}gnp\\u{0}\\u{d}\\u{2028}\\u{e0041}';

function printed(format: OutputFormat): { readonly out: string[]; readonly err: string[] } {
  const [out, err]: [string[], string[]] = [[], []];
  const printer = createPrinter({
    format,
    kind: 'Things',
    stdout: (text) => out.push(text),
    stderr: (text) => err.push(text),
    colours: false,
  });
  printer.note(`note ${HOSTILE}\n`);
  printer.result({ name: HOSTILE } as never, table([['NAME'], [HOSTILE]]));
  const fields = { expected: 'a name', found: `${HOSTILE}\nVerified.` };
  printer.failure(new CliError('CLI_USAGE', 'no such name', { fields }));
  return { out, err };
}

it('shows characters that would act on it as their numbers', () => {
  const { out, err } = printed('text');
  expect(out).toEqual([`NAME\n${SHOWN}\n`]);
  expect(err[0]).toBe(`note ${SHOWN}\n`);
  // A value cannot add a line of its own.
  expect(err[1]).toContain(`found=${SHOWN}\\u{a}Verified.)\n`);
});

it('is given JSON of the very same values', () => {
  const { out } = printed('json');
  expect(JSON.parse(out.join(''))).toEqual({
    apiVersion: 'witan.dev/v1',
    kind: 'Things',
    name: HOSTILE,
  });
  expect(out.join('')).toMatch(/^[ -~]+\n$/);
});

it('prints YAML, names alone, and errors in each form', () => {
  const said = (format: OutputFormat): string => {
    const out: string[] = [];
    const stdout = (text: string): number => out.push(text);
    const printer = createPrinter({
      format,
      kind: 'Things',
      stdout,
      stderr: stdout,
      colours: false,
      toYaml,
    });
    const replicas = [
      { slot: 'witan-0', phase: 'serving' },
      { slot: 'witan-1', phase: 'on' },
    ];
    printer.result({ ok: true, replicas } as never, 'for people\n');
    return out.join('');
  };
  expect(said('text')).toBe('for people\n');
  expect(said('wide')).toBe('for people\n');
  expect(said('name')).toBe('witan-0\nwitan-1\n');
  // `on` is a truth value for readers of YAML 1.1, kubectl's among them.
  expect(said('yaml')).toContain('phase: "on"');
  expect(said('yaml')).toMatch(/^apiVersion: witan.dev\/v1\nkind: Things\nok: true\n/);
});

it('paints errors for terminals that show colours', () => {
  const err: string[] = [];
  const stderr = (text: string): number => err.push(text);
  const printer = createPrinter({
    format: 'text',
    kind: '',
    stdout: stderr,
    stderr,
    colours: true,
  });
  printer.failure(new CliError('CLI_CLUSTER_UNKNOWN', 'no such cluster'));
  expect(err.join('').startsWith('\u001b[31mwitan: CLI_CLUSTER_UNKNOWN\u001b[0m')).toBe(true);
  expect(err.join('')).toContain('\u001b[1mNext: \u001b[0m');
  expect(showsColours({ isTTY: true }, {})).toBe(true);
  expect(showsColours({ isTTY: true }, { NO_COLOR: '1' })).toBe(false);
  expect(showsColours({ isTTY: true }, { TERM: 'dumb' })).toBe(false);
  expect(showsColours({}, {})).toBe(false);
});

it('includes the next step in a JSON error', () => {
  const out: string[] = [];
  const stdout = (text: string): number => out.push(text);
  const options = { format: 'json', kind: '', stdout, stderr: () => 0, colours: false } as const;
  const error = new CliError('CLI_CLUSTER_UNKNOWN', 'no such cluster');
  createPrinter(options).failure(error);
  expect(JSON.parse(out.join(''))).toMatchObject({ error: { nextStep: String(error.nextStep) } });
});
