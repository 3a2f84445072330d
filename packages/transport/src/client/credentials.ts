/**
 * Channel credentials that make grpc-js use an attested socket: their connector runs TLS and the
 * attestation exchange on the TCP socket that grpc-js opened. grpc-js requires a subclass for this.
 * `_createSecureConnector`, `_isSecure` and `_equals` are not public API, so the grpc-js version is
 * pinned and a test fails when they change.
 */
import type { Socket } from 'node:net';
import { CallCredentials, ChannelCredentials } from '@grpc/grpc-js';
import { TransportError } from '../errors.ts';

type SecureConnector = ReturnType<ChannelCredentials['_createSecureConnector']>;

/** Turns a connected TCP socket into an attested one. Called once. */
export type Attest = (tcp: Socket) => Promise<Socket>;

export class AttestingCredentials extends ChannelCredentials {
  readonly #attest: Attest;
  readonly #signal: AbortSignal;
  #used = false;

  /** @param signal prevents any further connection once aborted */
  constructor(attest: Attest, signal: AbortSignal) {
    super();
    this.#attest = attest;
    this.#signal = signal;
  }

  override _isSecure(): boolean {
    return true;
  }

  override _equals(other: ChannelCredentials): boolean {
    return this === other;
  }

  override _createSecureConnector(): SecureConnector {
    const callCredentials = CallCredentials.createEmpty();
    return {
      connect: async (tcp) => ({ socket: await this.#attest(tcp), secure: true }),
      // Called before each TCP connect. An attestation is valid for one connection only, but
      // grpc-js reconnects by itself, even after its client was closed.
      waitForReady: async () => {
        if (this.#used || this.#signal.aborted) {
          throw new TransportError('CONNECTION_CLOSED');
        }
        this.#used = true;
      },
      getCallCredentials: () => callCredentials,
      destroy: () => undefined,
    };
  }
}
