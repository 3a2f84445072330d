/**
 * Expands `$(NAME)` references as Kubernetes does: `$$` is a dollar sign, and references to unknown
 * names are left unchanged.
 */
import type { PolicyText } from '../document.ts';

/** Returns a variable's value; undefined leaves the reference unchanged. */
export type LookUp = (name: string) => PolicyText | undefined;

/** A lookup whose values are plain strings. */
export type StaticLookUp = (name: string) => string | undefined;

const TOKEN = /\$(?:\$|\(([^)]*)\))/g;

/** The text with every reference replaced. */
export function expand(text: string, lookUp: LookUp): PolicyText {
  const parts: Exclude<PolicyText, string>[number][] = [];
  let at = 0;
  for (const match of text.matchAll(TOKEN)) {
    const [token, name] = match;
    parts.push(text.slice(at, match.index));
    const value = name === undefined ? '$' : (lookUp(name) ?? token);
    if (typeof value === 'string') parts.push(value);
    else parts.push(...value);
    at = match.index + token.length;
  }
  return joined([...parts, text.slice(at)]);
}

/** The text with every reference replaced, where no value comes from the host. */
export function expandStatic(text: string, lookUp: StaticLookUp): string {
  return text.replace(TOKEN, (token, name: string | undefined) =>
    name === undefined ? '$' : (lookUp(name) ?? token),
  );
}

/** Merges adjacent strings, so that a value without variables is a plain string. */
export function joined(parts: Exclude<PolicyText, string>): PolicyText {
  const result: Exclude<PolicyText, string>[number][] = [];
  for (const part of parts) {
    const last = result.at(-1);
    if (typeof part === 'string' && typeof last === 'string') result.splice(-1, 1, last + part);
    else if (part !== '') result.push(part);
  }
  const [only = ''] = result;
  return result.length <= 1 && typeof only === 'string' ? only : result;
}
