/**
 * Initdata: the document whose SHA-256 is a guest's HOST_DATA, so that evidence covers it and the
 * host cannot change it. The exact bytes matter.
 *
 * The format is that of Confidential Containers: TOML with `version`, `algorithm` and a `data`
 * table of strings. The Kata runtime reads it from a pod annotation, gzipped and in base64. The
 * reader accepts little more than the writer produces, so two parsers cannot interpret a document
 * differently.
 */
import { BytesError, fromBase64, fromUtf8, utf8 } from '@witan/core';
import { ManifestError } from './errors.ts';
import { INITDATA_BYTES_MAX } from './limits.ts';

/** Entry that describes what may run in the pod. */
export const POLICY_ENTRY: string = 'policy.json';
/** Entry with the settings of Witan's own program in the pod. */
export const SETTINGS_ENTRY: string = 'witan.json';

/** Entry with the policy that the Kata agent enforces on host requests. */
export const AGENT_POLICY_ENTRY: string = 'policy.rego';
/** Entries that configure the guest's attestation agent and confidential data hub. */
export const GUEST_ENTRIES: readonly string[] = ['aa.toml', 'cdh.toml'];

/** Known entries. Others are rejected, because another reader could act on them. */
const ENTRIES: readonly string[] = [
  POLICY_ENTRY,
  SETTINGS_ENTRY,
  AGENT_POLICY_ENTRY,
  ...GUEST_ENTRIES,
];

const VERSION = 'version = "0.1.0"';
const ALGORITHM = 'algorithm = "sha256"';
export const HEAD: string = `${VERSION}\n${ALGORITHM}\n\n[data]\n`;
/** The header as other tools write it: lines in any order, with blank lines allowed. */
const OTHER_HEAD = /^((?:[a-z]+ = "[a-z0-9.]+"\n|\n){2,16})\[data\]\n/;
/** Start of an entry: a TOML multi-line literal string, which has no escapes. */
const NAME = /"([a-z.]{1,32})" = '''\n/y;
const END = "'''\n";
/** The gzip magic (RFC 1952 section 2.3.1) in base64; no other accepted form starts with it. */
const PACKED = 'H4sI';

/** Parses a document into its entries by name. @throws ManifestError INITDATA_MALFORMED */
export function readInitdata(document: Uint8Array): ReadonlyMap<string, string> {
  const source = textOf(document);
  const [head, lines = ''] = OTHER_HEAD.exec(source) ?? [];
  const settings = lines.split('\n').filter((line) => line !== '');
  const isKnown = settings.toSorted().join() === [ALGORITHM, VERSION].join();
  if (head === undefined || !isKnown) {
    throw malformed('', `${VERSION}, ${ALGORITHM} and [data]`, source.slice(0, 40));
  }
  const texts = new Map<string, string>();
  let at = head.length;
  while (at < source.length) {
    if (source.startsWith('\n', at)) {
      at += 1;
      continue;
    }
    NAME.lastIndex = at;
    const name = NAME.exec(source)?.[1];
    const start = NAME.lastIndex;
    const end = source.indexOf("'''", start);
    const isNew = name !== undefined && ENTRIES.includes(name) && !texts.has(name);
    if (!isNew || !source.startsWith(END, end)) {
      const expected = `each of ${ENTRIES.join(', ')} at most once`;
      throw malformed(name ?? 'data', expected, source.slice(at, at + 40));
    }
    texts.set(name, source.slice(start, end));
    at = end + END.length;
  }
  return texts;
}

/**
 * Decodes the annotation's gzip and base64 if present, as in a downward API file.
 *
 * @param gunzip throws on corrupt or oversized input
 * @throws ManifestError INITDATA_MALFORMED
 */
export function unpackInitdata(
  bytes: Uint8Array,
  gunzip: (packed: Uint8Array, bytesMax: number) => Uint8Array,
): Uint8Array {
  const head = utf8(PACKED);
  if (!head.every((byte, index) => bytes[index] === byte)) return bytes;
  try {
    return gunzip(fromBase64(textOf(bytes).trimEnd()), INITDATA_BYTES_MAX);
  } catch (cause) {
    if (cause instanceof ManifestError) throw cause;
    throw malformed('', 'base64 of gzip', 'something else', cause);
  }
}

/**
 * As `unpackInitdata`, for a file that is not known to be initdata yet. What cannot be unpacked is
 * returned as it is, and so fails the comparison with the measurement like any other file.
 */
export function measuredBytesOf(
  file: Uint8Array,
  gunzip: (packed: Uint8Array, bytesMax: number) => Uint8Array,
): Uint8Array {
  try {
    return new Uint8Array(unpackInitdata(file, gunzip));
  } catch (error) {
    if (!(error instanceof ManifestError)) throw error;
    return new Uint8Array(file);
  }
}

function textOf(bytes: Uint8Array): string {
  try {
    return fromUtf8(bytes);
  } catch (cause) {
    if (!(cause instanceof BytesError)) throw cause;
    throw malformed('', 'UTF-8', 'other bytes', cause);
  }
}

export function malformed(
  path: string,
  expected: string,
  found: string,
  cause?: unknown,
): ManifestError {
  return new ManifestError('INITDATA_MALFORMED', { path, expected, found }, cause);
}
