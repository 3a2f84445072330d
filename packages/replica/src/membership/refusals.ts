/**
 * Logs refused replicas. Each kind of refusal has a constant message, logged once per incarnation
 * because refused replicas keep retrying. The channel cannot tell a clone, a zombie and an impostor
 * apart: all run the same measured code.
 */
import type { IncarnationId, SlotName } from '@witan/core';

/** The messages by kind; the Coordinator counts them. */
export const REFUSAL_EVENTS = {
  /** A second process for a slot, whose incarnation was heard after the second one had asked. */
  clone: 'clone refused: a live incarnation is not displaced',
  /** A replaced incarnation sends messages or asks to join. */
  zombie: 'messages of a replaced incarnation refused',
  /** A join request for an unknown slot, or with a different identity than its channel's. */
  slot: 'join request for an unknown slot refused',
  /** An attested replica speaks for another cluster. */
  cluster: 'messages of another cluster refused',
  /** An attested replica speaks for another epoch of this cluster. */
  epoch: 'messages of another epoch refused',
  /** An attested replica holds neither this replica's active seed nor its next one. */
  seed: 'messages of a replica without the active seed refused',
  /** A joining replica does not support the cluster's state version. */
  version: 'join request with an older state version refused',
} as const;

/** Why a replica was refused. */
export type RefusalKind = keyof typeof REFUSAL_EVENTS;

/** Far more than can run at once. The set is cleared when it exceeds this size (I10). */
const NOTED_MAX = 1024;

/** Notes each refusal once. */
export class Refusals {
  readonly #onEvent: (event: string, fields: Readonly<Record<string, string | number>>) => void;
  readonly #noted = new Set<string>();

  constructor(onEvent: (event: string, fields: Readonly<Record<string, string | number>>) => void) {
    this.#onEvent = onEvent;
  }

  note(
    kind: RefusalKind,
    peer: { readonly slot: SlotName; readonly incarnation: IncarnationId },
    fields: Readonly<Record<string, string | number>> = {},
  ): void {
    const key = `${kind} ${peer.incarnation}`;
    if (this.#noted.has(key)) return;
    if (this.#noted.size >= NOTED_MAX) this.#noted.clear();
    this.#noted.add(key);
    const { slot, incarnation } = peer;
    this.#onEvent(REFUSAL_EVENTS[kind], { peer: slot, incarnation, ...fields });
  }
}
