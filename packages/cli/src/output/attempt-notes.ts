/**
 * Progress messages for client retries. A failure is reported once per endpoint, and only if the
 * client has to wait, or a replica fails verification. The command reports the final failure.
 */
import { isTrustFailure, refusalText, type ClientError, type ClientEvent } from '@witan/client';
import { CodedError, printable, splitErrorText } from '@witan/core';
import { warningText } from './warning-text.ts';

/** @returns the event handler for one client */
export function attemptNotes(note: (text: string) => void): (event: ClientEvent) => void {
  const told = new Map<string, string>();
  const untold = new Map<string, ClientError>();
  return (event) => {
    for (const [endpoint, error] of untold) {
      const isRefused = isTrustFailure(error.code);
      if (event.kind !== 'waiting' && !isRefused) continue;
      untold.delete(endpoint);
      if (told.get(endpoint) === sameness(error)) continue;
      told.set(endpoint, sameness(error));
      if (isRefused) note(`Skipping ${endpoint}: ${warningText(error)}\n`);
      else note(`Waiting for ${endpoint}: ${reasonOf(error)}\n`);
    }
    if (event.kind === 'attempt-failed') untold.set(event.endpoint, event.error);
  };
}

/** Why an attempt failed, without error codes, because the command may still succeed. */
export function reasonOf({ code, message, fields, cause }: ClientError): string {
  const { reason, slots, explanation } = fields;
  const local =
    code === 'CLIENT_UNREACHABLE' && cause instanceof CodedError ? cause.message : message;
  const [text] = splitErrorText(refusalText(reason) ?? local);
  const detail = explanation ?? (slots && `waiting for ${String(slots)}`);
  return printable(detail ? `${text} (${String(detail)})` : text);
}

/** Deduplication key of a failure: its code and reasons. */
function sameness(error: ClientError): string {
  const { reason, remoteCode, check } = error.fields;
  return [error.code, reason, remoteCode, check].map(String).join(' ');
}
