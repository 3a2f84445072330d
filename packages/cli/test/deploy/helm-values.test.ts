/** Values and commands on their way to a real Helm, without a cluster. */
import { spawnSync } from 'node:child_process';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { skipUnless } from '@witan/testkit/needs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { parseArguments, wordsOf } from '../../src/commands/helm/arguments.ts';
import { writeChart } from '../../src/commands/helm/chart.ts';
import { Helm } from '../../src/commands/helm/client.ts';
import { flagsWithValues, type ChartValues } from '../../src/commands/helm/values.ts';
import { run } from '../../src/run.ts';
import { withStreams } from '../../src/stdio/streams.ts';
import { Desk } from '../support/desk.ts';
import { surroundings } from '../support/surroundings.ts';

const needed = skipUnless(spawnSync('helm', ['version']).status === 0, 'not installed: helm');
const WITAN_HELM = join(import.meta.dirname, '../../../../scripts/bin/witan-helm.mjs');

describe('Helm', { ...needed, timeout: 120_000 }, () => {
  let desk: Desk;
  const env = (): NodeJS.ProcessEnv => ({ PATH: process.env['PATH'], HOME: desk.directory });
  const open = (): Helm => new Helm(surroundings(env()).context, 'shop', 'shop', desk.directory);

  /** What the chart sees, with `piped: 1` on standard input. */
  async function valuesFor(
    line: string,
    config?: ChartValues,
    defaults: ChartValues = {},
  ): Promise<unknown> {
    const helm = open();
    const argv = line.split(' ').map((word) => word.replace('FILE', desk.path('base.yaml')));
    const previous = config && { hasValues: true, inputs: { config, defaults } };
    const stdin = Readable.from([Buffer.from('piped: 1')]);
    const streams = { stdin, write: () => undefined, isTerminal: false, isOutputTaken: false };
    const flags = await withStreams(streams, () =>
      flagsWithValues(parseArguments(argv, 'upgrade'), previous, helm.files),
    );
    const output = await helm.output(['template', desk.path('chart'), ...wordsOf(flags)]);
    return JSON.parse(Buffer.from(/^all: (.*)/m.exec(output)?.[1] ?? '', 'base64').toString());
  }

  beforeAll(async () => {
    desk = await Desk.open();
    await mkdir(desk.path('chart/templates'), { recursive: true });
    await desk.write('chart/Chart.yaml', { apiVersion: 'v2', name: 'shop', version: '1.0.0' });
    await desk.write('chart/templates/a.yaml', 'all: {{ toJson .Values | b64enc }}');
    await desk.write('base.yaml', 'base: 1');
  });
  afterAll(() => desk.close());

  it.each([
    ['-f FILE,-', { base: 1, piped: 1 }],
    ['--values="/dev/stdin","FILE"', { base: 1, piped: 1 }],
    [String.raw`--set-file a\=b=-,c=FILE`, { 'a=b': 'piped: 1', c: 'base: 1' }],
    ['--set-file a={-,FILE}', { a: ['piped: 1', 'base: 1'] }],
  ])('gets standard input from %s', async (line, expected) => {
    expect(await valuesFor(line)).toEqual(expected);
  });

  it.each(['--reuse-values', '--reset-then-reuse-values'])('unsets keys with %s', async (flag) => {
    const text = '\0\u007F\u0085\u2028😀';
    const line = String.raw`${flag} --set a=null,new=null,b.c\.d=Null --set-json e=null`;
    const values = await valuesFor(line, { a: 1, b: { 'c.d': 1, text }, e: {} });
    expect(values).toEqual({ new: null, b: { text } });
  });

  it('does not supply a default that is null', async () => {
    const values = await valuesFor('--reuse-values', {}, { ports: { plain: 1, secure: null } });
    expect(values).toEqual({ ports: { plain: 1 } });
  });

  it('reuses no binary value that it has damaged (I16)', async () => {
    const config = { stores: [{ jks: '\uFFFD\0' }] };
    await expect(valuesFor('--reuse-values', config)).rejects.toThrow('not UTF-8');
    const again = await valuesFor('--reuse-values --set-file stores[0].jks=FILE', config);
    expect(again).toEqual({ stores: [{ jks: 'base: 1' }] });
  });

  it('renders a template above its limit for files', async () => {
    const text = `a: ${'€'.repeat(1_800_000)}`;
    const chart = { metadata: { name: 'a', version: '1.0.0' }, notes: '', annotations: {} };
    await writeChart(desk.path('large'), { ...chart, files: [{ name: 'a', text }] });
    expect((await open().output(['template', desk.path('large')])).includes(text)).toBe(true);
  });

  it('has the same pipes, output and exit code behind witan-helm', () => {
    const script = 'echo a: 1 | "$@" template chart -f - -f /dev/fd/5 5<base.yaml; "$@" lint none';
    const [plain, own] = [['helm'], [process.execPath, WITAN_HELM]].map((program) =>
      spawnSync('sh', ['-c', script, 'sh', ...program], { cwd: desk.directory, env: env() }),
    );
    expect(String(own?.stdout)).toContain(btoa('{"a":1,"base":1}'));
    expect(own).toMatchObject({ status: 1, stdout: plain?.stdout });
  });

  it('is reported if it is missing', async () => {
    const said: string[] = [];
    const stderr = (text: string): number => said.push(text);
    const options = { argv: ['helm', 'list'], env: { PATH: desk.directory } };
    expect(await run({ ...options, stdout: stderr, stderr })).toBe(2);
    expect(said.join('')).toContain('witan: CLI_HELM_MISSING');
  });
});
