/** The command table: unique tags, released bytes, and snapshot sections. */
import { readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import {
  CanonicalReader,
  CanonicalWriter,
  field,
  finishSlices,
  fromHex,
  toHex,
  unixMillis,
} from '@witan/core';
import { rememberingParser, type ParseReferenceValues } from '@witan/manifest';
import { describe, expect, it } from 'vitest';
import {
  COMMAND_TYPES,
  decodeCommand,
  encodeCommand,
  EXTENDED_COMMANDS,
  isResult,
  StateMachine,
  type ApplyResult,
} from '../src/index.ts';
import { RESULT_TYPES } from '../src/state/results.ts';
import { Sections, type Section, type TableSection } from '../src/encoding/sections.ts';
import { nodeCrypto as crypto } from '../testing/support.ts';
import { AUDIT_ARCHIVE } from '../src/state/tables/audit-archive.ts';
import { REVISIONS } from '../src/state/tables/revision-table.ts';
import { SecretTable } from '../src/state/tables/secret-table.ts';

/** One command as the state machine of 347d056 applied it. Bytes are hex. Never regenerate. */
interface Recorded {
  readonly name: string;
  readonly before: string;
  readonly command: string;
  readonly applied: ApplyResult;
  /** SHA-256 of the snapshot after the command, which includes the audit log. */
  readonly after: string;
}

const FILE = new URL('fixtures/commands.347d056.json.gz', import.meta.url);
const recorded = JSON.parse(gunzipSync(readFileSync(FILE)).toString()) as readonly Recorded[];
const parseManifest = rememberingParser({
  parseReferenceValues: (value) =>
    ({
      tee: 'snp',
      hostData: '',
      measurement: [],
      ...(value as object),
    }) as unknown as ReturnType<ParseReferenceValues>,
  crypto,
});

it.each([
  ['commands', [...COMMAND_TYPES, ...EXTENDED_COMMANDS].map(({ tag }) => tag)],
  ['results', RESULT_TYPES.flatMap(({ tag }) => tag ?? [])],
  [
    'sections',
    [
      REVISIONS.tag,
      AUDIT_ARCHIVE.tag,
      ...COMMAND_TYPES.flatMap(({ section }) => section?.tag ?? []),
    ],
  ],
])('has no tag twice among %s', (_, tags) => {
  expect(tags).toEqual([...new Set(tags)]);
});

describe('a command recorded from release 347d056', () => {
  it.each(recorded)('has the same bytes and effect: $name', (record) => {
    const state = StateMachine.decodeSnapshot(fromHex(record.before), { parseManifest, crypto });
    const command = fromHex(record.command);
    const applied = state.apply(record.applied.index, command, crypto);
    // Replicas forward results as JSON, so the order of fields is compared too.
    expect(JSON.stringify(applied)).toBe(JSON.stringify(record.applied));
    expect(isResult(record.applied.result)).toBe(true);
    expect(toHex(crypto.hash('sha256', state.encodeSnapshot()))).toBe(record.after);
  });

  it('exists for every released kind and is encoded to the same bytes', () => {
    const valid = recorded.filter(({ applied }) => applied.result.kind !== 'malformed');
    const commands = valid.map(({ command }) => decodeCommand(fromHex(command)));
    expect(new Set(commands.map(({ kind }) => kind)).size).toBe(9);
    expect(commands.map((one) => toHex(encodeCommand(one)))).toEqual(
      valid.map(({ command }) => command),
    );
  });
});

describe('snapshot sections', () => {
  const flag: Section<boolean> = { tag: 1, codec: field.bool };
  const name: Section<string> = { tag: 7, codec: field.text(8) };
  const secrets: TableSection<SecretTable> = { tag: 4, table: SecretTable };
  const read = (hex: string): Sections => {
    const sections = new Sections();
    finishSlices(sections.read(new CanonicalReader(fromHex(hex)), [name, secrets, flag]));
    return sections;
  };
  const written = (sections: Sections): string => {
    const writer = new CanonicalWriter();
    finishSlices(sections.write(writer));
    return toHex(writer.finish());
  };

  it('take no bytes until they are set, and are then written in tag order', () => {
    const sections = new Sections();
    expect(written(sections)).toBe('');
    sections.set(name, 'a');
    expect(read(written(sections)).get(flag)).toBeUndefined();
    sections.set(flag, true);
    expect(written(sections)).toBe('0101070000000161');
    const copy = read(written(sections));
    expect([copy.get(flag), copy.get(name)]).toEqual([true, 'a']);
  });

  it('omit an empty table, and write a table as it was when the snapshot began', () => {
    const sections = new Sections();
    const table = sections.table(secrets);
    expect(written(sections)).toBe('');
    const record = { name: 'a', version: 1, value: Uint8Array.of(9), timeMs: unixMillis(5) };
    table.put(record);
    sections.set(name, 'a');
    sections.set(flag, true);
    const writer = new CanonicalWriter();
    const slices = sections.write(writer);
    table.put({ ...record, name: 'later' });
    sections.set(name, 'later');
    finishSlices(slices);
    const copy = read(toHex(writer.finish()));
    expect([...copy.table(secrets).records()]).toEqual([record]);
    expect([copy.get(flag), copy.get(name)]).toEqual([true, 'a']);
  });

  it.each([
    ['an empty table', `04${'00'.repeat(12)}`, 'CANONICAL_BAD_VALUE'],
    ['an unknown tag', '0201', 'CANONICAL_BAD_VALUE'],
    ['a repeated tag', '01010100', 'CANONICAL_BAD_VALUE'],
    ['descending tags', '0700000001610101', 'CANONICAL_BAD_VALUE'],
    ['a missing value', '01', 'CANONICAL_TRUNCATED'],
  ])('are rejected with %s', (_, hex, code) => {
    expect(() => read(hex)).toThrow(expect.objectContaining({ code }));
  });
});
