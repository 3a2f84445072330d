/**
 * A grpc-js target whose TCP connect can be aborted. grpc-js never cancels a pending connect, even
 * when its client is closed, so an address that drops packets would keep the process alive for
 * minutes. It does pass a resolver's addresses unchanged to `net.connect`, which accepts a signal.
 */
import { experimental, type ChannelOptions } from '@grpc/grpc-js';

/** An IP address and port to connect to. */
export interface TcpAddress {
  /** An IP address. */
  readonly host: string;
  readonly port: number;
}

const SCHEME = 'witan-tcp';
const ADDRESS_OPTION = 'witan.tcp_address';

/** Formats an address for display. */
export function addressText({ host, port }: TcpAddress): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

/**
 * Target and options of a channel to one address.
 *
 * @param signal destroys the TCP socket, connected or not
 */
export function tcpTarget(
  { host, port }: TcpAddress,
  signal: AbortSignal,
): { readonly target: string; readonly options: ChannelOptions } {
  return {
    target: `${SCHEME}:${addressText({ host, port })}`,
    options: { [ADDRESS_OPTION]: { host, port, signal } },
  };
}

/** Resolves to the single address in the channel's options. */
class OneAddressResolver implements experimental.Resolver {
  readonly #listener: experimental.ResolverListener;
  readonly #address: experimental.SubchannelAddress;
  #isDone = false;

  constructor(
    _target: experimental.GrpcUri,
    listener: experimental.ResolverListener,
    options: ChannelOptions,
  ) {
    this.#listener = listener;
    this.#address = options[ADDRESS_OPTION] as experimental.SubchannelAddress;
  }

  static getDefaultAuthority({ path }: experimental.GrpcUri): string {
    return path;
  }

  updateResolution(): void {
    process.nextTick(() => {
      if (this.#isDone) return;
      this.#isDone = true;
      const endpoints = experimental.statusOrFromValue([{ addresses: [this.#address] }]);
      this.#listener(endpoints, {}, null, '');
    });
  }

  /** An address that arrives after the channel has closed would make it retry forever. */
  destroy(): void {
    this.#isDone = true;
  }
}

experimental.registerResolver(SCHEME, OneAddressResolver);
