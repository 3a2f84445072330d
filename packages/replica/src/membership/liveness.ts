/**
 * Which members the leader still hears. A member is silent once no message of it has come for
 * `SILENT_TICKS` in a row. Ticks are counted, not measured: neither a clock that jumps nor a pause
 * of the leader makes a member silent.
 */
import type { EngineStatus } from '../engine/consensus-engine.ts';
import type { PeerIdentity } from '../identity.ts';

/** Number of ticks without a message after which a member's slot is free. */
const SILENT_TICKS = 10;
/** Step-down requests may end this many terms in quick succession, and then one per interval. */
const STEP_DOWN_BURST = 5;
const STEP_DOWN_INTERVAL_TICKS = 100;

/** A member's message count, and the number of ticks since it last changed. */
interface Heartbeat {
  readonly heard: number;
  readonly silentTicks: number;
}

/** Counts the ticks of silence of each member; of one term at a time. */
export class MemberLiveness {
  /** A member without an entry counts as live: a grace period for new leaders and new members. */
  #signs: ReadonlyMap<number, Heartbeat> = new Map();
  #term = 0;
  #ticksInTerm = 0;
  /** A token bucket of elections. Every replica sees every term, so it survives leader changes. */
  #electionTicks = 0;

  /** Ticks since this replica noticed the term that it is in. */
  get ticksInTerm(): number {
    return this.#ticksInTerm;
  }

  /** Call at regular intervals. */
  tick({ term, progress }: EngineStatus): void {
    const isSameTerm = term === this.#term;
    const signs = isSameTerm ? this.#signs : new Map<number, Heartbeat>();
    this.#ticksInTerm = isSameTerm ? this.#ticksInTerm + 1 : 0;
    this.#term = term;
    this.#electionTicks = isSameTerm
      ? Math.max(0, this.#electionTicks - 1)
      : Math.min(
          this.#electionTicks + STEP_DOWN_INTERVAL_TICKS,
          STEP_DOWN_BURST * STEP_DOWN_INTERVAL_TICKS,
        );
    this.#signs = new Map(
      [...progress].map(([nodeId, { heard }]) => {
        const before = signs.get(nodeId);
        const silentTicks = before?.heard === heard ? before.silentTicks + 1 : 0;
        return [nodeId, { heard, silentTicks }];
      }),
    );
  }

  /** Whether a member may be running. Its slot is free only once this is false (I2). */
  isLive(peer: PeerIdentity, status: EngineStatus): boolean {
    if (peer.nodeId === status.nodeId) return true;
    return (this.#signs.get(peer.nodeId)?.silentTicks ?? 0) < SILENT_TICKS;
  }

  /**
   * Whether a member is known to be running. Unlike `isLive` this gives no grace period: a new
   * leader relies only on members that have acknowledged its log.
   */
  isResponding(peer: PeerIdentity, status: EngineStatus): boolean {
    if (peer.nodeId === status.nodeId) return true;
    return (status.progress.get(peer.nodeId)?.matchIndex ?? 0) > 0 && this.isLive(peer, status);
  }

  /** Whether a term has lasted long enough for its leader to notice which members are silent. */
  isSettled(term: number): boolean {
    return term === this.#term && this.#ticksInTerm >= SILENT_TICKS;
  }

  /** Whether an unauthenticated request may end a term now (I14). */
  mayStepDown(term: number): boolean {
    const hasToken = this.#electionTicks <= (STEP_DOWN_BURST - 1) * STEP_DOWN_INTERVAL_TICKS;
    return hasToken && this.isSettled(term);
  }
}
