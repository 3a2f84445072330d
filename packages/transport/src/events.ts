/**
 * Events that a channel reports. The transport never logs; the composition root turns these events
 * into log lines and metrics.
 */
import type { CloseReason, Role } from './channel.ts';
import type { TransportError } from './errors.ts';

/** Something that happened on a channel. */
export type TransportEvent =
  /** A TCP connection was evicted because a limit was reached. */
  | {
      readonly kind: 'connection-dropped';
      readonly remoteAddress: string;
      readonly error: TransportError;
    }
  /** A workload was told to retry later, because the server is overloaded. */
  | { readonly kind: 'connection-deferred'; readonly remoteAddress: string }
  /** TLS or the attestation exchange failed; details are for the local log only. */
  | {
      readonly kind: 'handshake-failed';
      readonly remoteAddress: string;
      readonly error: TransportError;
    }
  | {
      readonly kind: 'connection-established';
      readonly remoteAddress: string;
      readonly role: Role;
      readonly spkiSha256: string;
      readonly handshakeMs: number;
    }
  | {
      readonly kind: 'connection-closed';
      readonly remoteAddress: string;
      readonly role: Role;
      readonly spkiSha256: string;
      readonly reason: CloseReason;
    }
  /** A handler threw an error that is not sent to the caller. */
  | {
      readonly kind: 'call-failed';
      readonly method: string;
      readonly role: Role;
      readonly spkiSha256: string;
      readonly error: unknown;
    }
  /** The listening socket failed after it was bound. */
  | { readonly kind: 'listener-failed'; readonly error: unknown };

/** Event listener. Exceptions are swallowed so that a listener cannot break a channel. */
export type OnTransportEvent = (event: TransportEvent) => void;
