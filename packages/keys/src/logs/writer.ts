/** Encrypts and signs the records of one log stream. */
import {
  createCipheriv,
  createPublicKey,
  createSecretKey,
  randomBytes,
  sign,
  type KeyObject,
} from 'node:crypto';
import { spkiFingerprint } from '../p256.ts';
import { ENTRY_HEAD_BYTES, KEY_TYPE, KINDS, LOG_PREFIX, nonceOf, streamIdOf } from './format.ts';
import type { LogEntry } from './format.ts';

/** Keeps a record below the 16 KiB at which containerd splits a line. */
const DATA_BYTES_MAX = 12_000;
/** Logs rotate, so the key record is repeated after this much text, or this many heartbeats. */
const REPEAT_CHARS = 256 * 1024;
const REPEAT_HEARTBEATS = 10;
/** Hides the exact length of a single line. */
const PADDING_BYTES = 64;

/** The pod that writes a stream. */
export interface LogSource {
  readonly pod: string;
  /** Base64 DER: the pod's certificate, its mesh CA, and the roots that the pod trusts. */
  readonly certificates: readonly string[];
  readonly privateKey: KeyObject;
}

/** One stream, with a key of its own. */
export class LogWriter {
  readonly #key: KeyObject;
  /** Holds any record. Reused, because allocating costs more than encrypting. */
  readonly #buffer: Buffer;
  readonly #privateKey: KeyObject;
  readonly #stream: string;
  readonly #keyRecord: string;
  #sequence = 0;
  #sinceKeyRecord = { chars: Infinity, heartbeats: 0 };

  private constructor(key: Buffer, privateKey: KeyObject, keyBody: string) {
    this.#key = createSecretKey(key);
    this.#buffer = Buffer.alloc(keyBody.length + 2 * DATA_BYTES_MAX);
    this.#privateKey = privateKey;
    this.#stream = streamIdOf(keyBody);
    this.#keyRecord = this.#signed('key', keyBody);
  }

  /** @param readers EC or RSA public keys, as DER SubjectPublicKeyInfo in base64 */
  static async open(source: LogSource, readers: readonly string[]): Promise<LogWriter> {
    const { pod, certificates, privateKey } = source;
    const key = randomBytes(32);
    const keys = Object.fromEntries(await Promise.all(readers.map((one) => wrap(key, one))));
    const body = Buffer.from(JSON.stringify({ pod, certificates, keys }));
    return new LogWriter(key, privateKey, body.toString('base64url'));
  }

  /** @returns whole lines */
  write(entry: LogEntry): string {
    let text = '';
    for (let at = 0; at === 0 || at < entry.data.length; at += DATA_BYTES_MAX) {
      if (this.#isKeyRecordDue(entry.kind)) {
        text += this.#keyRecord;
        this.#sinceKeyRecord = { chars: 0, heartbeats: 0 };
      }
      const record = this.#sealed(entry, entry.data.subarray(at, at + DATA_BYTES_MAX));
      if (entry.kind === 'heartbeat') this.#sinceKeyRecord.heartbeats += 1;
      else this.#sinceKeyRecord.chars += record.length;
      text += record;
    }
    return text;
  }

  #isKeyRecordDue(kind: LogEntry['kind']): boolean {
    const { chars, heartbeats } = this.#sinceKeyRecord;
    if (kind === 'heartbeat')
      return chars >= this.#keyRecord.length || heartbeats >= REPEAT_HEARTBEATS;
    return kind === 'end' || chars >= REPEAT_CHARS;
  }

  #sealed({ kind, time, container }: LogEntry, data: Buffer): string {
    const sequence = this.#sequence++;
    const buffer = this.#buffer;
    buffer.writeUInt8(KINDS.indexOf(kind), 0);
    buffer.writeUIntBE(time, 1, 6);
    buffer.writeUInt8(container.length, 7);
    buffer.writeUInt16BE(data.length, 8);
    const start = ENTRY_HEAD_BYTES + buffer.write(container, ENTRY_HEAD_BYTES, 'latin1');
    const used = start + data.copy(buffer, start);
    const length = Math.ceil(used / PADDING_BYTES) * PADDING_BYTES;
    buffer.fill(0, used, length);
    const cipher = createCipheriv('aes-256-gcm', this.#key, nonceOf(sequence));
    cipher.setAAD(Buffer.from(this.#stream));
    // GCM holds no bytes back, so this overwrites all of the plaintext.
    cipher.update(buffer.subarray(0, length)).copy(buffer);
    cipher.final();
    const end = length + cipher.getAuthTag().copy(buffer, length);
    return this.#signed(String(sequence), buffer.toString('base64url', 0, end));
  }

  /** Every reader knows the stream's key, so only a signature proves who wrote a record. */
  #signed(place: string, body: string): string {
    const head = `${LOG_PREFIX}.${this.#stream}.${place}.`;
    const start = this.#buffer.write(head, 'latin1');
    const bytes = this.#buffer.subarray(0, start + this.#buffer.write(body, start, 'latin1'));
    const signature = sign('sha256', bytes, { key: this.#privateKey, dsaEncoding: 'ieee-p1363' });
    return `${head}${body}.${signature.toString('base64url')}\n`;
  }
}

async function wrap(key: Buffer, reader: string): Promise<[fingerprint: string, jwe: string]> {
  const { CompactEncrypt } = await import('jose/jwe/compact/encrypt');
  const spki = Buffer.from(reader, 'base64');
  const publicKey = createPublicKey({ key: spki, format: 'der', type: 'spki' });
  const alg = publicKey.asymmetricKeyType === 'rsa' ? 'RSA-OAEP-256' : 'ECDH-ES+A256KW';
  const jwe = new CompactEncrypt(key).setProtectedHeader({ alg, enc: 'A256GCM', typ: KEY_TYPE });
  return [spkiFingerprint(spki), await jwe.encrypt(publicKey)];
}
