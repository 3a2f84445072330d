/** Checks the values that guests get from the key broker, before a pod fails to pull its image. */
import { fromBase64, fromUtf8, isObject, fieldsOf } from '@witan/core';
import type { ValidatedManifest } from '@witan/manifest';
import type { Values } from './values.ts';

const IMAGE_KEY_BYTES = 32;

/**
 * Warns about each broker secret that is neither an image key nor registry credentials. It does not
 * refuse, because only a pod's initdata says how the secret is used. No warning quotes a value.
 */
export function brokerValueWarnings(
  { workloads }: Pick<ValidatedManifest, 'workloads'>,
  values: Values,
): readonly string[] {
  const granted = new Set([...workloads.values()].flatMap(({ brokerSecrets }) => brokerSecrets));
  return [...values].flatMap(([name, value]) => {
    if (!granted.has(name) || value.byteLength === IMAGE_KEY_BYTES) return [];
    const problem = credentialsProblem(value);
    if (problem === undefined) return [];
    return [
      `Warning: guests cannot use ${name} as an image key (${IMAGE_KEY_BYTES} bytes) or as ` +
        `registry credentials: ${problem}. ` +
        'Expected {"auths": {HOST: {"auth": base64 of USER:PASSWORD}}}.\n',
    ];
  });
}

/**
 * A guest reads its login once, and asks the registry at every start of a container.
 *
 * @param stored the names of the secrets that have had a value before
 */
export function replacedLoginWarnings(
  { workloads }: Pick<ValidatedManifest, 'workloads'>,
  values: Values,
  stored: readonly string[],
): readonly string[] {
  return stored.flatMap((name) => {
    const value = values.get(name);
    if (value === undefined || credentialsProblem(value) !== undefined) return [];
    const users = [...workloads].filter(([, one]) => one.brokerSecrets?.includes(name));
    if (users.length === 0) return [];
    const names = users.map(([user]) => user).join(', ');
    return (
      `Warning: running pods keep the previous login of ${name}, and need it to restart a ` +
      `container. Before it expires, replace the pods of ${names}.\n`
    );
  });
}

/** Follows the parser of image-rs, which ignores every field but `auths` and `auth`. */
function credentialsProblem(value: Uint8Array): string | undefined {
  const file = orUndefined((): unknown => JSON.parse(fromUtf8(value)));
  if (!isObject(file)) return 'the value is not a JSON object';
  const entries = isObject(file['auths']) ? Object.values(file['auths']) : [];
  if (entries.length === 0) return '"auths" is missing or empty';
  return entries.map(entryProblem).find((problem) => problem !== undefined);
}

function entryProblem(entry: unknown): string | undefined {
  const { auth, identitytoken } = fieldsOf(entry);
  if (identitytoken) return 'an entry has an identity token, which guests ignore';
  if (typeof auth !== 'string')
    return 'an entry has no "auth", and guests run no credential helper';
  const login = orUndefined(() => fromUtf8(fromBase64(auth)));
  return login?.includes(':') === true ? undefined : 'an "auth" is not base64 of USER:PASSWORD';
}

/** Discards the error, because that of `JSON.parse` quotes its input. */
function orUndefined<Result>(parse: () => Result): Result | undefined {
  try {
    return parse();
  } catch {
    return undefined;
  }
}
