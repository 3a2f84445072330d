/** The client's options and defaults. */
import type { ReferenceValues } from '@witan/attestation';
import type { EndorsementSource } from '@witan/evidence';
import type { Clock, ClusterId, Crypto, Random } from '@witan/core';
import type { FirstOwners, Floor, SeenRecovery, TreeHead } from '@witan/manifest';
import type { ChannelIdentity, ChannelProver } from '@witan/transport';
import type { ApprovedBuilds } from './trust/approved-builds.ts';
import type { SharedConnection } from './shared-connection.ts';
import type { ClientError } from './errors.ts';
import type { FloorStore } from './store/store.ts';
import type { VerifiedPart } from './store/verified-part.ts';

/** Values known before the first response. Absent values are pinned from that response. */
export interface Expectations {
  readonly clusterId?: ClusterId;
  /** DER. */
  readonly rootCertificate?: Uint8Array;
  /** DER SubjectPublicKeyInfo. */
  readonly historyPublicKey?: Uint8Array;
  /** Earlier history keys that owners have replaced. They verify older signatures. */
  readonly formerHistoryKeys?: readonly Uint8Array[];
  /** Older states are rejected (I6). */
  readonly floor?: Floor;
  /** The newest full recovery that was seen; no other may have begun its epoch (I7). */
  readonly recovery?: SeenRecovery;
  /** The head of the audit log that was verified last. */
  readonly log?: TreeHead;
  /** Set by the client after it has followed an owner-accepted loss into this epoch. */
  readonly lossEpoch?: number;
  /** The verified part of the history. */
  readonly verified?: VerifiedPart;
}

/** Options of `createClient`. */
export interface ClientOptions {
  /** `host:port` of any replicas or Services, at least one. Addresses carry no trust. */
  readonly endpoints: readonly string[];
  /** A Coordinator must match one of these before any request is sent to it. */
  readonly coordinators: readonly ReferenceValues[];
  /** For initializers: accepts the builds that owners approve, instead of `coordinators`. */
  readonly approvedBuilds?: ApprovedBuilds;
  readonly expected?: Expectations;
  /**
   * Owners who must have approved the cluster's first manifest (I12). Checked before credentials or
   * trust bundles are requested, and before a deployment that is not in the store is accepted.
   */
  readonly firstOwners?: FirstOwners;
  /** Persists verified deployments and their floors. Default: nothing is stored. */
  readonly store?: FloorStore;
  /** For the clients of one pod: their common connection, which their `close` leaves open. */
  readonly shared?: SharedConnection;
  /** This client's TLS key. Default: a new key. */
  readonly identity?: ChannelIdentity;
  /** Provides evidence, to connect as an initializer. Default: connect as a client without it. */
  readonly prover?: ChannelProver;
  /** For a workload with attested GPUs: returns their evidence for a nonce of 32 bytes. */
  readonly gpuEvidence?: ((nonce: Uint8Array) => Promise<Uint8Array>) | undefined;
  /** `refused`: no simulated TEE, whatever is listed (I11). Default `as-listed`. */
  readonly developmentRoots?: 'as-listed' | 'refused';
  /** Fetches endorsements that a Coordinator's evidence lacks. Default: nothing is fetched. */
  readonly endorsements?: EndorsementSource;
  /** Resolves an endpoint to a reachable address, if its name does not resolve from here. */
  readonly locate?: (endpoint: string) => Promise<string>;
  /** Timeout of one operation, including all attempts. Default 30 s. */
  readonly timeoutMs?: number;
  /**
   * Timeout of one connection, including attestation, capped by the operation's remaining time.
   * Default: 10 s until a Coordinator responds, then half of the remaining time for its queue.
   */
  readonly connectTimeoutMs?: number;
  readonly clock?: Clock;
  readonly crypto?: Crypto;
  readonly random?: Random;
  readonly signal?: AbortSignal;
  readonly onEvent?: (event: ClientEvent) => void;
}

/** Progress events for display to a user. */
export type ClientEvent =
  | { readonly kind: 'attempt-failed'; readonly endpoint: string; readonly error: ClientError }
  | { readonly kind: 'connected'; readonly endpoint: string; readonly incarnation: string }
  /** The Coordinator's evidence is simulated: no hardware protects this cluster (I11). */
  | { readonly kind: 'simulated-tee'; readonly endpoint: string }
  | { readonly kind: 'waiting'; readonly delayMs: number }
  /** An operation has had no answer for a second; the signal aborts when the operation ends. */
  | { readonly kind: 'slow'; readonly ended: AbortSignal };

export const TIMEOUT_MS_DEFAULT: number = 30_000;
export const CONNECT_TIMEOUT_MS_DEFAULT: number = 10_000;
/** After this time without an answer, in milliseconds, the event `slow` tells the user. */
export const SLOW_MS: number = 1_000;
/** Maximum number of endpoints. */
export const ENDPOINTS_MAX: number = 64;
/** Delay before the second round of attempts; doubles up to the maximum, with full jitter. */
export const BACKOFF_MS_MIN: number = 100;
export const BACKOFF_MS_MAX: number = 3_000;
/**
 * TCP connect timeout in the first two rounds. It doubles every other round, up to the connection
 * timeout. It is short because a Service name can still resolve to a terminating pod.
 */
export const REACH_MS: number = 300;
