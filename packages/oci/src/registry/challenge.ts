/** Parses a registry's WWW-Authenticate header (RFC 9110 section 11.6.1). */

/** One authentication challenge. */
export interface Challenge {
  /** Lowercase, such as `bearer`. */
  readonly scheme: string;
  /** Keyed by lowercase name. */
  readonly parameters: ReadonlyMap<string, string>;
}

const PARAMETER = /\s*([\w-]+)\s*=\s*(?:"((?:[^"\\]|\\.)*)"|([^\s,"]*))\s*(?:,|$|(?=\s))/y;
const SCHEME = /[\s,]*([\w-]+)(?=\s|,|$)/y;

/** Parses challenges up to the first malformed one. */
export function parseChallenges(header: string): readonly Challenge[] {
  const challenges: Challenge[] = [];
  let at = 0;
  const take = (pattern: RegExp): RegExpExecArray | undefined => {
    pattern.lastIndex = at;
    const match = pattern.exec(header);
    if (match === null) return undefined;
    at = pattern.lastIndex;
    return match;
  };
  for (let scheme = take(SCHEME); scheme !== undefined; scheme = take(SCHEME)) {
    const parameters = new Map<string, string>();
    for (let found = take(PARAMETER); found !== undefined; found = take(PARAMETER)) {
      const [, name = '', quoted, plain = ''] = found;
      parameters.set(name.toLowerCase(), quoted?.replaceAll(/\\(.)/g, '$1') ?? plain);
    }
    challenges.push({ scheme: (scheme[1] ?? '').toLowerCase(), parameters });
  }
  return challenges;
}
