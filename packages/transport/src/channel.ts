/**
 * Types of the attested channel: roles, provers, verifiers and attested peers. Evidence is opaque
 * to the channel; only the verifier interprets it.
 */
import type { Secret } from '@witan/core';

/**
 * Role of an endpoint. Replicas and initializers must present evidence. A client (the CLI) presents
 * none; its user authenticates with signatures.
 */
export type Role = 'replica' | 'initializer' | 'client';

/** Roles that must present evidence. */
export type ProvingRole = Exclude<Role, 'client'>;

/** An endpoint's TLS identity: an ephemeral P-256 key and a self-signed certificate. */
export interface ChannelIdentity {
  /** PKCS #8, PEM. */
  readonly privateKeyPem: Secret | string;
  readonly certificatePem: string;
  /** DER SubjectPublicKeyInfo of the same key. */
  readonly spkiDer: Uint8Array;
}

/** Makes evidence over 64 bytes of report data; bytes are opaque to the channel. */
export interface ChannelProver {
  /**
   * @param signal aborted when the handshake ends and the evidence is no longer needed
   * @param verifier what the peer says of itself in HELLO; unverified
   */
  prove(
    reportData: Uint8Array,
    signal: AbortSignal,
    verifier?: { readonly role: Role; readonly evidenceTypes: readonly string[] },
  ): Promise<Uint8Array>;
  /** Evidence types it can produce: 1 to 8 names of lower-case letters, digits and hyphens. */
  readonly evidenceTypes: readonly string[];
}

/** Input of a verifier. */
export interface VerificationRequest {
  readonly evidence: Uint8Array;
  /** 64 bytes that the evidence must carry. */
  readonly expectedReportData: Uint8Array;
  readonly role: Role;
  /** The peer's TLS key, DER SubjectPublicKeyInfo. */
  readonly spkiDer: Uint8Array;
  /** Cluster ID that the peer claims; unverified. */
  readonly clusterId?: Uint8Array;
  /** On a server, the peer's IPv4 address or IPv6 prefix. */
  readonly caller?: string;
}

/** A verifier's answer. `code` and `detail` go to the local log only. */
export type Verification<Claims> =
  | { readonly ok: true; readonly claims: Claims; readonly validUntilMs: number }
  | {
      readonly ok: false;
      readonly code: string;
      readonly detail: string;
      /**
       * The verifier is not ready. The evidence was not rejected, and the peer may try elsewhere.
       */
      readonly notYet?: boolean;
    };

/** Verifies the peer's evidence against the current policy. */
export interface ChannelVerifier<Claims> {
  verify(request: VerificationRequest): Promise<Verification<Claims>>;
  /** Evidence types it can verify. If absent, none is announced and the peer may send any. */
  readonly evidenceTypes?: readonly string[];
}

/** The other end of an established channel. */
export interface AttestedPeer<Claims> {
  readonly role: Role;
  /** DER SubjectPublicKeyInfo of its TLS key. */
  readonly spkiDer: Uint8Array;
  /** SHA-256 of `spkiDer`, lower-case hex; for a replica its incarnation id. */
  readonly spkiSha256: string;
  /** Absent for role client. */
  readonly claims?: Claims;
  /** Stored for reverification when the policy changes; absent for role client. */
  readonly evidence?: Uint8Array;
  readonly expectedReportData?: Uint8Array;
  /** Expiry of the verdict, in Unix milliseconds; absent for role client. */
  readonly validUntilMs?: number;
  /** Cluster ID that the peer claims; unverified. */
  readonly clusterId?: Uint8Array;
  /** The evidence types that the peer's HELLO accepts. */
  readonly verifiableTypes?: readonly string[] | undefined;
  /**
   * 32-byte secret shared by the two ends of this connection, used to bind proofs of possession to
   * the channel.
   */
  readonly channelBinding: Uint8Array;
  /** `host:port` of the TCP connection. */
  readonly remoteAddress: string;
}

/** Why an established connection ended. */
export type CloseReason =
  { readonly kind: 'closed-here'; readonly reason: string } | { readonly kind: 'lost' };
