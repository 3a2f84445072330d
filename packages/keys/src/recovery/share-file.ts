/**
 * Share files. A decrypted share is stored as PEM (RFC 7468), which survives email and printing.
 * The raw bytes of `encodeShare` are accepted too, because an owner whose key is in an HSM decrypts
 * the JWE with another tool.
 */
import {
  Secret,
  clusterId,
  decodeTextFile,
  findCompactToken,
  fromBase64,
  sha256Hex,
  toBase64,
  unwrapToken,
  utf8,
  type Sha256Hex,
} from '@witan/core';
import { SHARE_JWE_CHARS_MAX, type RecoveryHeader } from '@witan/manifest';
import { KeysError } from '../errors.ts';
import { ShareCollector } from './share-collector.ts';
import { SHARE_JWE_TYPE } from './share-envelope.ts';
import {
  decodeShare,
  encodeShare,
  malformedShare,
  type RecoveryShare,
  type ShareBinding,
} from './share.ts';

const LABEL = 'WITAN RECOVERY SHARE';
const LINE_CHARS = 64;
/** Leaves room for an email around the share. */
const FILE_BYTES_MAX = 64 * 1024;
const JWE_PARTS = 5;
const PEM_START = /^[\p{Zs}\t>]*\p{Pd}+BEGIN/mu;
/** PEM without its whitespace. Editors may replace the hyphens with other dashes. */
const PEM = /BEGINWITANRECOVERYSHARE\p{Pd}+([A-Za-z0-9+/=]+)\p{Pd}+ENDWITANRECOVERYSHARE/gu;

/** Encodes a share as PEM in UTF-8. */
export function encodeShareFile(share: RecoveryShare): Secret {
  const bytes = encodeShare(share);
  const body = toBase64(bytes.expose());
  bytes.wipe();
  const lines = body.match(new RegExp(`.{1,${LINE_CHARS}}`, 'g')) ?? [];
  const text = [`-----BEGIN ${LABEL}-----`, ...lines, `-----END ${LABEL}-----`, ''].join('\n');
  return new Secret(utf8(text));
}

/** The JWE in a file, which may have been wrapped or re-encoded; undefined if there is none. */
export function encryptedShareIn(file: Uint8Array): string | undefined {
  if (file.byteLength > FILE_BYTES_MAX) return undefined;
  return findCompactToken(decodeTextFile(file) ?? '', JWE_PARTS);
}

/**
 * Reads a decrypted share from a file's bytes, as PEM or raw.
 *
 * @throws KeysError KEYS_SHARE_MALFORMED, which never quotes the input
 */
export function decodeShareFile(file: Secret): RecoveryShare {
  const bytes = file.expose();
  if (bytes.byteLength > FILE_BYTES_MAX) throw malformedShare('length');
  if (encryptedShareIn(bytes) !== undefined) throw malformedShare('opened with witan share open');
  const decoded = decodeTextFile(bytes) ?? '';
  if (!PEM_START.test(decoded)) return decodeShare(file);
  const text = unwrapToken(decoded);
  const [body, ...others] = Array.from(text.matchAll(PEM), (match) => match[1]);
  if (body === undefined || others.length > 0) throw malformedShare('text');
  let raw: Uint8Array;
  try {
    raw = fromBase64(body);
  } catch {
    // The cause would quote the text.
    throw malformedShare('base64');
  }
  const inner = Secret.take(raw);
  try {
    return decodeShare(inner);
  } finally {
    inner.wipe();
  }
}

/** The share's metadata in the JWE's protected header. */
export interface ShareEnvelope extends ShareBinding {
  /** See share.ts. */
  readonly commitment: Sha256Hex;
}

/**
 * Reads a JWE's share metadata without decrypting it. The result is unauthenticated.
 *
 * @throws KeysError KEYS_SHARE_MALFORMED
 */
export function readShareEnvelopeUnverified(jwe: string): ShareEnvelope {
  const [head = ''] = jwe.split('.', 1);
  if (jwe.length > SHARE_JWE_CHARS_MAX) throw malformedShare('length');
  try {
    const header = JSON.parse(Buffer.from(head, 'base64url').toString('utf8')) as unknown;
    const fields = new Map(Object.entries(header as Readonly<Record<string, unknown>>));
    if (fields.get('typ') !== SHARE_JWE_TYPE) throw malformedShare('type');
    const numbers = /^(\d{1,3}) of (\d{1,3}), (\d{1,3}) needed$/.exec(
      textOf(fields, 'witan-share'),
    );
    const [index = 0, count = 0, threshold = 0] = (numbers ?? []).slice(1).map(Number);
    return {
      clusterId: clusterId(textOf(fields, 'witan-cluster')),
      resharing: Number(fields.get('witan-resharing')),
      threshold,
      count,
      index,
      owner: sha256Hex(textOf(fields, 'kid')),
      commitment: sha256Hex(textOf(fields, 'witan-commitment')),
    };
  } catch (cause) {
    if (cause instanceof KeysError) throw cause;
    throw malformedShare('JWE header');
  }
}

/**
 * Checks a decrypted share against the JWE that it is claimed to come from.
 *
 * @throws KeysError KEYS_SHARE_MALFORMED for the JWE; KEYS_SHARE_WRONG_CLUSTER,
 *   KEYS_SHARE_WRONG_RESHARING, KEYS_SHARE_MIXED, KEYS_SHARE_DAMAGED
 */
export function checkShareAgainstJwe(jwe: string, share: RecoveryShare): void {
  const {
    clusterId: cluster,
    owner,
    resharing,
    threshold,
    commitment,
    index,
    count,
  } = readShareEnvelopeUnverified(jwe);
  // Build a header with only this owner, so that the collector reports the mismatch.
  const unknown = sha256Hex('0'.repeat(64));
  const shares = Array.from({ length: count }, (_, at) => ({
    index: at + 1,
    owner: at + 1 === index ? owner : unknown,
    commitment,
    jwe: '',
  }));
  const wrappedSeed = new Uint8Array(0);
  checkShare({ clusterId: cluster, resharing, threshold, shares, wrappedSeed }, share);
}

/**
 * Checks a decrypted share against a recovery header.
 *
 * @throws KeysError KEYS_SHARE_WRONG_CLUSTER, KEYS_SHARE_WRONG_RESHARING, KEYS_SHARE_MIXED,
 *   KEYS_SHARE_DAMAGED
 */
export function checkShare(header: RecoveryHeader, share: RecoveryShare): void {
  new ShareCollector(header).add(encodeShare(share));
}

function textOf(fields: ReadonlyMap<string, unknown>, name: string): string {
  const value = fields.get(name);
  if (typeof value !== 'string') throw malformedShare(name);
  return value;
}
