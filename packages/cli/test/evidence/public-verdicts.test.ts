/** The evidence commands on the public test data, against test/data/verdicts.json. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { PUBLIC_DATA_INDEX, testData } from '@witan/testkit/needs';
import { Desk } from '../support/desk.ts';
import type { Json } from '../support/evidence-fixture.ts';

interface Verdicts {
  readonly evidence: readonly {
    readonly file: string;
    readonly at: string;
    readonly endorsements?: readonly string[];
    readonly eventLog?: string;
    readonly flags?: readonly string[];
    /** `genuine`, or the code of the refusal. */
    readonly verdict: string;
    readonly claims?: Json;
  }[];
  readonly launches: readonly { firmware: string; flags: readonly string[]; digest: string }[];
}

const DATA = testData('vectors');
const read = (path: string): unknown => JSON.parse(readFileSync(path, 'utf8'));
const { evidence, launches } = read(join(PUBLIC_DATA_INDEX, '../verdicts.json')) as Verdicts;

it('has verdicts only on files that anyone can download', () => {
  const indexed = (read(PUBLIC_DATA_INDEX) as { files: object }[]).flatMap(({ files }) =>
    Object.keys(files),
  );
  const used = [
    ...evidence.flatMap(({ file, endorsements = [], eventLog = [] }) =>
      [file, endorsements, eventLog].flat(),
    ),
    ...launches.map(({ firmware }) => firmware),
  ];
  expect(used.filter((path) => !indexed.some((file) => `${file}/`.startsWith(`${path}/`)))).toEqual(
    [],
  );
});

describe('public test data', DATA.needed, () => {
  const path = (name: string): string => join(DATA.path, name);
  let desk: Desk;
  beforeAll(async () => {
    desk = await Desk.open();
  });
  afterAll(() => desk.close());

  it.each(evidence)('$file at $at: $verdict', async (entry) => {
    const { file, at, endorsements = [], eventLog, flags = [], verdict, claims } = entry;
    const argv = [
      ['evidence', 'verify', path(file), '--json', '--at', at, ...flags],
      ...endorsements.map((name) => ['--endorsements', path(name)]),
      eventLog === undefined ? [] : ['--event-log', path(eventLog)],
    ];
    const { code, stdout, stderr } = await desk.witan(argv.flat());
    const value = JSON.parse(stdout) as Json;
    expect([code, value['code']], stderr).toEqual(verdict === 'genuine' ? [0, null] : [3, verdict]);
    if (claims !== undefined) expect(value['claims']).toMatchObject(claims);
  });

  it.each(launches)('measures $firmware with $flags', async ({ firmware, flags, digest }) => {
    const { stdout } = await desk.witan([
      'evidence',
      'measure',
      '--json',
      '--firmware',
      path(firmware),
      ...flags,
    ]);
    expect(stdout).toContain(digest);
  });
});
