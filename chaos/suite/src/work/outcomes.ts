/** What a failed call means for a history: whether it surely had no effect. */
import type { ClientError, ClientErrorCode } from '@witan/client';
import type { Outcome } from '../operation.ts';

type Failure = Pick<ClientError, 'code' | 'fields'>;

/** Codes of an answer that says no, or of a replica to which nothing was said. */
const NOTHING_DONE: ReadonlySet<ClientErrorCode> = new Set<ClientErrorCode>([
  'CLIENT_CONFLICT',
  'CLIENT_COORDINATOR_REFUSED',
  'CLIENT_EVIDENCE_REFUSED',
  'CLIENT_NO_MANIFEST',
  'CLIENT_NOT_SERVED',
  'CLIENT_REQUEST_REFUSED',
]);

/** Why an attempt failed before the request was sent: there was no channel yet. */
const NOTHING_SENT: ReadonlySet<string> = new Set([
  'ADDRESS_UNRESOLVED',
  'CONNECTION_CLOSED',
  'CONNECT_FAILED',
  'HANDSHAKE_DEADLINE_EXCEEDED',
  'PEER_CLOSED',
  'TLS_HANDSHAKE_FAILED',
  'TOO_MANY_CONNECTIONS',
  'TOO_MANY_HANDSHAKES',
]);

/** Whether the request of a failed attempt may have been carried out, or may still be. */
export function mayHaveHappened({ code, fields }: Failure): boolean {
  if (code === 'CLIENT_UNREACHABLE') return !NOTHING_SENT.has(String(fields['reason']));
  return !NOTHING_DONE.has(code);
}

/** @param isOpen whether an attempt of the same call may have been carried out */
export function outcomeOf({ code, fields }: Failure, isOpen: boolean): Outcome<never> {
  const { remoteCode, reason, check, part, expected } = fields;
  const told = remoteCode ?? reason ?? check ?? part ?? expected;
  const what = { code, ...(told === undefined ? {} : { detail: String(told) }) };
  // A change that builds on another transition than the newest can never take effect any more.
  if (code === 'CLIENT_CONFLICT') return { kind: 'refused', ...what };
  return { kind: isOpen ? 'unknown' : 'refused', ...what };
}
