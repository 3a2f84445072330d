/**
 * Sends a long poll to two replicas. A frozen replica holds a request just as a healthy one does,
 * and pings that are frequent enough to tell them apart would raise false alarms under load.
 */
import { backoffMs } from '@witan/core';
import { pause } from './backoff.ts';
import type { Attempt, Connector } from './connector.ts';
import { ClientError } from '../errors.ts';

/** One of the two connections. */
interface Lane {
  readonly connector: Connector;
  /** The incarnation that it was last connected to. */
  replica?: string | undefined;
  /** Settles when its previous request has ended, which may still be connecting. */
  idle?: Promise<unknown>;
}

/** The signal ends the request, but not the connection. */
export type HedgedRequest<Value> = (attempt: Attempt, signal: AbortSignal) => Promise<Value>;

/** Between attempts to find a second replica. A cluster may have only one. */
const BACKOFF = { minMs: 100, maxMs: 600_000 };
const DUPLICATE: unique symbol = Symbol('duplicate');

/** Two connectors that stay on different replicas. */
export class ConnectorPair {
  readonly #lanes: readonly [Lane, Lane];
  #duplicates = 0;
  #retryAtMs = 0;
  #closings = 0;

  constructor(first: Connector, second: Connector) {
    this.#lanes = [{ connector: first }, { connector: second }];
  }

  /**
   * Resolves with the first response and the connector that got it, and cancels the other request.
   *
   * @throws ClientError of the request that fails first
   */
  async race<Value>(
    request: HedgedRequest<Value>,
    signal: AbortSignal | undefined,
  ): Promise<{ readonly value: Value; readonly connector: Connector }> {
    const ended = new AbortController();
    const cancelled = Promise.withResolvers<never>();
    const cancel = (): void => cancelled.reject(new ClientError('CLIENT_ABORTED'));
    signal?.addEventListener('abort', cancel);
    if (signal?.aborted === true) cancel();
    const outcomes = this.#lanes.map(async (lane) => {
      const outcome = Promise.resolve(lane.idle).then(() => this.#ask(lane, request, ended.signal));
      lane.idle = outcome.catch(() => undefined);
      return { value: await outcome, connector: lane.connector };
    });
    try {
      return await Promise.race([cancelled.promise, ...outcomes]);
    } finally {
      signal?.removeEventListener('abort', cancel);
      ended.abort();
    }
  }

  /** Closes both connections, including one that is still being established. */
  close(): void {
    this.#closings += 1;
    for (const lane of this.#lanes) release(lane);
  }

  async #ask<Value>(
    lane: Lane,
    request: HedgedRequest<Value>,
    signal: AbortSignal,
  ): Promise<Value> {
    const other = this.#lanes[lane === this.#lanes[0] ? 1 : 0];
    const closings = this.#closings;
    try {
      for (;;) {
        if (lane.replica === undefined && other.replica !== undefined) {
          await pause(Math.max(0, this.#retryAtMs - performance.now()), signal);
        }
        if (signal.aborted) throw new ClientError('CLIENT_ABORTED');
        const result = await lane.connector.run<Value | typeof DUPLICATE>(async (attempt) => {
          lane.replica = attempt.connection.peer.spkiSha256;
          if (lane.replica === other.replica) {
            release(lane);
            return DUPLICATE;
          }
          if (other.replica !== undefined) this.#duplicates = 0;
          return await request(attempt, signal);
        });
        if (result !== DUPLICATE) return result;
        this.#duplicates += 1;
        const delayMs = backoffMs(this.#duplicates, BACKOFF, lane.connector.random);
        this.#retryAtMs = performance.now() + delayMs;
      }
    } finally {
      if (closings !== this.#closings) release(lane);
    }
  }
}

function release(lane: Lane): void {
  lane.replica = undefined;
  lane.connector.close();
}
