/** Restores tokens that people have pasted into mails and files. */

/**
 * Restores a token without whitespace, such as base64 or a JWE, that was wrapped, indented or
 * quoted in an email. Invisible characters, such as zero-width spaces, are removed too.
 */
export function unwrapToken(text: string): string {
  return text.replaceAll(/^[\t >]+/gm, '').replaceAll(/[\s\p{Cf}]+/gu, '');
}

/**
 * Finds a compact JWE or JWS in the text of a file: the whole text, else its only paragraph of that
 * form.
 *
 * @param parts 5 for a JWE, 3 for a JWS
 */
export function findCompactToken(text: string, parts: number): string | undefined {
  const form = new RegExp(`^eyJ[\\w-]+(?:\\.[\\w-]*){${parts - 1}}$`);
  // base64url has no `=`, so one at the end of a line is a soft break of quoted-printable.
  const lines = text.replaceAll(/\r\n?/g, '\n').replaceAll('=\n', '');
  const tokens = (pieces: readonly string[]): readonly string[] =>
    pieces.map(unwrapToken).filter((piece) => form.test(piece));
  const [paragraph, ...others] = tokens(lines.split(/\n[\t >]*\n/));
  if (paragraph !== undefined && !paragraph.endsWith('.') && others.length === 0) return paragraph;
  return tokens([lines])[0];
}
