/** Changes that editors, shells and mail clients make to a text file, apart from its content. */

type Change = (text: string) => Uint8Array | string;

const crlf = (text: string): string => text.replaceAll('\n', '\r\n');
const utf16 = (text: string): Buffer => Buffer.from(text, 'utf16le');

/** Changes that every text format survives. */
export const RESAVED: Readonly<Record<string, Change>> = {
  'a byte order mark': (text) => `\uFEFF${text}`,
  CRLF: crlf,
  CR: (text) => text.replaceAll('\n', '\r'),
  'PowerShell redirection': (text) => utf16(`\uFEFF${crlf(text)}\r\n`),
  'UTF-16BE': (text) => utf16(`\uFEFF${text}`).swap16(),
  'UTF-16LE without a mark': utf16,
  'trailing whitespace': (text) => `${text.replaceAll('\n', ' \t\n')}\n\n`,
  'a leading blank line': (text) => `\n${text.trimEnd()}`,
};

const wrap = (text: string, end: string): string => text.replaceAll(/(.{60})(?=.)/g, `$1${end}`);

/** Changes that shares and approvals survive too. */
export const MAILED: Readonly<Record<string, Change>> = {
  wrapping: (text) => wrap(text, '\r\n'),
  'format=flowed': (text) => wrap(text, ' \r\n'),
  'a quoted reply': (text) => wrap(text, '\n').replaceAll(/^/gm, '> > '),
  'invisible characters': (text) => wrap(text, '\u200B\u00AD\u00A0'),
  'a message around it': (text) => `Hi Bob,\n\n${wrap(text, '\n  ')}\n\nBest\nAlice\n`,
};
