/**
 * One revision of an application, and its encoding. The Coordinators read only the record, which
 * lists digests. Its first document has the details, and the others are chunks of files.
 */
import { createHash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { gunzipSync, gzipSync } from 'node:zlib';
import { inKeyOrder, type Sha256Hex } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import { documentDigest, encodeRevision, type RevisionRecord } from '@witan/manifest';
import { NO_PART } from '../applications/parts.ts';
import { CliError } from '../errors.ts';
import { detailsJson, parseDetails, UNKNOWN_OPTIONS, type Details } from './details.ts';

/** The contents of a revision. */
export interface Draft extends Details, Omit<RevisionRecord, 'documents'> {}

/** A revision as the Coordinators keep it. */
export interface Revision extends Draft {
  readonly digest: Sha256Hex;
  readonly documents: readonly Sha256Hex[];
  /** Set for a deployer's invalid record. The details are then those that owners approved last. */
  readonly isIgnored?: boolean;
}

/** Stored documents, by digest. */
export type Chunks = Map<Sha256Hex, Uint8Array>;

const CHUNK_BYTES_MIN = 4096;
const CHUNK_BYTES_MAX = 512 * 1024;
/** A chunk ends after one in this many lines. */
const CHUNK_LINES = 128;
const UNPACKED_BYTES_MAX = 32 * 1024 * 1024;
const NEWLINE = 10;

/**
 * Splits files into compressed chunks, and adds those to `chunks`. The boundaries depend only on
 * the nearby text, so pods and revisions share the chunks of the policy's rules.
 */
export function packFiles(
  files: ReadonlyMap<string, Uint8Array>,
  chunks: Chunks,
): Details['files'] {
  const packed = new Map<string, Sha256Hex>();
  const pack = (piece: Uint8Array): Sha256Hex => {
    const key = createHash('sha256').update(piece).digest('hex');
    const digest = packed.get(key) ?? add(chunks, compress(piece));
    packed.set(key, digest);
    return digest;
  };
  return new Map([...files].map(([name, bytes]) => [name, split(bytes).map(pack)]));
}

function split(bytes: Uint8Array): readonly Uint8Array[] {
  const pieces: Uint8Array[] = [];
  let [start, hash] = [0, 1];
  for (let end = 1; end <= bytes.length; end += 1) {
    const byte = bytes[end - 1] ?? 0;
    const isBoundary = byte === NEWLINE && hash % CHUNK_LINES === 0;
    hash = byte === NEWLINE ? 1 : (hash * 31 + byte) % 65_521;
    if (end < bytes.length && end - start < (isBoundary ? CHUNK_BYTES_MIN : CHUNK_BYTES_MAX))
      continue;
    pieces.push(bytes.subarray(start, end));
    start = end;
  }
  return pieces;
}

/** Adds the record and its details to `chunks`. */
export function sealRevision(draft: Draft, chunks: Chunks): Revision {
  const pieces = [...new Set([...draft.files.values()].flat())].toSorted();
  const details = add(chunks, compress(JSON.stringify(detailsJson(draft, pieces))));
  const record = { ...draft, documents: [details, ...pieces] };
  return { ...record, digest: add(chunks, encodeRevision(record)) };
}

/** @throws CliError CLI_REVISION_UNREADABLE */
export function openRevision(digest: Sha256Hex, record: RevisionRecord, chunks: Chunks): Revision {
  const details = unpack(record.documents.slice(0, 1), chunks);
  return { ...parseDetails(details, record.documents.slice(1)), ...record, digest };
}

/** Keeps only what the Coordinators have checked of a record, such as its held values. */
export function ignoredRevision(
  {
    digest,
    application,
    documents,
    values,
    secrets,
    pods,
  }: RevisionRecord & Pick<Revision, 'digest'>,
  approved?: Details,
): Revision {
  const details = approved ?? {
    salt: digest,
    namespaces: [],
    options: [UNKNOWN_OPTIONS],
    tags: new Map(),
    encryptedClaims: [],
    objects: new Map(),
    part: NO_PART,
    held: new Map(),
    files: new Map(),
  };
  const unknown = { revision: Infinity, target: undefined, shownValues: undefined };
  const helm = approved?.helm && { ...approved.helm, ...unknown };
  const record = { digest, application, documents, values, secrets, pods };
  return { ...details, ...record, helm, base: undefined, isIgnored: true };
}

/** Joins the chunks of a file. @throws CliError CLI_REVISION_UNREADABLE */
export function unpack(digests: readonly Sha256Hex[], chunks: Chunks): Uint8Array {
  let maxOutputLength = UNPACKED_BYTES_MAX;
  const pieces = digests.map((digest) => {
    try {
      const piece = gunzipSync(chunks.get(digest) ?? '', { maxOutputLength });
      maxOutputLength -= piece.length;
      return piece;
    } catch (cause) {
      const fields = { path: digest, expected: `at most ${UNPACKED_BYTES_MAX} bytes in gzip` };
      throw new CliError('CLI_REVISION_UNREADABLE', { fields, cause });
    }
  });
  return Buffer.concat(pieces);
}

/** Whether two revisions differ only in their position in the history. */
export function hasSameContent(one: Draft, other: Draft): boolean {
  const [left, right] = [one, other].map(({ secrets, values, helm, files, ...rest }) => {
    const position = {
      salt: '',
      base: undefined,
      helm: helm && { ...helm, revision: 0, target: 0 },
    };
    const details = detailsJson({ ...rest, ...position, files: new Map() }, []);
    return [JSON.stringify(details, inKeyOrder), secrets, values, files];
  });
  return isDeepStrictEqual(left, right);
}

/** Byte 9 of the header names the operating system, which must not change the digest. */
function compress(content: Uint8Array | string): Uint8Array {
  return gzipSync(content).fill(255, 9, 10);
}

function add(chunks: Chunks, bytes: Uint8Array): Sha256Hex {
  const digest = documentDigest(bytes, nodeCrypto);
  chunks.set(digest, bytes);
  return digest;
}
