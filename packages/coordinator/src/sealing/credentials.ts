/**
 * Reads the credentials for a sealing service, from a file or from a service in the same guest.
 * They are read on each use, because they are short-lived and are replaced externally.
 */
import { readFile, stat } from 'node:fs/promises';
import * as http from 'node:http';
import { decodeTextFile } from '@witan/core';
import { CoordinatorError } from '../errors.ts';
import { collect, jsonMembers, reasonOf, responseTo } from './vault-client.ts';

/** A token goes into a header, which services and proxies bound to about 8 KiB. */
const TOKEN_BYTES_MAX = 4096;
/** A JWT goes into a body, and one of an attestation service holds all claims about its guest. */
const JWT_BYTES_MAX = 256 * 1024;
const HEADER_BYTES_MAX = 16 * 1024;
/** The attestation agent of Confidential Containers gives up after 50 s. */
const GUEST_TIMEOUT_MS = 60_000;

/** @throws CoordinatorError COORDINATOR_SEALING_TOKEN_UNREADABLE */
export function readToken(file: string): Promise<string> {
  return read(file, TOKEN_BYTES_MAX);
}

/**
 * Reads a JWT or a secret id.
 *
 * @throws CoordinatorError COORDINATOR_SEALING_TOKEN_UNREADABLE
 */
export function readLoginSecret(file: string): Promise<string> {
  return read(file, JWT_BYTES_MAX);
}

async function read(file: string, bytesMax: number): Promise<string> {
  let text: string;
  try {
    if ((await stat(file)).size > bytesMax) throw unreadable({ file }, 'too large');
    text = decodeTextFile(await readFile(file)) ?? '';
  } catch (cause) {
    if (cause instanceof CoordinatorError) throw cause;
    throw unreadable({ file }, 'file', cause);
  }
  return credentialIn(text, { file });
}

/**
 * Asks a service in this guest for a JWT: the text itself, or the member `token` of a JSON object,
 * as the attestation agent of Confidential Containers answers.
 *
 * @throws CoordinatorError COORDINATOR_SEALING_TOKEN_UNREADABLE
 */
export async function fetchGuestJwt(url: string): Promise<string> {
  const timeout = AbortSignal.timeout(GUEST_TIMEOUT_MS);
  let status = 0;
  let body = '';
  try {
    const outgoing = http.request(url, {
      // No proxy and no keep-alive: the service runs in this guest.
      agent: false,
      maxHeaderSize: HEADER_BYTES_MAX,
      signal: timeout,
    });
    const incoming = await responseTo(outgoing, undefined);
    status = incoming.statusCode ?? 0;
    body = Buffer.from(await collect(incoming, url, JWT_BYTES_MAX)).toString('utf8');
  } catch (cause) {
    if (cause instanceof CoordinatorError) throw unreadable({ url }, 'too large');
    throw unreadable({ url }, timeout.aborted ? 'timed out' : reasonOf(cause));
  }
  if (status !== 200) throw unreadable({ url }, `status ${status}`);
  const token = body.trimStart().startsWith('{') ? jsonMembers(body)?.['token'] : body;
  return credentialIn(typeof token === 'string' ? token : '', { url });
}

/** Tokens, JWTs and secret ids must be printable ASCII without spaces, to be safe in a header. */
function credentialIn(text: string, source: Readonly<Record<string, string>>): string {
  const credential = text.trim();
  if (!/^[\x21-\x7e]+$/.test(credential)) throw unreadable(source, 'form');
  return credential;
}

function unreadable(
  source: Readonly<Record<string, string>>,
  reason: string,
  cause?: unknown,
): CoordinatorError {
  return new CoordinatorError('COORDINATOR_SEALING_TOKEN_UNREADABLE', {
    fields: { ...source, reason },
    ...(cause === undefined ? {} : { cause }),
  });
}
