/** Finds what the output still reveals about held values: copies, and charts' checksums. */
import { createHash } from 'node:crypto';
import { isObject } from '@witan/core';
import { clip } from '../errors.ts';
import { mapIn, textIn } from '../objects/pods.ts';
import { objectsOf } from '../objects/objects.ts';
import { attempt } from '../report.ts';
import type { DeploymentFile, Source } from '../yaml/source.ts';
import type { FoundSecret } from './secrets.ts';

/** The output of Helm's `sha1sum`, `sha256sum` or `sha512sum`. */
const DIGEST = /^(sha\d+:)?([0-9a-f]{40}|[0-9a-f]{64}|[0-9a-f]{128})\s*$/;
/** Keys of such annotations, as opposed to one with a commit ID. */
const DIGEST_KEY = /checksum|hash|sha|secret|digest/i;
/** Charts truncate digests, but even eight digits confirm a guess. */
const TRUNCATED = /^[0-9a-f]{8,}\s*$/;
const TRUNCATED_KEY = /checksum|hash/i;
/** Shorter values occur in any text by chance. */
const SEARCHED_CHARS_MIN = 8;
const NAMED_MAX = 10;
const FILES_MAX = 3;
/** Charts keep such settings in their Secrets, and repeat them in other objects. */
const HARMLESS_KEY = /(?:^|[-_.])(?:(?:user|host|db)?name|user|database|db|host|crt|pub)$/i;

/** Whether an annotation or a label looks like a chart's checksum. */
export function isDigest(key: string, value: unknown): boolean {
  if (typeof value !== 'string') return false;
  if (DIGEST_KEY.test(key) && DIGEST.test(value)) return true;
  return TRUNCATED_KEY.test(key) && TRUNCATED.test(value);
}

/**
 * @param sources the deployment without held values
 * @param files the output of each source
 */
export function leftoverWarnings(
  held: readonly FoundSecret[],
  sources: readonly Source[],
  files: readonly DeploymentFile[],
): readonly string[] {
  if (held.length === 0) return [];
  const searched = files.map(({ name, text }, at) => {
    const strings = (sources[at]?.documents ?? []).flatMap(({ fields }) => stringsIn(fields));
    const decoded = strings.map(({ value }) => Buffer.from(value, 'base64').toString());
    // The text has the comments. The parsed values are free of quoting and indentation.
    return { name, text: [text, ...strings.map(({ value }) => value), ...decoded].join('\0') };
  });
  const copies = held.flatMap(({ contents, held: names }) =>
    [...names].flatMap(([key, name]) => {
      const needles = HARMLESS_KEY.test(key) ? [] : formsOf(Buffer.from(contents.get(key) ?? []));
      const found = searched
        .filter(({ text }) => needles.some((needle) => text.includes(needle)))
        .map((file) => file.name);
      if (found.length === 0) return [];
      const subject = `${shortList(found, FILES_MAX)} ${found.length === 1 ? 'has' : 'have'}`;
      return `${subject} another copy of ${name} or its hash, which the host sees`;
    }),
  );
  return [...copies, ...checksumWarnings(sources)];
}

function formsOf(value: Buffer): readonly string[] {
  const text = value.toString().trim();
  if (text.length < SEARCHED_CHARS_MIN) return [];
  const digest = createHash('sha256').update(value).digest('hex');
  return [text, encodeURIComponent(text), value.toString('base64'), digest];
}

/** Removing these could break a selector, or the rollout of a pod that has no held Secret. */
function checksumWarnings(sources: readonly Source[]): readonly string[] {
  const ignore = (): undefined => undefined;
  const found = objectsOf(sources, ignore).flatMap(({ kind, top }) => {
    const name = attempt(ignore, () => textIn(mapIn(top, 'metadata'), 'name')) ?? '';
    return stringsIn(top.value)
      .filter(({ map, key, value }) => /(annotations|labels)$/i.test(map) && isDigest(key, value))
      .map(({ key }) => `${clip(key)} (${clip(kind)} ${clip(name)})`);
  });
  const all = [...new Set(found)];
  if (all.length === 0) return [];
  return [
    `the host sees the checksums ${shortList(all, NAMED_MAX)}; ` +
      'remove those that cover a held Secret, because they confirm guesses of its values',
  ];
}

function shortList(items: readonly string[], most: number): string {
  const more = items.length > most ? ` and ${items.length - most} more` : '';
  return items.slice(0, most).join(', ') + more;
}

/** A string, with its key and the key of the map that contains it. */
interface FoundString {
  readonly map: string;
  readonly key: string;
  readonly value: string;
}

function stringsIn(value: unknown, key = '', map = ''): readonly FoundString[] {
  if (typeof value === 'string') return [{ map, key, value }];
  if (!isObject(value) && !Array.isArray(value)) return [];
  return Object.entries(value).flatMap(([inner, item]) => stringsIn(item, inner, key));
}
