/** Hides held values in what a chart prints. */
import { bytesOf } from './encodings.ts';
import { isCommon, isHarmless } from './secrecy.ts';

/** Starts the value that a held key has in Kubernetes. */
export const PLACEHOLDER = 'held-by-witan';

/** Stands for the placeholder, in which a later value could match. */
const MARK = '\0';
/** Not inside a word or a name such as `shop-postgres`, but also behind `-p` or an escape. */
const WORD_START = String.raw`(?:(?<![A-Za-z0-9]-?)|(?<=\s-[a-z]|%[0-9A-Fa-f]{2}|\\[nrt]))`;
/** Helm's errors name the chart before its templates. */
const WORD_END = '(?![A-Za-z0-9]|/templates/)';

/**
 * A common value is hidden only as a whole word, because `<held-by-witan>ql` would give it away,
 * and not at all if it is a setting such as a user name.
 *
 * @param values binary strings, each with its `NAMESPACE/SECRET/KEY`
 */
export function masked(
  text: string,
  values: Iterable<readonly [name: string, value: string]>,
): string {
  let result = text;
  const longestFirst = [...values].toSorted(([, left], [, right]) => right.length - left.length);
  for (const [name, value] of longestFirst) {
    if (isCommon(value) && isHarmless(name.split('/'), value)) continue;
    for (const form of [btoa(value), bytesOf(value).toString().trim()].filter(Boolean))
      result = result.replaceAll(isCommon(value) ? asWord(form) : form, MARK);
  }
  return result.replaceAll(MARK, `<${PLACEHOLDER}>`);
}

function asWord(text: string): RegExp {
  return new RegExp(WORD_START + text.replaceAll(/\W/g, '\\$&') + WORD_END, 'g');
}
