/** The interface to a replica's disk. */

/**
 * Persists the engine's records. The engine passes plaintext: the implementation encrypts every
 * record before it reaches a disk (I4).
 */
export interface DurableLog {
  /** Resolves when all records are on disk, in order. A rejection is final: the replica stops. */
  append(records: readonly Uint8Array[]): Promise<void>;
  /**
   * Resolves when the snapshot and then `tail`, the valid records after it, are on disk. Only then
   * may earlier data be deleted.
   */
  saveSnapshot(
    label: { readonly index: number; readonly term: number },
    snapshot: readonly Uint8Array[],
    tail: readonly Uint8Array[],
  ): Promise<void>;
  /**
   * Whether the disk has free space for a snapshot, plus a reserve for further log records. If not,
   * `saveSnapshot` rejects.
   *
   * @param byteLength of the snapshot and its tail
   */
  hasRoomFor(byteLength: number): Promise<boolean>;
}
