/** Parses, verifies and decrypts single records of a log. Invalid input yields undefined. */
import { createDecipheriv, verify, X509Certificate, type KeyObject } from 'node:crypto';
import { JsonField } from '@witan/core';
import { isLabel, LOG_READERS_MAX } from '@witan/manifest';
import { assertP256, spkiFingerprint, spkiOf } from '../p256.ts';
import { shareAlgorithmOf } from '../recovery/share-envelope.ts';
import { workloadIdentityOf } from '../x509/workload-identity.ts';
import { ENTRY_HEAD_BYTES, KEY_TYPE, KINDS, nonceOf, streamIdOf, type LogEntry } from './format.ts';

/** Not anchored, because runtimes and collectors put a record into a line of their own format. */
const RECORD = /(witan-log\.v1\.([\w-]{24})\.(key|0|[1-9]\d{0,14})\.([\w-]+))\.([\w-]{86})/;
const CERTIFICATES_MAX = 8;
const TAG_BYTES = 16;

/** A record that has not been verified. */
export interface LogRecord {
  readonly stream: string;
  /** Undefined for a key record. */
  readonly sequence: number | undefined;
  readonly body: string;
  readonly signed: string;
  readonly signature: string;
}

/** A key record whose signatures lead to `root`. The caller decides whether to trust that root. */
export interface LogHeader {
  readonly root: X509Certificate;
  readonly workload: string;
  readonly pod: string;
  readonly publicKey: KeyObject;
  /** The stream's key as a JWE, by the fingerprint of each reader. */
  readonly keys: ReadonlyMap<string, string>;
}

/** The first record in a line. */
export function findLogRecord(line: string): LogRecord | undefined {
  const [, signed, stream = '', place, body = '', signature = ''] = RECORD.exec(line) ?? [];
  if (signed === undefined) return undefined;
  return { stream, sequence: place === 'key' ? undefined : Number(place), body, signed, signature };
}

/** Whether the pod with this key wrote the record. */
export function isLogRecordOf({ signed, signature }: LogRecord, key: KeyObject): boolean {
  const bytes = Buffer.from(signature, 'base64url');
  return verify('sha256', Buffer.from(signed, 'latin1'), { key, dsaEncoding: 'ieee-p1363' }, bytes);
}

/** Ignores the certificates' dates, because logs are read long after their pods have gone. */
export function readLogHeader(record: LogRecord): LogHeader | undefined {
  if (streamIdOf(record.body) !== record.stream) return undefined;
  try {
    const json: unknown = JSON.parse(Buffer.from(record.body, 'base64url').toString());
    const fields = new JsonField(json, '', ({ path }) => new TypeError(path)).object();
    const [leaf, ca, ...roots] = fields.field('certificates').list(3, CERTIFICATES_MAX).map(parse);
    if (leaf === undefined || ca === undefined || !isIssuedBy(leaf, ca)) return undefined;
    const root = roots.find((one) => isIssuedBy(ca, one) && isIssuedBy(one, one));
    const workload = workloadIdentityOf(leaf)?.workload;
    const { publicKey } = leaf;
    if (!root || workload === undefined || !isLogRecordOf(record, publicKey)) return undefined;
    const pod = fields.field('pod').string();
    const entries = fields.field('keys').object().entries(LOG_READERS_MAX);
    const keys = new Map(entries.map(([reader, jwe]) => [reader, jwe.string()]));
    return { root, workload, pod, publicKey, keys };
  } catch {
    return undefined;
  }
}

function parse(field: JsonField): X509Certificate {
  const certificate = new X509Certificate(Buffer.from(field.string(), 'base64'));
  assertP256(certificate.publicKey);
  return certificate;
}

function isIssuedBy(certificate: X509Certificate, issuer: X509Certificate): boolean {
  return issuer.ca && certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);
}

/** Decrypts the stream's key with the first of these private keys that is a reader's. */
export async function openLogKey(
  { keys }: LogHeader,
  privateKeys: readonly KeyObject[],
): Promise<Uint8Array | undefined> {
  const jweFor = (key: KeyObject): string | undefined => keys.get(spkiFingerprint(spkiOf(key)));
  const privateKey = privateKeys.find((key) => jweFor(key) !== undefined);
  if (privateKey === undefined) return undefined;
  const { compactDecrypt } = await import('jose/jwe/compact/decrypt');
  try {
    const opened = await compactDecrypt(jweFor(privateKey) ?? '', privateKey, {
      keyManagementAlgorithms: [shareAlgorithmOf(privateKey)],
      contentEncryptionAlgorithms: ['A256GCM'],
    });
    // The same private key also opens recovery shares.
    return opened.protectedHeader.typ === KEY_TYPE ? opened.plaintext : undefined;
  } catch {
    return undefined;
  }
}

/** Decrypts a numbered record. Verify its signature first. */
export function openLogEntry(record: LogRecord, key: Uint8Array): LogEntry | undefined {
  const sealed = Buffer.from(record.body, 'base64url');
  if (record.sequence === undefined) return undefined;
  try {
    const nonce = nonceOf(record.sequence);
    const cipher = createDecipheriv('aes-256-gcm', key, nonce, { authTagLength: TAG_BYTES });
    cipher.setAAD(Buffer.from(record.stream)).setAuthTag(sealed.subarray(-TAG_BYTES));
    const bytes = Buffer.concat([cipher.update(sealed.subarray(0, -TAG_BYTES)), cipher.final()]);
    const kind = KINDS[bytes.readUInt8(0)];
    const end = ENTRY_HEAD_BYTES + bytes.readUInt8(7);
    const container = bytes.toString('latin1', ENTRY_HEAD_BYTES, end);
    if (kind === undefined || (container !== '' && !isLabel(container))) return undefined;
    return {
      kind,
      time: bytes.readUIntBE(1, 6),
      container,
      data: bytes.subarray(end, end + bytes.readUInt16BE(8)),
    };
  } catch {
    return undefined;
  }
}
