/** Measures JSON before it is parsed: a few bytes of text can become a large object (I10). */

/** What a parser would create. For invalid JSON, an upper bound. */
export interface JsonSize {
  /** Objects and lists. */
  readonly containers: number;
  /** Members of objects. */
  readonly members: number;
  /** Members and list items that follow another one. */
  readonly commas: number;
}

const [QUOTE, COMMA, COLON, BRACKET, BACKSLASH, BRACE] = [0x22, 0x2c, 0x3a, 0x5b, 0x5c, 0x7b];

export function measureJson(text: Uint8Array): JsonSize {
  let [containers, members, commas, isInString] = [0, 0, 0, false];
  for (let at = 0; at < text.length; at += 1) {
    const byte = text[at];
    if (byte === QUOTE) isInString = !isInString;
    else if (isInString) at += byte === BACKSLASH ? 1 : 0;
    else if (byte === COMMA) commas += 1;
    else if (byte === COLON) members += 1;
    else if (byte === BRACE || byte === BRACKET) containers += 1;
  }
  return { containers, members, commas };
}
