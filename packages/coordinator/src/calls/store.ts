/**
 * Keeps this replica's table of calls in step with those of the other members. Each copies from all
 * others, so a call is lost only if every replica that has it stops at once.
 */
import type { MessageInitShape } from '@bufbuild/protobuf';
import type { Clock, SlotName } from '@witan/core';
import { readReportedCall, type Mesh, type ObservedCall } from '@witan/manifest';
import type { CallCursor, CallPage, CallPageSchema } from '@witan/protocol';
import type { PeerIdentity } from '@witan/replica';
import { CallTable } from './table.ts';

const COPY_INTERVAL_MS = 2000;
/** More than a full table has. A peer that keeps receiving reports cannot hold up a reader. */
const PAGES_MAX = 64;

const CLOCK_SKEW_MS = 300_000;
/** The store's view of the replica. */
export interface CallStoreOptions {
  /** The mesh of the active manifest. */
  readonly mesh: () => Mesh | undefined;
  /** The other members of the cluster. */
  readonly peers: () => readonly PeerIdentity[];
  readonly copy: (peer: PeerIdentity, after?: CallCursor) => Promise<CallPage | undefined>;
  readonly clock: Clock;
}

/** The observed calls of the cluster, as far as this replica knows them. */
export class CallStore {
  readonly #options: CallStoreOptions;
  readonly #table = new CallTable();
  readonly #cursors = new Map<SlotName, CallCursor | undefined>();
  readonly #timer = setInterval(() => this.#tick(), COPY_INTERVAL_MS).unref();
  #sinceMs: number;
  #mesh: Mesh | undefined;
  #isCopying = false;

  constructor(options: CallStoreOptions) {
    this.#options = options;
    this.#sinceMs = options.clock.now();
  }

  /** Ignores workloads that are not in the mesh. */
  add(calls: readonly ObservedCall[]): void {
    const mesh = this.#currentMesh();
    const latestMs = this.#options.clock.now() + CLOCK_SKEW_MS;
    for (const call of calls)
      if (mesh?.workloads.has(call.workload) === true) this.#table.add(call, latestMs);
  }

  page(after: CallCursor | undefined): MessageInitShape<typeof CallPageSchema> {
    this.#currentMesh();
    const from = after && { table: after.table, sequence: Number(after.sequence) };
    const { calls, next, hasMore } = this.#table.page(from);
    return {
      calls: calls.map((call) => ({ ...call, timeMs: BigInt(call.timeMs) })),
      next: { table: next.table, sequence: BigInt(next.sequence) },
      hasMore,
      sinceMs: BigInt(this.#sinceMs),
    };
  }

  /** @returns the slots that did not send everything */
  async copyFromPeers(): Promise<readonly SlotName[]> {
    const peers = this.#options.peers();
    const isComplete = await Promise.all(peers.map((peer) => this.#copyFrom(peer)));
    return peers.filter((_peer, at) => isComplete[at] !== true).map(({ slot }) => slot);
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  #tick(): void {
    if (this.#isCopying || this.#currentMesh() === undefined) return;
    this.#isCopying = true;
    void this.copyFromPeers().finally(() => (this.#isCopying = false));
  }

  async #copyFrom(peer: PeerIdentity): Promise<boolean> {
    for (let count = 0; count < PAGES_MAX; count += 1) {
      const mesh = this.#currentMesh();
      const after = this.#cursors.get(peer.slot);
      // The peer may be down, or of a release without this call.
      const page = await this.#options.copy(peer, after).catch(() => undefined);
      if (page === undefined) return false;
      this.add(
        page.calls.flatMap(({ workload, timeMs, ...rest }) => {
          const call = readReportedCall(rest);
          return call === undefined ? [] : { ...call, workload, timeMs: Number(timeMs) };
        }),
      );
      if (mesh === this.#mesh) this.#cursors.set(peer.slot, page.next);
      this.#sinceMs = Math.min(this.#sinceMs, Number(page.sinceMs));
      if (!page.hasMore) return true;
    }
    return false;
  }

  #currentMesh(): Mesh | undefined {
    const mesh = this.#options.mesh();
    if (mesh === this.#mesh) return mesh;
    this.#mesh = mesh;
    this.#table.retain((workload) => mesh?.workloads.has(workload) === true);
    // Calls of a new workload were ignored if a peer had the manifest first.
    this.#cursors.clear();
    return mesh;
  }
}
