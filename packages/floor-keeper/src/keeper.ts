/**
 * The floor keeper: a store outside the host's control for a cluster's high-water mark (I6).
 * Replicas cannot store this checkpoint themselves, because a host that rolls back all their disks
 * rolls it back too (I4).
 *
 * The store is trusted only to return the latest write. The checkpoint is public and signed with
 * the cluster's history key.
 */
import type { ClusterId } from '@witan/core';

/** A cluster's entry at one revision. */
export interface KeeperEntry {
  /** Changes with every write; '0' where nothing was ever written. */
  readonly revision: string;
  /** Unverified output of `encodeFloorCheckpoint`; undefined if there is none. */
  readonly value: Uint8Array | undefined;
}

/** Result of a compare-and-swap. */
export type Replaced =
  | { readonly kind: 'kept'; readonly revision: string }
  /** Another writer came first. Nothing was written, and this is the current entry. */
  | { readonly kind: 'changed'; readonly entry: KeeperEntry };

/** Keeps one value for each cluster. Every method throws FloorKeeperError. */
export interface FloorKeeper {
  /** Stable, for logs and status. */
  readonly name: string;
  /** Reads the latest entry (linearizable). */
  read(clusterId: ClusterId): Promise<KeeperEntry>;
  /** Atomically writes the value if the entry still has `revision`. */
  replace(clusterId: ClusterId, revision: string, value: Uint8Array): Promise<Replaced>;
  /** Calls `onEntry` with the present entry and each later one, until `signal` aborts. */
  watch(
    clusterId: ClusterId,
    onEntry: (entry: KeeperEntry) => void,
    signal: AbortSignal,
  ): Promise<void>;
  close(): void;
}
