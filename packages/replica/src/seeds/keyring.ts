/** The interface to the keys that encrypt all data leaving attested memory. */
import type { Secret, Slices } from '@witan/core';

/** Encrypts data that leaves attested memory under the cluster's keys (I4, I9). */
export interface Keyring {
  sealCommand(plaintext: Uint8Array): Uint8Array;
  /** @throws CodedError when the bytes were not sealed as a command by a member of this cluster */
  openCommand(sealed: Uint8Array): Uint8Array;
  /** Seals a sequence of chunks under the key that is newest at the first step. */
  sealSnapshot(plaintext: readonly Uint8Array[]): Slices<readonly Uint8Array[]>;
  /** @throws CodedError when the bytes were not sealed as a snapshot by a member of this cluster */
  openSnapshot(sealed: Uint8Array): Slices<Uint8Array>;
  /** The number of the seed that a snapshot was sealed under. Authentic once it has opened. */
  seedOfSnapshot(sealed: Uint8Array): number;
  readonly generations: KeyGenerations;
}

/**
 * Generations of sealing keys: a member that left before one began cannot open what is sealed in it
 * (I4). `Keyring` seals in the newest.
 */
export interface KeyGenerations {
  /** Number of the seed that the newest generation derives from. */
  readonly seedNumber: number;
  /** Whether releases up to 0.3.0 would soon stop starting generations. */
  readonly isNearCap?: boolean;
  /**
   * Creates a command that starts the next generation, with fresh entropy. Secret until sealed.
   *
   * @param afterIndex the applied index when the entropy was generated
   */
  begin(afterIndex: number): Uint8Array;
  /**
   * Applies such a command, once each.
   *
   * @param isCapped whether members may run such a release
   * @returns undefined for any other command
   */
  take(
    command: Uint8Array,
    isCapped?: boolean,
  ): { readonly generation: number; readonly afterIndex: number } | undefined;
  /** All generations, sealed for replicas that hold the seed. */
  seal(): Uint8Array;
  /**
   * Loads the output of `seal`.
   *
   * @param candidates seeds that may have been activated before it was sealed
   * @throws CodedError if no member of this cluster sealed it
   */
  open(sealed: Uint8Array, candidates?: readonly Secret[]): void;
  /** Seals under a later seed from now on. @param salt 32 bytes, not secret, alike everywhere */
  beginUnder(number: number, seed: Secret, salt: Uint8Array): void;
  /** Discards the seeds before the active one, and the keys derived from them. */
  forgetFormer(): void;
}
