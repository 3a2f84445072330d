/**
 * Tracks joining replicas that asked for the slot of a live incarnation. After a restart the old
 * process briefly appears alive, so a replica counts as a clone only if the holder has sent
 * messages after the join request.
 */
import type { IncarnationId } from '@witan/core';
import type { PeerIdentity } from '../identity.ts';

/** Ticks after which no message sent before the request is still in flight. */
const UNDER_WAY_TICKS = 3;
const CHALLENGES_MAX = 32;

interface Challenge {
  readonly joiner: PeerIdentity;
  readonly holder: number;
  ticks: number;
  /** The holder's message count once in-flight messages had drained; undefined until then. */
  heard: number | undefined;
}

/** The undecided challenges. */
export class Challenges {
  readonly #open = new Map<IncarnationId, Challenge>();

  /** @param holder node id of the live incarnation */
  note(joiner: PeerIdentity, holder: number): void {
    const known = this.#open.get(joiner.incarnation);
    if (known?.holder === holder || this.#open.size >= CHALLENGES_MAX) return;
    this.#open.set(joiner.incarnation, { joiner, holder, ticks: 0, heard: undefined });
  }

  /**
   * Call on every tick.
   *
   * @param heardOf the message count of a node; undefined if it is no longer a member
   * @returns the joining replicas that are clones, because their slot's holder is alive
   */
  tick(heardOf: (nodeId: number) => number | undefined): readonly PeerIdentity[] {
    const clones: PeerIdentity[] = [];
    for (const [incarnation, challenge] of this.#open) {
      const heard = heardOf(challenge.holder);
      challenge.ticks += 1;
      if (challenge.ticks === UNDER_WAY_TICKS) challenge.heard = heard;
      const isAlive = challenge.heard !== undefined && (heard ?? 0) > challenge.heard;
      if (isAlive) clones.push(challenge.joiner);
      if (isAlive || heard === undefined) this.#open.delete(incarnation);
    }
    return clones;
  }
}
