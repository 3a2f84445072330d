/**
 * Which values must not be copied. Charts also keep user names, addresses and whole configuration
 * files in Secrets, and repeat their parts elsewhere. Only the names tell these from passwords.
 */
import type { Path } from './documents.ts';
import { SEARCHED_BYTES_MIN } from './encodings.ts';

const SENSITIVE =
  /pass|pwd?\b|secret|token|keys?\b|credential|cookie|salt|seed|licen[sc]e|\b(?:pin|auth|dsn)\b/;
/** The last word of a setting that is no secret, whatever comes before it. */
const HARMLESS = new RegExp(
  '(?:name|\\b(?:user|login|email|database|db|schema|host|domain|addr|address|server|endpoint|' +
    'url|uri|port|namespace|override|region|bucket|path|dir|type|mode|level|method|mechanism|' +
    'protocol|scheme|provider|driver|class|policy|algorithm|enabled|length|size|timeout|ttl|' +
    'version|tag|crt|cert|certificate|ca|pub|public key|cluster id|client id))s?$',
);
/** Keys of a map of users or tokens that are settings, not names. */
const USER_SETTING = /\b(?:role|theme|issuer|audience|lifetime|expiry)$/;
/** Values that name a Secret or one of its keys. */
const REFERENCE = /existing|\bref\b|secret keys |pull secrets|(?:password|user|name|token) key$/;
const CREDENTIAL = /PRIVATE KEY-----|:\/\/[^\s/:@]*:[^\s/@$]+@/;

/** `auth.rootPassword` becomes `auth root password`. */
function wordsOf(name: string): string {
  const spaced = name.replaceAll(/(?<=[a-z])(?=[A-Z])|[^A-Za-z]+/g, ' ');
  return spaced.toLowerCase().trim();
}

function lastOf(path: Path): string {
  return wordsOf(path.findLast((key) => typeof key === 'string') ?? '');
}

/** Whether the key may be a user's name, as in `basicAuthUsers: { alice: PASSWORD }`. */
export function isKeyedByUser(path: Path): boolean {
  const parent = wordsOf(String(path.at(-2)));
  return typeof path.at(-1) === 'string' && /\b(?:users|passwords|tokens)$/.test(parent);
}

/** Whether the name or the text shows that it is not a secret. @param path in a tree or a name */
export function isHarmless(path: Path, text: string): boolean {
  if (CREDENTIAL.test(text)) return false;
  const isPublic = /^\s*-----BEGIN (?:CERTIFICATE|PUBLIC KEY)|^(?:true|false|)$/.test(text);
  return isPublic || HARMLESS.test(lastOf(path));
}

/** Whether the name or the text shows that it is a secret. */
export function isSensitive(path: Path, text: string): boolean {
  if (CREDENTIAL.test(text)) return true;
  const isReference = REFERENCE.test(wordsOf(path.join('.')));
  const isNamed =
    SENSITIVE.test(lastOf(path)) || (isKeyedByUser(path) && !USER_SETTING.test(lastOf(path)));
  return isNamed && !isHarmless(path, text) && !isReference;
}

/** Whether a value can occur by chance: it is short, or may be a word such as `postgres`. */
export function isCommon(text: string): boolean {
  return text.length < SEARCHED_BYTES_MIN || /^[a-z]{1,10}$/.test(text);
}

/** Whether a configuration file or a URL uses the value as a password. */
export function isUsedAsPassword(file: string, value: string): boolean {
  const at = file.indexOf(value);
  const before = file.slice(Math.max(0, at - 64), Math.max(0, at));
  const setting = /([\w.-]+)["']?[ =:>]+["']?$/.exec(before)?.[1] ?? '';
  return file.includes(`:${value}@`) || isSensitive([setting], value);
}
