/** Fails the leader of a cluster repeatedly, and measures how long its clients' requests take. */
import { randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';

const POLL_MS = 100;
const WAIT_MS = 60_000;
/** Pause before and after each failure. */
const CALM_MS = 150;

/** `kill` closes the leader's connections. `pause` leaves them open and silent. */
export type Fault = 'kill' | 'pause';

/** One request, including its retries. Times are in milliseconds since 1970. */
export interface Request {
  readonly sentMs: number;
  readonly endedMs: number;
  readonly isFailed: boolean;
}

interface Leadership {
  readonly leader: number;
  readonly term: number;
}

/** A cluster of three with running clients. */
export interface Subject {
  readonly system: 'witan' | 'etcd';
  /** The leader and its term, or undefined unless all three members follow it and vote. */
  healthy(): Promise<Leadership | undefined>;
  fail(member: number, fault: Fault): Promise<void>;
  heal(member: number, fault: Fault): Promise<void>;
  /** The requests that have ended. */
  requests(): Promise<readonly Request[]>;
  /** Stops the clients after their current requests. */
  stopClients(): Promise<void>;
  close(): Promise<void>;
}

/** The result of a series of failures. */
export interface Failovers {
  /** For each failure, the duration of the slowest request of any client. */
  readonly delaysMs: readonly number[];
  readonly requests: number;
  readonly failedRequests: number;
  /** Terms beyond one per failure: split votes, and elections without a failure. */
  readonly extraTerms: number;
}

/** A series of failures. */
export interface Series {
  readonly times: number;
  readonly fault: Fault;
  /** No failure is injected after this time. */
  readonly untilMs: number;
}

/** The clock of `Request`. */
export function nowMs(): number {
  return performance.timeOrigin + performance.now();
}

/** Fails the leader `times` times. It is healed once a later request has succeeded. */
export async function measureFailovers(
  subject: Subject,
  { times, fault, untilMs }: Series,
  onRound: (round: number) => void,
): Promise<Failovers> {
  const servedAfter = (atMs: number) =>
    poll('a successful request', async () =>
      (await subject.requests()).findLast(({ sentMs, isFailed }) => sentMs > atMs && !isFailed),
    );
  await servedAfter(nowMs());
  const first = await waitUntilHealthy(subject);
  let last = first;
  const failedAtMs: number[] = [];
  for (let round = 1; round <= times; round += 1) {
    if (round > 1 && nowMs() > untilMs) break;
    // The random part spreads the failures over the heartbeat interval.
    await sleep(CALM_MS + randomInt(POLL_MS));
    failedAtMs.push(nowMs());
    await subject.fail(last.leader, fault);
    const downMs = nowMs();
    // Polling at once would take CPU time from the election.
    await sleep(CALM_MS);
    await servedAfter(downMs);
    // A client that is stuck at the failed member must get away by itself.
    await sleep(fault === 'pause' ? 1_000 : 0);
    await subject.heal(last.leader, fault);
    last = await waitUntilHealthy(subject);
    onRound(round);
  }
  await subject.stopClients();
  const requests = await subject.requests();
  return {
    delaysMs: slowestRequests(requests, failedAtMs),
    requests: requests.length,
    failedRequests: requests.filter(({ isFailed }) => isFailed).length,
    extraTerms: last.term - first.term - failedAtMs.length,
  };
}

/**
 * For each failure, the longest request that ended between it and the next failure. This includes
 * any delay that the member's return causes.
 */
export function slowestRequests(
  requests: readonly Request[],
  failedAtMs: readonly number[],
): readonly number[] {
  return failedAtMs.map((fromMs, at) => {
    const untilMs = failedAtMs[at + 1] ?? Infinity;
    const ended = requests.filter(({ endedMs }) => endedMs >= fromMs && endedMs < untilMs);
    return Math.max(...ended.map(({ sentMs, endedMs }) => endedMs - sentMs));
  });
}

/** Waits until all members follow one leader. */
export function waitUntilHealthy(subject: Subject): Promise<Leadership> {
  return poll('a healthy cluster', () => subject.healthy());
}

async function poll<Value>(what: string, ask: () => Promise<Value | undefined>): Promise<Value> {
  const untilMs = performance.now() + WAIT_MS;
  while (performance.now() < untilMs) {
    const value = await ask();
    if (value !== undefined) return value;
    await sleep(POLL_MS);
  }
  throw new Error(`timed out waiting for ${what}`);
}
