/**
 * Progress messages for client retries. Each distinct failure is reported once per endpoint; the
 * command itself reports the final failure.
 */
import type { ClientEvent } from '@witan/client';
import { CodedError, describeError } from '@witan/core';

/** @returns the event handler for one client */
export function attemptNotes(note: (text: string) => void): (event: ClientEvent) => void {
  const told = new Map<string, string>();
  let untold: { readonly endpoint: string; readonly error: unknown } | undefined;
  const tell = (): void => {
    if (untold === undefined) return;
    const { endpoint, error } = untold;
    untold = undefined;
    const what = sameness(error);
    if (told.get(endpoint) === what) return;
    told.set(endpoint, what);
    note(`Not yet: ${endpoint}: ${describeError(error)}\n`);
  };
  return (event) => {
    tell();
    if (event.kind === 'attempt-failed') untold = { endpoint: event.endpoint, error: event.error };
  };
}

/** Deduplication key of a failure: its code and reasons. */
function sameness(error: unknown): string {
  if (!(error instanceof CodedError)) return String(error);
  const { reason, remoteCode, check } = error.fields;
  return [error.code, reason, remoteCode, check].map(String).join(' ');
}
