/**
 * Gets past a replica that stops responding without closing its connections, as after a power loss.
 * A handshake that stalls is raced against a second one. A call that stalls is abandoned only if
 * the replica also ignores a ping, so a busy replica is not mistaken for a dead one.
 */
import {
  connectAttested,
  type AttestedConnection,
  type ChannelProver,
  type ConnectOptions,
} from '@witan/transport';

/** Time without a response after which a replica counts as stalled, in milliseconds. */
const STALL_MS = 500;
/** Delay before the first ping during a call, in milliseconds. It doubles after each response. */
const PING_AFTER_MS = 150;
/** The replica's attestation may take this many times as long as ours, on similar hardware. */
const ATTESTATION_FACTOR = 3;
const STEP_MS = 50;

/** A timer that counts steps, so that a pause of this process is not a peer's silence. */
class Countdown {
  #timer: NodeJS.Timeout | undefined;
  #isEnded = false;

  start(delayMs: number, onExpired: () => void): void {
    this.pause();
    if (this.#isEnded) return;
    this.#timer = setTimeout(() => {
      if (delayMs > STEP_MS) this.start(delayMs - STEP_MS, onExpired);
      else onExpired();
    }, STEP_MS);
  }

  pause(): void {
    clearTimeout(this.#timer);
  }

  end(): void {
    this.#isEnded = true;
    this.pause();
  }
}

/** A connection, and the endpoint that it leads to. */
export interface Connected<Claims> {
  readonly endpoint: string;
  readonly connection: AttestedConnection<Claims>;
}

/**
 * Connects to the first address, and also to the second if that stalls. The first connection to
 * complete is returned, and the other one is closed.
 *
 * @throws the first connection's error, once both have failed
 */
export async function raceConnections<Claims>(
  options: ConnectOptions<Claims>,
  second: string,
): Promise<Connected<Claims>> {
  const countdown = new Countdown();
  const decided = new AbortController();
  const signal = AbortSignal.any([decided.signal, ...(options.signal ? [options.signal] : [])]);
  const endsAtMs = performance.now() + options.timeoutMs;
  const winner = Promise.withResolvers<Connected<Claims>>();
  const connect = async (one: ConnectOptions<Claims>): Promise<void> => {
    const connection = await connectAttested({ ...one, signal });
    if (decided.signal.aborted) connection.close('another connection was faster');
    decided.abort();
    winner.resolve({ endpoint: one.address, connection });
  };
  let racing: Promise<void> | undefined;
  const onStalled = (): void => {
    countdown.end();
    const timeoutMs = Math.max(1, endsAtMs - performance.now());
    racing = connect({ ...options, address: second, timeoutMs }).catch(() => undefined);
  };
  countdown.start(STALL_MS, onStalled);
  const { prover } = options;
  connect({
    ...options,
    // Without a prover, nothing indicates how long attestation takes, so the race ends at HELLO.
    onGreeted: () => countdown.pause(),
    ...(prover && { prover: timed(prover, (waitMs) => countdown.start(waitMs, onStalled)) }),
  }).catch(async (error: unknown) => {
    countdown.end();
    await racing;
    winner.reject(error);
  });
  try {
    return await winner.promise;
  } finally {
    countdown.end();
  }
}

/** @param onProved receives the time to allow for the replica's part of the handshake */
function timed(prover: ChannelProver, onProved: (waitMs: number) => void): ChannelProver {
  return {
    evidenceTypes: prover.evidenceTypes,
    prove: async (...request) => {
      const startedMs = performance.now();
      const evidence = await prover.prove(...request);
      onProved(STALL_MS + ATTESTATION_FACTOR * (performance.now() - startedMs));
      return evidence;
    },
  };
}

interface WatchedAttempt {
  readonly connection: Pick<AttestedConnection<unknown>, 'ping' | 'close'>;
  readonly timeoutMs: number;
  readonly isImpatient?: boolean;
  readonly connectMs?: number;
}

/**
 * Runs a short call, and closes the connection if the replica ignores a ping meanwhile. A replica
 * that was slow to connect is busy, so both delays grow: leaving it wastes an attestation.
 */
export async function whileResponsive<Value>(
  { connection, timeoutMs, isImpatient, connectMs = 0 }: WatchedAttempt,
  call: () => Promise<Value>,
): Promise<Value> {
  // Together, the two delays leave half of the time for other replicas.
  const busyMs = Math.min(connectMs, timeoutMs / 6);
  const countdown = new Countdown();
  const pingAfter = (delayMs: number): void => {
    countdown.start(delayMs, () => {
      countdown.start(Math.max(STALL_MS, 2 * busyMs), () =>
        connection.close('the replica stopped responding'),
      );
      void connection.ping().then(() => pingAfter(2 * delayMs));
    });
  };
  if (isImpatient === true) pingAfter(Math.max(PING_AFTER_MS, busyMs));
  try {
    return await call();
  } finally {
    countdown.end();
  }
}
