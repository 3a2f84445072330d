/** Catches values that are probably not what the owner means to import. */
import { decodeTextFile } from '@witan/core';
import { placeholderIn, SOPS, type Placeholder } from '@witan/kubernetes';
import { CliError } from '../errors.ts';

const BYTE_ORDER_MARKS: readonly (readonly [hex: string, encoding: string])[] = [
  ['fffe0000', 'UTF-32'],
  ['0000feff', 'UTF-32'],
  ['fffe', 'UTF-16'],
  ['feff', 'UTF-16'],
];
const UTF8_MARK = 'efbbbf';
/** ASCII text in UTF-16 without a byte-order mark, read as Latin-1. */
const UNMARKED_UTF16 = /^(?:(?:[\t\n\r -~]\0){2,}|(?:\0[\t\n\r -~]){2,})$/;

/** The error for a value that another tool has yet to replace. It never quotes the value. */
export function unresolved(secret: string, { description, command }: Placeholder): CliError {
  const pipe = command === undefined ? '' : `, as in: ${command} | witan secret set …`;
  const message = `the value is ${description}, so nothing was sent; pass the real value${pipe}`;
  return new CliError('CLI_USAGE', message, { fields: { secret } });
}

/**
 * Checks a value that was given by itself. Only SOPS files are refused, so that any other text
 * which resembles a placeholder can still be imported this way.
 *
 * @returns notes for the owner
 * @throws CliError CLI_USAGE
 */
export function checkSingleValue(name: string, value: Uint8Array): readonly string[] {
  const placeholder = placeholderIn(decodeTextFile(value) ?? '');
  if (placeholder === SOPS) throw unresolved(name, SOPS);
  return valueNotes('The value', value, placeholder);
}

/** Values are stored byte for byte, so these notes name what an editor or a shell has added. */
export function valueNotes(
  subject: string,
  value: Uint8Array,
  placeholder: Placeholder | undefined,
): readonly string[] {
  const bytes = Buffer.from(value.buffer, value.byteOffset, value.byteLength);
  const start = bytes.toString('hex', 0, 4);
  const marked = BYTE_ORDER_MARKS.find(([mark]) => start.startsWith(mark))?.[1];
  const encoding = marked ?? (UNMARKED_UTF16.test(bytes.toString('latin1')) ? 'UTF-16' : undefined);
  const notes: string[] = [];
  if (encoding !== undefined) {
    const mark = marked === undefined ? '' : ' with a byte-order mark';
    notes.push(
      `looks like ${encoding}${mark}, and is stored unchanged, including any line end. ` +
        'Most programs expect UTF-8; to correct it, save the file as UTF-8 and set it again',
    );
  } else if (bytes.length > 0 && bytes.indexOf('\n') === bytes.length - 1) {
    const end = bytes.at(-2) === 0x0d ? 'a carriage return and a newline' : 'a newline';
    notes.push(`ends with ${end}, which is stored as part of it`);
  }
  if (start.startsWith(UTF8_MARK)) {
    notes.push('starts with a byte-order mark, which is stored as part of it');
  }
  if (placeholder !== undefined) {
    notes.push(`looks like ${placeholder.description}, and is stored unchanged`);
  }
  return notes.map((note) => `${subject} ${note}.\n`);
}
