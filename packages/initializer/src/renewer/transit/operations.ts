/**
 * The two operations of Vault's transit API that its seal uses. A ciphertext is `vault:v1:` and the
 * base64 of an AES-256-GCM nonce, ciphertext and tag. Errors never quote a request.
 */
import { createCipheriv, createDecipheriv, randomBytes } from 'node:crypto';
import { isObject } from '@witan/core';

const PREFIX = 'vault:v1:';
const NONCE_BYTES = 12;
const TAG_BYTES = 16;

/** An HTTP status, and a body in Vault's format. */
export interface Answer {
  readonly status: number;
  readonly body:
    { readonly data: Readonly<Record<string, string>> } | { readonly errors: string[] };
}

/** Vault shows the message in its log. */
export function failure(status: number, message: string): Answer {
  return { status, body: { errors: [message] } };
}

/** @param body JSON with the field `plaintext` */
export function encrypt(key: Uint8Array, body: Buffer): Answer {
  const plaintext = fromBase64(onlyField(body, 'plaintext'));
  if (plaintext === undefined) return failure(400, 'expected only {"plaintext": "BASE64"}');
  const nonce = randomBytes(NONCE_BYTES);
  const cipher = createCipheriv('aes-256-gcm', key, nonce);
  const parts = [nonce, cipher.update(plaintext), cipher.final(), cipher.getAuthTag()];
  const ciphertext = PREFIX + Buffer.concat(parts).toString('base64');
  return { status: 200, body: { data: { ciphertext } } };
}

/** @param body JSON with the field `ciphertext` */
export function decrypt(key: Uint8Array, body: Buffer): Answer {
  const text = onlyField(body, 'ciphertext');
  const bytes = text?.startsWith(PREFIX) ? fromBase64(text.slice(PREFIX.length)) : undefined;
  if (bytes === undefined || bytes.length < NONCE_BYTES + TAG_BYTES) {
    return failure(400, `expected only {"ciphertext": "${PREFIX}BASE64"}`);
  }
  const decipher = createDecipheriv('aes-256-gcm', key, bytes.subarray(0, NONCE_BYTES));
  decipher.setAuthTag(bytes.subarray(-TAG_BYTES));
  const plaintext = decipher.update(bytes.subarray(NONCE_BYTES, -TAG_BYTES));
  try {
    decipher.final();
  } catch {
    const cause = 'it is damaged, or from another cluster, workload or key name';
    return failure(400, `the ciphertext cannot be decrypted; ${cause}`);
  }
  return { status: 200, body: { data: { plaintext: plaintext.toString('base64') } } };
}

/** Other fields are rejected: ignoring `context` or `associated_data` would drop a protection. */
function onlyField(body: Buffer, name: string): string | undefined {
  try {
    const value: unknown = JSON.parse(body.toString());
    const text = isObject(value) && Object.keys(value).length === 1 ? value[name] : undefined;
    return typeof text === 'string' ? text : undefined;
  } catch {
    return undefined;
  }
}

function fromBase64(text: string | undefined): Buffer | undefined {
  const bytes = Buffer.from(text ?? '', 'base64');
  return bytes.toString('base64') === text ? bytes : undefined;
}
