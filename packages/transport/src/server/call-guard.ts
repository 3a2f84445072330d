/**
 * Bounds the memory of the calls of clients and workloads, from decoding to the response (I10).
 * Replicas run the same measured code as this one, and their calls do not pass through here.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { DescMessage } from '@bufbuild/protobuf';
import { CALL_BYTES, RESPONSE_COPIES } from './call-meter.ts';
import type { Account, MemoryBudget } from './memory-budget.ts';
import { countElements } from './message-elements.ts';
import { ConcurrencyLimiter } from '../admission/concurrency-limiter.ts';
import { TurnGate } from '../admission/turn-gate.ts';
import { malformedRequest, PublicError } from './public-error.ts';

/** Twice the longest list that a request may have. */
export const REQUEST_ELEMENTS_MAX: number = 8_192;
const ELEMENT_BYTES = 256;
/** Handlers of clients build responses of megabytes, which are counted only once encoded. */
const CLIENT_HANDLERS_MAX = 8;
/** A handler that takes longer is waiting for a quorum, and makes way for the next. */
const CLIENT_TURN_MS = 500;
/** Handlers of workloads that start in one iteration of the event loop. */
const WORKLOAD_CALLS_PER_TURN = 16;
/** Smaller responses never wait. */
const LARGE_RESPONSE_BYTES = 64 * 1024;
/** Large responses to workloads wait while they would fill more of the budget than this. */
const WORKLOAD_SHARE = 0.75;
const ROOM_WAIT_MS = 2_000;
const ROOM_POLL_MS = 50;
const RETRY_AFTER_MS = 1_000;
/** The handlers of one source may hold this many times the room that they leave to others. */
const SOURCE_SHARE = 3;

/** The guard of one connection. */
export interface CallGuard {
  readonly account: Account;
  /** Runs a unary handler. `work` decodes the request. @throws PublicError */
  serve<Value>(
    schema: DescMessage,
    request: Uint8Array,
    signal: AbortSignal,
    work: () => Promise<Value>,
  ): Promise<Value>;
  /**
   * Sends a response. Many workloads start at once, and would evict each other if their large
   * responses did not wait for room.
   */
  respond(encode: () => Buffer, send: (response: Buffer) => void): Promise<void>;
}

/** @returns the number of elements @throws PublicError REQUEST_MALFORMED, REQUEST_TOO_COMPLEX */
export function checkElements(schema: DescMessage, request: Uint8Array): number {
  let count: number;
  try {
    count = countElements(schema, request, REQUEST_ELEMENTS_MAX);
  } catch (cause) {
    throw malformedRequest(cause);
  }
  if (count <= REQUEST_ELEMENTS_MAX) return count;
  const fields = { expected: `at most ${REQUEST_ELEMENTS_MAX} values`, found: 'more' };
  const message = 'the request has too many fields or list items';
  throw new PublicError('INVALID_ARGUMENT', 'REQUEST_TOO_COMPLEX', message, fields);
}

/** The state that the guards of one server share. */
export class CallGuards {
  readonly #memory: MemoryBudget;
  readonly #clients = new ConcurrencyLimiter(CLIENT_HANDLERS_MAX, undefined, CLIENT_TURN_MS);
  readonly #workloads = new TurnGate(WORKLOAD_CALLS_PER_TURN);
  /** The requests of all running handlers. A handler can outlast its connection and account. */
  #runningBytes = 0;
  readonly #runningBytesBySource = new Map<string, number>();

  constructor(memory: MemoryBudget) {
    this.#memory = memory;
  }

  /** @param source identifies the caller, for its share of the queue and of the memory */
  guardOf(role: 'client' | 'initializer', source: string, account: Account): CallGuard {
    return {
      account,
      serve: (schema, request, signal, work) => {
        const run = (handle: typeof work): ReturnType<typeof work> =>
          this.#run(source, account, schema, request, handle);
        return role === 'client'
          ? this.#clients.run(source, signal, () => run(work))
          : run(() => this.#workloads.pass().then(work));
      },
      respond: async (encode, send) => {
        let bytes = 0;
        if (role === 'initializer') bytes = this.#trySend(encode(), send);
        else send(encode());
        if (bytes === 0) return;
        const deadlineMs = performance.now() + ROOM_WAIT_MS;
        while (!this.#hasRoom(bytes) && performance.now() < deadlineMs) await sleep(ROOM_POLL_MS);
        // Encoded again, because the waiting copy would be as large as the room that it waits for.
        send(encode());
      },
    };
  }

  /** @returns 0 if the response was sent, otherwise its size */
  #trySend(response: Buffer, send: (response: Buffer) => void): number {
    const bytes = response.length;
    if (bytes >= LARGE_RESPONSE_BYTES && !this.#hasRoom(bytes)) return bytes;
    send(response);
    return 0;
  }

  #hasRoom(responseBytes: number): boolean {
    const { usedBytes, limitBytes } = this.#memory;
    return usedBytes + responseBytes * RESPONSE_COPIES <= limitBytes * WORKLOAD_SHARE;
  }

  #countRunning(source: string, bytes: number): void {
    const own = (this.#runningBytesBySource.get(source) ?? 0) + bytes;
    if (own === 0) this.#runningBytesBySource.delete(source);
    else this.#runningBytesBySource.set(source, own);
    this.#runningBytes += bytes;
  }

  async #run<Value>(
    source: string,
    account: Account,
    schema: DescMessage,
    request: Uint8Array,
    work: () => Promise<Value>,
  ): Promise<Value> {
    const decodedBytes = request.byteLength + checkElements(schema, request) * ELEMENT_BYTES;
    const bytes = CALL_BYTES + decodedBytes;
    // Twice the budget, so that calls on open connections alone do not reach it.
    const roomBytes = 2 * this.#memory.limitBytes - this.#runningBytes - bytes;
    if ((this.#runningBytesBySource.get(source) ?? 0) + bytes > SOURCE_SHARE * roomBytes) {
      const fields = { retryAfterMs: RETRY_AFTER_MS };
      throw new PublicError('RESOURCE_EXHAUSTED', 'OVERLOADED', 'too many requests', fields);
    }
    this.#countRunning(source, bytes);
    account.add(decodedBytes);
    try {
      return await work();
    } finally {
      this.#countRunning(source, -bytes);
      account.add(-decodedBytes);
    }
  }
}
