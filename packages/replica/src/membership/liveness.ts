/**
 * Which members the leader still hears. A member is silent once no message of it has come for
 * `SILENT_TICKS` in a row. Ticks are counted, not measured: neither a clock that jumps nor a pause
 * of the leader makes a member silent.
 */
import type { EngineStatus } from '../engine/consensus-engine.ts';
import type { PeerIdentity } from '../identity.ts';

/** Number of ticks without a message after which a member's slot is free. */
const SILENT_TICKS = 10;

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
    this.#signs = new Map(
      [...progress].map(([nodeId, { heard }]) => {
        const before = signs.get(nodeId);
        const silentTicks = before?.heard === heard ? before.silentTicks + 1 : 0;
        return [nodeId, { heard, silentTicks }];
      }),
    );
  }

  /** Whether the leader has heard from a member within the last ticks. */
  isLive(peer: PeerIdentity, status: EngineStatus): boolean {
    if (peer.nodeId === status.nodeId) return true;
    return (this.#signs.get(peer.nodeId)?.silentTicks ?? 0) < SILENT_TICKS;
  }

  /** Whether a term is old enough to end on request. This prevents continuous elections. */
  isSettled(term: number): boolean {
    return term === this.#term && this.#ticksInTerm >= SILENT_TICKS;
  }
}
