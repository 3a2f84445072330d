/**
 * Detects clock skew on the leader, which timestamps certificates and approvals with its host's
 * clock. A leader whose clock is far from the majority's transfers leadership. No safety property
 * depends on this (I5); it only keeps the cluster usable when some hosts report a wrong time.
 */
import type { Clock } from '@witan/core';
import type { Cluster, PeerIdentity } from '@witan/replica';
import type { EventLog } from '@witan/telemetry';

/** The part of a cluster that the watch uses. */
export interface WatchedCluster {
  status(): Pick<ReturnType<Cluster['status']>, 'role'>;
  members(): readonly PeerIdentity[];
  readonly engine: {
    status(): {
      readonly nodeId: number;
      readonly configuration: { readonly voters: readonly number[] };
    };
    transferLeadership(nodeId: number): void;
  };
}

/** Dependencies of `ClockWatch`. */
export interface ClockWatchOptions {
  readonly cluster: () => WatchedCluster | undefined;
  /** Asks a replica for its clock. */
  readonly read: (peer: PeerIdentity) => Promise<number>;
  readonly clock: Clock;
  readonly log: Pick<EventLog, 'warn'>;
}

/** Maximum skew. Clients reject certificates that are not yet valid, despite their backdating. */
const APART_MS = 60_000;
const POLL_INTERVAL_MS = 2_000;

/** The maximum value of a Date (ECMA-262, "Time Values"). A host may report any time. */
const DATE_MS_MAX = 8.64e15;

/** The offset of a replica's clock from this one's; positive if it is ahead. */
interface Offset {
  readonly peer: PeerIdentity;
  readonly ms: number;
}

/** Periodically compares clocks while this replica is the leader. */
export class ClockWatch {
  readonly #options: ClockWatchOptions;
  readonly #timer: NodeJS.Timeout;
  #isLooking = false;

  /** Does not keep the process alive. */
  constructor(options: ClockWatchOptions, lookMs: number = POLL_INTERVAL_MS) {
    this.#options = options;
    this.#timer = setInterval(() => {
      void this.#lookOnce();
    }, lookMs).unref();
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  /** @returns the slot that should lead instead; undefined if this clock is acceptable */
  async look(): Promise<string | undefined> {
    const cluster = this.#options.cluster();
    if (cluster?.status().role !== 'leader') return undefined;
    const { nodeId, configuration } = cluster.engine.status();
    const others = cluster
      .members()
      .filter((peer) => peer.nodeId !== nodeId && configuration.voters.includes(peer.nodeId));
    const answers = await Promise.all(others.map((peer) => this.#offsetOf(peer)));
    const offsets = answers.filter((one) => one !== undefined);
    const majority = Math.floor(configuration.voters.length / 2) + 1;
    const right = offsets.find(({ ms }) => {
      const agreeing = offsets.filter((one) => Math.abs(one.ms - ms) < APART_MS);
      return agreeing.length >= majority && Math.abs(ms) >= APART_MS;
    });
    // Meanwhile another one may have been elected.
    if (right === undefined || cluster.status().role !== 'leader') return undefined;
    const nowMs = this.#options.clock.now();
    this.#options.log.warn('clock disagrees with the majority; transferring leadership', {
      peer: right.peer.slot,
      expected: new Date(nowMs + right.ms).toISOString(),
      found: new Date(nowMs).toISOString(),
    });
    cluster.engine.transferLeadership(right.peer.nodeId);
    return right.peer.slot;
  }

  async #lookOnce(): Promise<void> {
    if (this.#isLooking) return;
    this.#isLooking = true;
    try {
      await this.look();
    } finally {
      this.#isLooking = false;
    }
  }

  /** Undefined if the replica does not respond, or its build does not report its clock. */
  async #offsetOf(peer: PeerIdentity): Promise<Offset | undefined> {
    const { clock, read } = this.#options;
    const askedMs = clock.now();
    const timeMs = await read(peer).catch(() => undefined);
    if (timeMs === undefined || timeMs > DATE_MS_MAX) return undefined;
    return { peer, ms: timeMs - (askedMs + clock.now()) / 2 };
  }
}
