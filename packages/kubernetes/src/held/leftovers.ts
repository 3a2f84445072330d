/** Finds what the output still reveals about held values: copies, and charts' checksums. */
import { createHash } from 'node:crypto';
import { isObject } from '@witan/core';
import { clip } from '../errors.ts';
import { mapIn, textIn } from '../pods.ts';
import { objectsOf } from '../objects.ts';
import { attempt } from '../report.ts';
import type { DeploymentFile, Source } from '../yaml-source.ts';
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
      const needles = formsOf(Buffer.from(contents.get(key) ?? []));
      return searched
        .filter(({ text }) => needles.some((needle) => text.includes(needle)))
        .map((file) => `${file.name} has another copy of ${name} or its hash, which the host sees`);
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
  const more = all.length > NAMED_MAX ? ` and ${all.length - NAMED_MAX} more` : '';
  return [
    `the host sees the checksums ${all.slice(0, NAMED_MAX).join(', ')}${more}; ` +
      'remove those that cover a held Secret, because they confirm guesses of its values',
  ];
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
