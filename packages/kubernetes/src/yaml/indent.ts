/**
 * kubectl accepts any indentation on the continuation lines of flow collections and quoted scalars,
 * but this parser does not. Leading whitespace is insignificant there, so it can be added.
 */

/** The prefix of a value on its line: dashes, a key, anchors and tags. */
const KEY = /"(?:[^"\\]|\\.)*"|'[^']*'|[^\s"'[{#][^:]*(?::\S[^:]*)*/;
const BEFORE_VALUE = new RegExp(
  String.raw`^\s*(?:[-?]\s+)*(?:(?:${KEY.source}):\s+)?(?:[!&]\S+\s+)*`,
);
const BLOCK_TEXT = /^[|>][-+\d]*\s*(?:#.*)?$/;

/** State of a multi-line value: the bracket depth and the open quote. */
interface Open {
  readonly depth: number;
  readonly quote: string;
}

const CLOSED: Open = { depth: 0, quote: '' };

/** @returns the text with such lines indented as far as their value begins */
export function indentValues(text: string): string {
  let open = CLOSED;
  let column = 0;
  let blockIndent = -1;
  const lines = text.split('\n').map((line) => {
    const indent = line.search(/\S/);
    if (indent === -1) return line;
    if (open !== CLOSED) {
      open = scan(line, 0, open);
      return ' '.repeat(column) + line.trimStart();
    }
    if (blockIndent !== -1 && indent > blockIndent) return line;
    column = BEFORE_VALUE.exec(line)?.[0].length ?? 0;
    blockIndent = BLOCK_TEXT.test(line.slice(column)) ? indent : -1;
    if (/^["'[{]/.test(line.slice(column))) open = scan(line, column, CLOSED);
    return line;
  });
  return lines.join('\n');
}

/** Follows a value to its end or that of the line. */
function scan(line: string, start: number, before: Open): Open {
  let { depth, quote } = before;
  // In brackets, a quote counts only where a value can begin: not in don't.
  let last = ',';
  for (let at = start; at < line.length; at += 1) {
    const character = line.charAt(at);
    if (quote !== '') {
      const isEscape = quote === '"' ? character === '\\' : line.startsWith("''", at);
      if (isEscape) at += 1;
      else if (character === quote) quote = '';
    } else if (/["']/.test(character) && /[,:[{]/.test(last)) quote = character;
    else if (character === '[' || character === '{') depth += 1;
    else if (character === ']' || character === '}') depth -= 1;
    else if (character === '#' && /\s/.test(line.charAt(at - 1))) break;
    if (depth <= 0 && quote === '') return CLOSED;
    if (character.trim() !== '') last = character;
  }
  return { depth, quote };
}
