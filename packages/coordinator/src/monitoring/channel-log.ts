/**
 * Logs and counts channel events. Logging of refused channels is rate-limited, because a refused
 * host retries many times a second: the first refusal per host and cause is logged, and further
 * ones within a minute are summarized in one line. Metrics count all of them.
 */
import { describeError, type CodedError } from '@witan/core';
import type { EventLog, Metrics } from '@witan/telemetry';
import type { TransportEvent } from '@witan/transport';

/** The destinations of channel events, and the handler for fatal errors. */
export interface ChannelLogOptions {
  readonly log: EventLog;
  readonly counters: Metrics;
  /** Called when the server can no longer accept connections. */
  readonly onListenerFailed: (error: unknown) => void;
}

/** A listener for the server's events. */
export function channelLog({
  log,
  counters,
  onListenerFailed,
}: ChannelLogOptions): (event: TransportEvent) => void {
  const refusals = new RefusalLog(log);
  return (event) => {
    switch (event.kind) {
      case 'handshake-failed':
        counters.count('handshakes_refused');
        // RefusedAttestations counts those by their failed check.
        if (event.error.code !== 'EVIDENCE_REFUSED') {
          counters.count('refusals', 1, ['handshake', event.error.code]);
        }
        refusals.refused(event);
        return;
      case 'connection-dropped':
        counters.count('connections_dropped');
        counters.count('refusals', 1, ['connection', event.error.code]);
        refusals.refused(event);
        return;
      case 'connection-deferred':
        counters.count('refusals', 1, ['connection', 'OVERLOADED']);
        return;
      case 'call-failed':
        log.warn('call failed', { method: event.method, error: describeError(event.error) });
        return;
      case 'listener-failed':
        onListenerFailed(event.error);
        return;
      case 'connection-established':
        counters.count('channels_attested');
        counters.time('handshake_duration_seconds', event.handshakeMs, [event.role]);
        return;
      case 'connection-closed':
        return;
      default:
        event satisfies never;
    }
  };
}

/** A refused connection and its remote address. */
export interface Refusal {
  readonly kind: keyof typeof MESSAGES;
  readonly remoteAddress: string;
  readonly error: CodedError;
}

interface Cause {
  /** Refusals since the last log line. */
  count: number;
  last: Refusal;
}

/** Minimum interval between log lines for one cause, in milliseconds. */
export const QUIET_MS = 60_000;
/** Maximum number of causes that are logged separately. All others share one line. */
const CAUSES_MAX = 64;
const OTHERS = 'others';
const MESSAGES = {
  'handshake-failed': ['channel refused', 'more channels refused'],
  'connection-dropped': ['connection dropped', 'more connections dropped'],
  'broker-request-refused': ['key broker refused a request', 'key broker refused more requests'],
} as const;

/** The refusals of one server, by host and cause. */
export class RefusalLog {
  readonly #log: EventLog;
  readonly #causes = new Map<string, Cause>();

  constructor(log: EventLog) {
    this.#log = log;
  }

  refused(refusal: Refusal): void {
    const cause = causeOf(refusal);
    const key = this.#causes.has(cause) || this.#causes.size < CAUSES_MAX ? cause : OTHERS;
    const known = this.#causes.get(key);
    if (known !== undefined) {
      known.count += 1;
      known.last = refusal;
      return;
    }
    this.#say(refusal);
    this.#causes.set(key, { count: 0, last: refusal });
    this.#sumUpLater(key);
  }

  #sumUpLater(key: string): void {
    const timer = setTimeout(() => {
      const cause = this.#causes.get(key);
      if (cause === undefined || cause.count === 0) {
        this.#causes.delete(key);
        return;
      }
      this.#say(cause.last, cause.count);
      cause.count = 0;
      this.#sumUpLater(key);
    }, QUIET_MS);
    timer.unref();
  }

  /** @param closed the number of refusals since the last line; absent for the first */
  #say({ kind, remoteAddress, error }: Refusal, closed?: number): void {
    const message = MESSAGES[kind][closed === undefined ? 0 : 1];
    const counted = closed === undefined ? {} : { closed };
    const fields = { remoteAddress, ...counted, error: describeError(error) };
    // A replica that is not ready has not rejected its peer.
    if (error.code === 'VERIFIER_NOT_READY') this.#log.info(message, fields);
    else this.#log.warn(message, fields);
  }
}

function causeOf({ remoteAddress, error }: Refusal): string {
  const host = remoteAddress.slice(0, remoteAddress.lastIndexOf(':'));
  return `${host} ${error.code} ${String(error.fields['verifierCode'] ?? '')}`;
}
