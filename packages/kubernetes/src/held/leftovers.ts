/** Finds what the output still reveals about held values: copies, and charts' checksums. */
import { isObject } from '@witan/core';
import { clip } from '../errors.ts';
import { mapIn, textIn } from '../objects/pods.ts';
import { objectsOf } from '../objects/objects.ts';
import { attempt } from '../report.ts';
import type { DeploymentFile, Source } from '../yaml/source.ts';
import { findCopies } from './copies/index.ts';
import type { FoundSecret } from './secrets.ts';

/** The output of Helm's `sha1sum`, `sha256sum` or `sha512sum`. */
const DIGEST = /^(sha\d+:)?([0-9a-f]{40}|[0-9a-f]{64}|[0-9a-f]{128})\s*$/;
/** Keys of such annotations, as opposed to one with a commit ID. */
const DIGEST_KEY = /checksum|hash|sha|secret|digest/i;
/** Charts truncate digests, but even eight digits confirm a guess. */
const TRUNCATED = /^[0-9a-f]{8,}\s*$/;
const TRUNCATED_KEY = /checksum|hash/i;
const NAMED_MAX = 10;
const FILES_MAX = 3;

/** Whether an annotation or a label looks like a chart's checksum. */
export function isDigest(key: string, value: unknown): boolean {
  if (typeof value !== 'string') return false;
  if (DIGEST_KEY.test(key) && DIGEST.test(value)) return true;
  return TRUNCATED_KEY.test(key) && TRUNCATED.test(value);
}

/**
 * @param sources the deployment without held values
 * @param files the output in which to search for copies
 */
export function leftoverWarnings(
  held: readonly FoundSecret[],
  sources: readonly Source[],
  files: readonly DeploymentFile[],
): readonly string[] {
  if (held.length === 0) return [];
  const values = held.flatMap(({ contents, held: names }) =>
    [...names].map(([key, name]) => [name, contents.get(key) ?? new Uint8Array()] as const),
  );
  const bySecret = Map.groupBy(findCopies(files, new Map(values)), ({ secret }) => secret);
  const copies = [...bySecret].map(([name, found]) => {
    const paths = found.map(({ path }) => path);
    const subject = `${shortList(paths, FILES_MAX)} ${found.length === 1 ? 'has' : 'have'}`;
    return `${subject} another copy of ${name} or its hash, which the host sees`;
  });
  return [...copies, ...checksumWarnings(sources)];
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
