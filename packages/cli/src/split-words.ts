/**
 * Splits at white space outside quotes. A backslash is an ordinary character, as paths need.
 *
 * @returns undefined if a quote is not closed
 */
export function splitWords(text: string): readonly string[] | undefined {
  const words = text.match(/(?:"[^"]*"|'[^']*'|[^\s"'])+|\S/g) ?? [];
  if (words.some((word) => /^["']$/.test(word))) return undefined;
  return words.map((word) => word.replaceAll(/"([^"]*)"|'([^']*)'/g, '$1$2'));
}
