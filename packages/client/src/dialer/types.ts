/** The interface of the dialer. */
import type { Client } from '../client.ts';
import type { SettledDeployment } from '../responses/deployment.ts';

/** What a dialer connects to, and what it accepts there. */
export interface DialerOptions {
  /** A client that expects or has verified your cluster. The dialer does not close it. */
  readonly client: Client;
  readonly workload: string;
  /** The pod's port, with the ingress mode `tls` or `clients`. */
  readonly port: number;
  /** An untrusted `HOST:PORT` that leads there, or a function that finds it for each attempt. */
  readonly via: string | ((isRetry: boolean) => Promise<string>);
  /** The contents of application files or manifests, or whatever the owners approve. */
  readonly accept: readonly Uint8Array[] | 'follow-owners';
  /** Applications, or workloads without one, that may share its secrets and names, and call it. */
  readonly allowShared?: readonly string[] | undefined;
  /** Accepts the former Coordinator builds that owners added up to this generation. */
  readonly trustBuildsUntil?: number | undefined;
  /** A P-256 private key as PEM or JWK, for a `clients` port. */
  readonly key?: Uint8Array | undefined;
  /** How long `dial` tries again, as while pods renew their certificates. Default: 15 seconds. */
  readonly retryMs?: number;
  readonly onEvent?: (event: DialerEvent) => void;
}

/** The result of a check, other than that nothing has changed. */
export type DialerEvent =
  /** The first manifest, or another one. `changes` are those of the application, in words. */
  | {
      readonly kind: 'accepted';
      readonly deployment: SettledDeployment;
      readonly changes: readonly string[];
    }
  /** The application or the cluster is not acceptable. All connections were closed. */
  | { readonly kind: 'refused'; readonly error: Error }
  /** No Coordinator answered. Connections stay open until five minutes after the last check. */
  | { readonly kind: 'unreachable'; readonly error: Error };

/** A part of Node's `TLSSocket`, for programs without Node's type declarations. */
export interface DialedSocket extends AsyncIterable<Uint8Array> {
  write(data: Uint8Array | string): boolean;
  end(): unknown;
  destroy(): unknown;
}

/** See `createDialer`. The methods throw ClientError. */
export interface Dialer<Socket extends DialedSocket = DialedSocket> {
  /** Resolves with a `TLSSocket` to an accepted pod. A later check can destroy it with an error. */
  dial(): Promise<Socket>;
  /** Checks the application and all connections now, in addition to every 30 seconds. */
  check(): Promise<void>;
  /** Closes all connections, and stops the checks. */
  close(): void;
}
