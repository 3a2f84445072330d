/**
 * TLS credentials for etcd members addressed by DNS name or IP address. grpc-js's own credentials
 * send the address as SNI, which Node rejects for an IP address (RFC 6066 section 3).
 *
 * Uses the private connector interface of grpc-js 1.14.
 */
import { isIP, type Socket } from 'node:net';
import { checkServerIdentity, connect, createSecureContext, type SecureContext } from 'node:tls';
import { CallCredentials, ChannelCredentials } from '@grpc/grpc-js';

type SecureConnector = ReturnType<ChannelCredentials['_createSecureConnector']>;

/** Timeout of one attempt at one member, after which the next member is tried. */
export const ATTEMPT_MS = 2_000;

/** TLS settings for one member. */
export interface MemberTls {
  /** DNS name or IP address that must be a SAN of its certificate. */
  readonly host: string;
  readonly certificateAuthorities: string;
  readonly certificates?: string;
  readonly privateKey?: Buffer;
}

export class MemberCredentials extends ChannelCredentials {
  readonly #host: string;
  readonly #context: SecureContext;
  /** Code of the TLS error that ended the last connection. It stays during a reconnect. */
  failure: string | undefined;

  constructor({ host, certificateAuthorities, certificates, privateKey }: MemberTls) {
    super();
    this.#host = host;
    this.#context = createSecureContext({
      ca: certificateAuthorities,
      cert: certificates,
      key: privateKey,
      minVersion: 'TLSv1.2',
    });
  }

  override _isSecure(): boolean {
    return true;
  }

  override _equals(other: ChannelCredentials): boolean {
    return other === this;
  }

  override _createSecureConnector(
    _target: unknown,
    _options: unknown,
    callCredentials?: CallCredentials,
  ): SecureConnector {
    const credentials = callCredentials ?? CallCredentials.createEmpty();
    let last: Socket | undefined;
    let isDestroyed = false;
    return {
      connect: (socket) =>
        new Promise((resolve, reject) => {
          if (isDestroyed) {
            socket.destroy();
            throw new Error('closed');
          }
          let failure: string | undefined;
          const secure = connect({
            socket,
            secureContext: this.#context,
            ALPNProtocols: ['h2'],
            ...(isIP(this.#host) === 0 ? { servername: this.#host } : {}),
            // Explicit, so that an environment variable set by the host cannot disable
            // verification.
            rejectUnauthorized: true,
            checkServerIdentity: (_, certificate) => checkServerIdentity(this.#host, certificate),
          });
          last = secure;
          secure.once('secureConnect', () => {
            resolve({ socket: secure, secure: true });
          });
          // In TLS 1.3 a server refuses the client's certificate after `secureConnect`.
          secure.on('error', (error: NodeJS.ErrnoException) => {
            failure ??= error.code;
            this.failure = failure;
            reject(error);
          });
          secure.once('close', () => {
            if (!isDestroyed) this.failure = failure;
            reject(new Error('closed'));
          });
        }),
      waitForReady: () => Promise.resolve(),
      getCallCredentials: () => credentials,
      // grpc-js never closes a socket that hangs in its handshake. Running requests may finish,
      // and a watch reconnects.
      destroy: () => {
        isDestroyed = true;
        setTimeout(() => last?.destroy(), ATTEMPT_MS).unref();
      },
    };
  }
}
