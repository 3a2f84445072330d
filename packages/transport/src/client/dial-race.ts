/**
 * Races TCP connects, as in RFC 8305. A Kubernetes Service forwards each connect to one of its
 * pods, and keeps a pod of a failed node for a while: a second connect to the same address is
 * likely to reach another pod. Only the first connect that succeeds goes on to TLS.
 */
import type { TcpAddress } from './tcp-address.ts';

/** Delay before the next parallel connection attempt, in milliseconds: the RFC's minimum. */
const ATTEMPT_DELAY_MS = 100;
/** Timeout of a repeated connection attempt, in milliseconds; bounds the number of sockets. */
const REPEAT_REACH_MS = 2_000;

/** Parameters of one connection attempt. */
export interface RacedDial {
  readonly address: TcpAddress;
  /** Timeout of the TCP connect, in milliseconds; may be Infinity. */
  readonly reachMs: number;
  readonly signal: AbortSignal;
  /** To be called when TCP is connected. */
  readonly onReached: () => void;
}

/**
 * Dials the addresses round-robin until one connects or the first dial of each has failed.
 *
 * @param addresses at least one
 * @throws the error of the dial that connected, or else the last failure
 */
export async function raceDials<Dialled>(
  addresses: readonly TcpAddress[],
  { reachMs, signal }: Pick<RacedDial, 'reachMs' | 'signal'>,
  dial: (one: RacedDial) => Promise<Dialled>,
): Promise<Dialled> {
  const outcome = Promise.withResolvers<Dialled>();
  const waiting = new Set<AbortController>();
  let started = 0;
  let failed = 0;
  let timer: NodeJS.Timeout | undefined;
  let isDecided = false;
  const decide = (): void => {
    isDecided = true;
    clearTimeout(timer);
    for (const loser of waiting) loser.abort();
  };
  const start = (): void => {
    const address = addresses[started % addresses.length];
    if (isDecided || address === undefined) return;
    const isFirst = started < addresses.length;
    started += 1;
    const own = new AbortController();
    waiting.add(own);
    clearTimeout(timer);
    // After an event loop stall, handle a completed connect before starting another.
    timer = setTimeout(() => setImmediate(start), ATTEMPT_DELAY_MS);
    let hasWon = false;
    const onReached = (): void => {
      if (isDecided) return;
      hasWon = true;
      waiting.delete(own);
      decide();
    };
    const limitMs = isFirst ? reachMs : Math.min(reachMs, REPEAT_REACH_MS);
    const either = AbortSignal.any([signal, own.signal]);
    dial({ address, reachMs: limitMs, signal: either, onReached }).then(
      outcome.resolve,
      (error: unknown) => {
        waiting.delete(own);
        if (isDecided && !hasWon) return;
        if (isFirst) failed += 1;
        if (hasWon || signal.aborted || failed === addresses.length) {
          decide();
          outcome.reject(error);
        } else if (started < addresses.length) start();
      },
    );
  };
  start();
  return await outcome.promise;
}
