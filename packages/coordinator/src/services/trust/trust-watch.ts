/**
 * Holds workloads' trust requests until there is something new to tell them, so that a change
 * reaches the pods that it concerns at once, without polling.
 */
import { setImmediate, setTimeout as sleep } from 'node:timers/promises';
import type { ValidatedManifest } from '@witan/manifest';
import { inTurns } from '@witan/replica';
import { hasStableCa, oldestGeneration, type StateView } from '@witan/state-machine';
import { nodeScheduler } from '../../scheduler.ts';
import { trustVersion } from './revocations.ts';
import { affectedWorkloads, credentialsTag, renewsOnlyChanged } from './update-scope.ts';

/** Longest wait, after which the workload is sent the unchanged bundle. */
const WAIT_MS_MAX = 60_000;
/** Long waits end together at this interval, so that their responses share a ReadIndex round. */
const EXPIRY_INTERVAL_MS = 1_000;
/** Requests stay held this long without a leader, so that an election costs no responses. */
const LEADERLESS_MS = 1_000;
/** Responses per event loop iteration. Thousands at once would delay Raft's heartbeats. */
const RESPONSES_PER_TURN = 8;
/** Rate at which CRLs are sent to released requests: 50 MB/s. */
const BYTES_PER_MS = 50_000;

type Watched = Pick<
  StateView,
  'head' | 'generation' | 'rotations' | 'secrets' | 'revocationNumber' | 'recoveries' | 'versions'
>;

/** Identifies the contents of the trust bundle. It is the same on every replica. */
export function trustTag(view: Watched): string {
  return `${view.head}/${trustVersion(view)}/${view.revocationNumber}`;
}

/** What a pod knew when it began to wait. */
export interface Watcher {
  readonly workload: string;
  readonly credentials: string;
  readonly generation: number;
  /** Set outside the mesh, where any workload can be a peer. */
  readonly revocationNumber?: number | undefined;
}

/** Undefined if every change concerns the pod. */
export function watcherOf(view: StateView, workload: string): Watcher | undefined {
  const isMeshed = view.manifest?.mesh?.workloads.has(workload) === true;
  const credentials = isMeshed || hasStableCa(view) ? credentialsTag(view, workload) : '';
  if (credentials === '') return undefined;
  const revocationNumber = isMeshed ? undefined : view.revocationNumber;
  return { workload, credentials, generation: view.generation, revocationNumber };
}

/** The state at the last change of the bundle. */
interface Seen extends Pick<StateView, 'generation' | 'manifest'> {
  readonly tag: string;
  readonly displacements: number;
}

export class TrustWatch {
  readonly #waiting = new Map<() => void, Watcher | undefined>();
  readonly #waitingMax: number;
  readonly #hasAllLists: () => Promise<boolean>;
  #seen: Seen | undefined;
  #leaderless: NodeJS.Timeout | undefined;
  #isStopped = false;
  /** When the responses that have had their turn are sent, on the monotonic clock. */
  #sentAtMs = 0;
  #turn: Promise<void> = Promise.resolve();
  #paced = 0;

  /**
   * @param waitingMax maximum held requests; further workloads poll
   * @param hasAllLists whether every mesh CA has a CRL. If not, all pods have to renew.
   */
  constructor(
    waitingMax: number = Infinity,
    hasAllLists: () => Promise<boolean> = () => Promise.resolve(false),
  ) {
    this.#hasAllLists = hasAllLists;
    this.#waitingMax = waitingMax;
  }

  /** Whether another request can be held. */
  get hasRoom(): boolean {
    return !this.#isStopped && this.#waiting.size < this.#waitingMax;
  }

  get usage(): { readonly used: number; readonly limit: number } {
    return { used: this.#waiting.size, limit: this.#waitingMax };
  }

  /**
   * Call after each change of the replica. Staying without a leader also releases the requests: an
   * isolated replica would miss changes, and its next read fails, which sends workloads elsewhere.
   */
  changed(view: StateView | undefined, hasLeader: boolean): void {
    if (hasLeader) {
      clearTimeout(this.#leaderless);
      this.#leaderless = undefined;
    } else this.#leaderless ??= setTimeout(() => this.#release(), LEADERLESS_MS).unref();
    if (view === undefined) return this.#release();
    const [before, tag] = [this.#seen, trustTag(view)];
    if (tag === before?.tag) return;
    const { generation, manifest } = view;
    const displacements = view.volumes.revocations;
    this.#seen = { tag, generation, manifest, displacements };
    // Comparing two manifests misses what one between them, or a volume's new holder, has revoked.
    const isOneStep =
      displacements === before?.displacements && generation <= before.generation + 1;
    if (
      isOneStep &&
      before.manifest !== undefined &&
      manifest !== undefined &&
      renewsOnlyChanged(view)
    ) {
      this.#releaseAffected(view, before.manifest, manifest).catch(() => this.#release());
    } else this.#release();
  }

  async #releaseAffected(
    view: StateView,
    before: ValidatedManifest,
    after: ValidatedManifest,
  ): Promise<void> {
    const affected = await inTurns(affectedWorkloads(before, after), nodeScheduler);
    if (!hasStableCa(view) && !(await this.#hasAllLists())) return this.#release();
    const oldest = oldestGeneration(view);
    const tags = new Map<string, string>();
    const isConcerned = ({ workload, credentials, generation }: Watcher): boolean => {
      if (!tags.has(workload)) tags.set(workload, credentialsTag(view, workload));
      return affected.has(workload) || credentials !== tags.get(workload) || generation < oldest;
    };
    // Proxies first: they have connections to cut.
    for (const [release, watcher] of this.#waiting) if (watcher && isConcerned(watcher)) release();
    const number = view.revocationNumber;
    for (const [release, watcher] of this.#waiting) {
      if (!watcher || (watcher.revocationNumber ?? number) !== number) release();
    }
  }

  /** Resolves on a change that concerns the caller, after the timeout, or when it has gone. */
  wait(timeoutMs: number, signal: AbortSignal, watcher?: Watcher): Promise<void> {
    if (!this.hasRoom || signal.aborted) return Promise.resolve();
    return new Promise((resolve) => {
      const release = (): void => {
        clearTimeout(timer);
        signal.removeEventListener('abort', release);
        this.#waiting.delete(release);
        resolve();
      };
      const timer = setTimeout(release, aligned(Math.min(timeoutMs, WAIT_MS_MAX)));
      signal.addEventListener('abort', release);
      this.#waiting.set(release, watcher);
    });
  }

  /**
   * Waits for a released request's turn. CRLs can have megabytes, and a copy for every workload at
   * once would exhaust the memory (I10).
   */
  async pace(bytes: number): Promise<void> {
    const delayMs = this.#sentAtMs - performance.now();
    this.#sentAtMs = performance.now() + Math.max(0, delayMs) + bytes / BYTES_PER_MS;
    if (delayMs >= 1) await sleep(delayMs, undefined, { ref: false });
    this.#paced = (this.#paced + 1) % RESPONSES_PER_TURN;
    if (this.#paced === 0) this.#turn = this.#turn.then(() => setImmediate());
    await this.#turn;
  }

  /** Releases all requests and holds no more. */
  stop(): void {
    this.#isStopped = true;
    this.#release();
  }

  #release(): void {
    for (const release of this.#waiting.keys()) release();
  }
}

function aligned(waitMs: number): number {
  if (waitMs < 10 * EXPIRY_INTERVAL_MS) return waitMs;
  return waitMs - ((performance.now() + waitMs) % EXPIRY_INTERVAL_MS);
}
