/** Opens connections to the pods that a user accepts, and closes them when that no longer holds. */
import type { TLSSocket } from 'node:tls';
import type { Chain } from '@witan/keys';
import type { ValidatedManifest } from '@witan/manifest';
import { pause } from '../connection/backoff.ts';
import { ClientError } from '../errors.ts';
import type { SettledDeployment } from '../responses/deployment.ts';
import { acceptanceOf } from './acceptance.ts';
import { refusalsOf } from './certificates.ts';
import { changesOf } from './exact.ts';
import { chainOf, clientTlsOf, openUnverified, type ClientTls } from './handshake.ts';
import type { DialedSocket, Dialer, DialerOptions } from './types.ts';

const CHECK_MS = 30_000;
/** How long a check counts while no Coordinator answers. */
const VALID_MS = 300_000;
const RETRY_MS = 15_000;
const PAUSE_MS = 500;
const OUTAGE = /^CLIENT_(UNREACHABLE|NOT_SERVED)$/;

/**
 * Creates a dialer. Nothing is sent before the first call.
 *
 * @typeParam Socket `TLSSocket`, if you have Node's type declarations
 * @throws ClientError CLIENT_MANIFEST_INVALID, CLIENT_PORT_CLOSED; KeysError
 */
export function createDialer<Socket extends DialedSocket = DialedSocket>(
  options: DialerOptions,
): Dialer<Socket> {
  const dialer: Dialer = new CheckingDialer(options);
  return dialer as Dialer<Socket>;
}

class CheckingDialer implements Dialer<TLSSocket> {
  readonly #options: DialerOptions;
  readonly #tls: ClientTls;
  readonly #requireAccepted: (active: ValidatedManifest) => Promise<void>;
  readonly #closed = new AbortController();
  /** Every socket, with the server's certificate once the handshake is complete. */
  readonly #sockets = new Map<TLSSocket, Chain | undefined>();
  /** The certificates that passed the last check, by `idOf`. */
  #accepted = new Map<string, Chain>();
  #manifest: ValidatedManifest | undefined;
  #transition: string | undefined;
  #checkedMs = 0;
  #running: Promise<unknown> = Promise.resolve();
  #queued: Promise<void> | undefined;
  #interval: NodeJS.Timeout | undefined;
  #expiry: NodeJS.Timeout | undefined;

  constructor(options: DialerOptions) {
    this.#options = options;
    this.#tls = clientTlsOf(options.key);
    this.#requireAccepted = acceptanceOf(options, this.#tls.fingerprint);
  }

  async dial(): Promise<TLSSocket> {
    const { via, retryMs = RETRY_MS } = this.#options;
    let deadlineMs: number | undefined;
    for (;;) {
      this.#requireOpen();
      const address = typeof via === 'string' ? via : await via(deadlineMs !== undefined);
      deadlineMs ??= performance.now() + retryMs;
      try {
        return await this.#attempt(address);
      } catch (error) {
        const mayPass = error instanceof ClientError && error.code.startsWith('CLIENT_POD_');
        if (!mayPass || performance.now() >= deadlineMs) throw error;
      }
      await pause(PAUSE_MS, this.#closed.signal);
    }
  }

  /** Callers share the next check. A running one may have read its state before their call. */
  check(): Promise<void> {
    if (this.#queued !== undefined) return this.#queued;
    this.#queued = this.#running.then(() => {
      this.#queued = undefined;
      return this.#checkNow();
    });
    this.#running = this.#queued.catch(() => undefined);
    return this.#queued;
  }

  close(): void {
    this.#closed.abort();
    clearInterval(this.#interval);
    this.#dropAll(new ClientError('CLIENT_ABORTED'));
  }

  async #attempt(address: string): Promise<TLSSocket> {
    this.#requireOpen();
    this.#expireAfterSleep();
    const socket = openUnverified(address, this.#tls);
    this.#sockets.set(socket, undefined);
    socket.once('close', () => this.#sockets.delete(socket));
    try {
      const chain = await chainOf(socket, address);
      if (!socket.destroyed) this.#sockets.set(socket, chain);
      if (!this.#accepted.has(idOf(chain))) await this.check();
      if (this.#accepted.has(idOf(chain)) && !socket.destroyed) return socket;
      const { errored } = socket;
      if (errored instanceof ClientError) throw errored;
      throw new ClientError('CLIENT_POD_UNREACHABLE', { address }, errored ?? undefined);
    } catch (error) {
      socket.destroy();
      throw error;
    }
  }

  async #checkNow(): Promise<void> {
    this.#requireOpen();
    this.#interval ??= setInterval(() => {
      this.#expireAfterSleep();
      // A failure is reported as an event.
      this.check().catch(() => undefined);
    }, CHECK_MS).unref();
    const startedMs = Date.now();
    const known = new Map(this.#accepted);
    for (const chain of this.#sockets.values()) if (chain) known.set(idOf(chain), chain);
    try {
      const deployment = await this.#readAccepted();
      const refusals = await refusalsOf(this.#options, deployment, [...known.values()], (chain) =>
        this.#accepted.has(idOf(chain)),
      );
      this.#requireOpen();
      this.#accepted = new Map([...known].filter((_, at) => refusals[at] === undefined));
      const reasons = new Map([...known.keys()].map((id, at) => [id, refusals[at]]));
      for (const [socket, chain] of this.#sockets) {
        const found = chain && reasons.get(idOf(chain));
        if (found !== undefined) socket.destroy(new ClientError('CLIENT_POD_REFUSED', { found }));
      }
      this.#checkedMs = startedMs;
      clearTimeout(this.#expiry);
      const leftMs = Math.max(0, VALID_MS - Math.abs(Date.now() - startedMs));
      this.#expiry = setTimeout(() => this.#expire(), leftMs).unref();
    } catch (error) {
      this.#requireOpen();
      const isOutage = error instanceof ClientError && OUTAGE.test(error.code);
      if (!isOutage) this.#dropAll(error as Error);
      this.#options.onEvent?.({
        kind: isOutage ? 'unreachable' : 'refused',
        error: error as Error,
      });
      throw error;
    }
  }

  async #readAccepted(): Promise<SettledDeployment> {
    const { client, workload, onEvent } = this.#options;
    const deployment = await client.getDeployment();
    if (deployment.kind === 'founded') throw new ClientError('CLIENT_NO_MANIFEST');
    const [before, { manifest }] = [this.#manifest, deployment];
    // The same manifest can return after an update that added a Coordinator build.
    if (deployment.transitionHash !== this.#transition) await this.#requireAccepted(manifest);
    this.#transition = deployment.transitionHash;
    if (manifest.digest === before?.digest) return deployment;
    const { application } = manifest.workloads.get(workload) ?? {};
    const changes = before === undefined ? [] : changesOf(before, manifest, application);
    onEvent?.({ kind: 'accepted', deployment, changes });
    this.#manifest = manifest;
    return deployment;
  }

  /** Timers do not run while the machine is suspended. */
  #expireAfterSleep(): void {
    if (this.#accepted.size > 0 && Date.now() - this.#checkedMs > VALID_MS) this.#expire();
  }

  #expire(): void {
    this.#dropAll(new ClientError('CLIENT_UNREACHABLE', { found: 'no answer for five minutes' }));
  }

  #dropAll(error: Error): void {
    clearTimeout(this.#expiry);
    this.#accepted.clear();
    for (const socket of this.#sockets.keys()) socket.destroy(error);
  }

  #requireOpen(): void {
    if (this.#closed.signal.aborted) throw new ClientError('CLIENT_ABORTED');
  }
}

function idOf({ leaf, meshCa }: Chain): string {
  return leaf.fingerprint256 + meshCa.fingerprint256;
}
