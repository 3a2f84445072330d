/** Decides what to search for. Charts also keep settings in Secrets, and repeat those elsewhere. */
import { createHash } from 'node:crypto';
import { byteString, unwrapped } from './decodings.ts';
import type { Needle } from './search.ts';

const SENSITIVE_KEY = /pass|pwd|secret|token|key|credential|cookie|auth|salt|seed/i;
/** The last word of a key whose value names something. */
const NAMING_KEY = new RegExp(
  '(?:^|[-_.])(?:pg|db)?' +
    '(?:(?:user|host)?name|user|database|hosts?|db|namespace|e?mail|bucket|region|domain)$',
  'i',
);
const LOCATING_KEY = /(?:url|uri|endpoint|addr|address|server|path|file|dir|type|mode|method)s?$/i;
const NAME = /^[\w.@:,-]{1,253}$/;
const WORD = /^(?:[A-Za-z][a-z]{0,11}|[A-Z]{1,12})$/;
/** A word, host, path or URL, without credentials, a query, or a part that could be a token. */
const LOCATION =
  /^(?:[a-z+:]{2,20}:\/\/[a-z\d.:-]+|[a-z\d-]+(?:[.:][a-z\d-]+)+)?(?:\/[a-z._-]{0,20}\d{0,2})*$/;
const LOCATION_BYTES_MAX = 300;
const PUBLIC_PEM = /-----BEGIN (CERTIFICATE|(?:RSA )?PUBLIC KEY)-----[\w+/=\s]*-----END \1-----/g;
const PUBLIC_SSH = /^(?:\S+ )?(?:ssh|ecdsa)-[\w-]+ AAAA.*$/gm;
const HASHES = ['md5', 'sha1', 'sha224', 'sha256', 'sha384', 'sha512'];
/** A shorter value is searched only if it looks like a password. */
const VALUE_BYTES_MIN = 8;

/** @param names the names of objects, containers, images and fields in the files */
export function needlesOf(
  values: ReadonlyMap<string, Uint8Array>,
  names: ReadonlySet<string>,
): readonly Needle[] {
  const all = [...values].map(([name, value]) => {
    const key = name.slice(name.lastIndexOf('/') + 1).replaceAll(/([a-z])([A-Z])/g, '$1-$2');
    const text = byteString(value).trim();
    return { name, key, value, text, isPublic: isPublic(key, text) };
  });
  const known = new Set([...names, ...all.filter((one) => one.isPublic).map(({ text }) => text)]);
  const words = new Set([...known].flatMap((name) => name.toLowerCase().split(/[^a-z]+/)));
  return all
    .filter((one) => !one.isPublic)
    .flatMap(({ name, key, value, text }) => {
      const isSensitive = SENSITIVE_KEY.test(key);
      const isName = WORD.test(text)
        ? words.has(text.toLowerCase())
        : known.has(text) && !(isSensitive && /[^a-z_-]/.test(text));
      const isMixed = /[a-z]/i.test(text) && /[^a-z]/i.test(text);
      const isDistinct = !isName && (text.length >= VALUE_BYTES_MIN || (isSensitive && isMixed));
      if (!isDistinct && !isSensitive) return [];
      const forms = [...(isDistinct ? quotedForms(text) : [`:${text}@`]), ...hashesOf(value)];
      return [...new Set(forms)].map((form) => ({ name, text: unwrapped(form).trim() }));
    });
}

function isPublic(key: string, text: string): boolean {
  if (text.replaceAll(PUBLIC_PEM, '').replaceAll(PUBLIC_SSH, '').trim() === '') return true;
  if (NAMING_KEY.test(key) && !/pass|token/i.test(key) && NAME.test(text)) return true;
  if (SENSITIVE_KEY.test(key) && !LOCATING_KEY.test(key)) return false;
  return WORD.test(text) || (text.length <= LOCATION_BYTES_MAX && LOCATION.test(text));
}

/** As it is, in a URL's query, in single quotes of SQL and shells, and safe from expansion. */
function quotedForms(text: string): readonly string[] {
  const replaced = [
    [' ', '+'],
    ["'", "''"],
    ["'", "'\\''"],
    ['$', '$$'],
  ] as const;
  return [text, ...replaced.map(([from, to]) => text.replaceAll(from, () => to))];
}

/** The start of each digest, because charts truncate them. */
function hashesOf(value: Uint8Array): readonly string[] {
  const bytes = Buffer.from(value);
  const text = bytes.toString().trim();
  const inputs = [bytes, text, `${text}\n`, JSON.stringify(text), bytes.toString('base64')];
  return [
    createHash('sha256').update(bytes).digest('hex').slice(0, 8),
    ...HASHES.flatMap((hash) =>
      inputs.map((input) => createHash(hash).update(input).digest().toString('latin1', 0, 8)),
    ),
  ];
}
