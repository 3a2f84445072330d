/** Connects the state machine to the engine: decrypts and applies commands, and seals snapshots. */
import {
  CanonicalReader,
  CanonicalWriter,
  CodedError,
  concatBytes,
  describeError,
  finishSlices,
  type Crypto,
  type Secret,
  type Slices,
} from '@witan/core';
import {
  isPruningDue,
  PRUNING_SINCE,
  StateMachine,
  type ApplyResult,
  type StateMachineOptions,
} from '@witan/state-machine';
import type { Configuration, StateSubscriber } from './engine/consensus-engine.ts';
import { ReplicaError } from './errors.ts';
import type { PeerIdentity } from './identity.ts';
import { decodeMembershipContext } from './membership/membership-context.ts';
import type { Keyring } from './seeds/keyring.ts';

/**
 * The result of applying a log entry. `unreadable`: no member of this cluster sealed it. `rekeyed`:
 * it started a new generation of sealing keys.
 */
export type CommandOutcome =
  | ({ readonly kind: 'applied' } & ApplyResult)
  | { readonly kind: 'unreadable' }
  | { readonly kind: 'rekeyed' };

/** See `keys`, sealing-generations.ts. */
const UNKNOWN_GENERATION = 'KEYS_SEAL_GENERATION_UNKNOWN';

/** Flags in a snapshot's first byte, which is not encrypted. */
const HOLDS_MANIFEST = 1;
const HOLDS_GENERATIONS = 2;

/** A state that was decoded ahead of time, and the bytes it was decoded from. */
export interface ReadState {
  readonly snapshot: Uint8Array;
  readonly machine: StateMachine;
}

/** Dependencies of `ClusterState`. All are constructed before it. */
export interface ClusterStateOptions {
  readonly keyring: Keyring;
  readonly crypto: Crypto;
  /** Applies a command that starts a generation of sealing keys. Returns false for any other. */
  readonly takeGeneration: (command: Uint8Array, isCapped: boolean) => boolean;
  /** Seeds that may have been activated before an incoming snapshot was taken. */
  readonly candidates: () => readonly Secret[];
  /** The number of the newest seed held. Absent where no leader sends snapshots. */
  readonly activeSeed?: () => number;
  /**
   * Synchronizes the held seeds with the state, before later entries are read or sealed.
   *
   * @returns whether the active seed changed or previous seeds were retired
   */
  readonly alignSeeds: (machine: StateMachine) => boolean;
  readonly onRestored: (index: number) => void;
  readonly machine: StateMachineOptions;
  readonly onMembers: (members: readonly PeerIdentity[], configuration: Configuration) => void;
  readonly onApplied: (outcome: CommandOutcome) => void;
  readonly onEvent: (event: string, fields: Readonly<Record<string, string | number>>) => void;
}

/** The locally applied state. Each snapshot from a leader replaces `machine`. */
export class ClusterState implements StateSubscriber<CommandOutcome> {
  readonly #options: ClusterStateOptions;
  #machine: StateMachine;
  /** For the next `restore`. */
  #prepared: ReadState | undefined;
  /** Cached for the next `apply`, because decrypting a large command is slow. */
  #opened: { readonly command: Uint8Array; readonly plaintext: Uint8Array } | undefined;
  readonly #seedListeners = new Set<() => void>();

  constructor(options: ClusterStateOptions, machine: StateMachine, prepared?: ReadState) {
    this.#options = options;
    this.#machine = machine;
    this.#prepared = prepared;
  }

  get machine(): StateMachine {
    return this.#machine;
  }

  /** The state version that keeps this cluster from reaching a limit by age (I17), or 0. */
  get wantedVersion(): number {
    const isDue = isPruningDue(this.#machine) || this.#options.keyring.generations.isNearCap;
    return isDue === true ? PRUNING_SINCE : 0;
  }

  apply(index: number, command: Uint8Array): CommandOutcome {
    const outcome = this.#apply(index, command);
    this.#options.onApplied(outcome);
    return outcome;
  }

  *readAhead(command: Uint8Array): Slices {
    let plaintext: Uint8Array;
    try {
      plaintext = this.#options.keyring.openCommand(command);
    } catch (error) {
      // `apply` reports the error.
      if (error instanceof CodedError) return;
      throw error;
    }
    this.#opened = { command, plaintext };
    yield;
    yield* this.#machine.readAhead(plaintext);
  }

  advance(index: number): void {
    this.#machine.advance(index);
  }

  applyMembership(index: number, configuration: Configuration, context: Uint8Array): void {
    const added = decodeMembershipContext(context);
    this.#machine.applyMembership(index, { ...configuration, added });
    this.#options.onMembers(this.members(), configuration);
  }

  /**
   * Reads a leader's snapshot. Whoever knows a previous seed can forge one under it, and its
   * manifest would then decide who receives the active seed (I12).
   *
   * @throws ReplicaError REPLICA_SEED_MISSING if it is sealed under a previous seed
   */
  *prepare(snapshot: Uint8Array): Slices {
    const read = yield* readState(snapshot, this.#options);
    const found = seedOfState(snapshot, this.#options.keyring);
    const expected = this.#options.activeSeed?.() ?? found;
    if (found < expected) {
      const message = "the leader's snapshot is not sealed under the active seed";
      throw new ReplicaError('REPLICA_SEED_MISSING', message, { fields: { expected, found } });
    }
    this.#prepared = read;
  }

  restore(index: number, configuration: Configuration, snapshot: Uint8Array): void {
    const prepared = this.#prepared;
    this.#prepared = undefined;
    const isPrepared = prepared !== undefined && isSameView(prepared.snapshot, snapshot);
    this.#machine = isPrepared ? prepared.machine : openState(snapshot, this.#options);
    this.#alignSeeds();
    this.#options.onRestored(index);
    this.#options.onEvent('state restored from a snapshot', { index });
    this.#options.onMembers(this.members(), configuration);
  }

  /**
   * One plain byte, the sealed list of sealing generations behind its length, and then the sealed
   * state.
   */
  snapshot(): Uint8Array {
    return concatBytes(...finishSlices(this.snapshotSlices()));
  }

  snapshotSlices(): Slices<readonly Uint8Array[]> {
    const machine = this.#machine;
    return sealState(machine.snapshotSlices(), machine.generation > 0, this.#options.keyring);
  }

  members(): readonly PeerIdentity[] {
    return this.#machine.members;
  }

  /** Calls the listener whenever earlier and later data are sealed under different seeds. */
  onSeedChange(listener: () => void): void {
    this.#seedListeners.add(listener);
  }

  #alignSeeds(): void {
    if (!this.#options.alignSeeds(this.#machine)) return;
    for (const listener of this.#seedListeners) listener();
  }

  #apply(index: number, command: Uint8Array): CommandOutcome {
    const opened = this.#opened;
    this.#opened = undefined;
    const isOpened = opened !== undefined && isSameView(opened.command, command);
    let plaintext: Uint8Array;
    try {
      plaintext = isOpened ? opened.plaintext : this.#options.keyring.openCommand(command);
    } catch (error) {
      // Other replicas could decrypt it, so skipping it would make the states diverge.
      if (error instanceof CodedError && error.code === UNKNOWN_GENERATION) throw error;
      this.#options.onEvent('decrypting a command failed', { index, error: describeError(error) });
      this.#machine.advance(index);
      return { kind: 'unreadable' };
    }
    if (this.#options.takeGeneration(plaintext, this.#machine.versions.inUse < PRUNING_SINCE)) {
      this.#machine.advance(index);
      return { kind: 'rekeyed' };
    }
    const outcome = this.#machine.apply(index, plaintext, this.#options.crypto);
    if (outcome.isSeedNew) this.#alignSeeds();
    return { kind: 'applied', ...outcome };
  }
}

/** The list of key generations is taken at sealing time, so it may be newer than the state. */
function* sealState(
  state: Slices<readonly Uint8Array[]>,
  holdsManifest: boolean,
  keyring: Keyring,
): Slices<readonly Uint8Array[]> {
  const plaintext = yield* state;
  const generations = keyring.generations.seal();
  const sealing = keyring.sealSnapshot(plaintext);
  const flags = HOLDS_GENERATIONS | (holdsManifest ? HOLDS_MANIFEST : 0);
  const head = new CanonicalWriter().u8(flags).bytes(generations).finish();
  return [head, ...(yield* sealing)];
}

type ReadingOptions = Pick<ClusterStateOptions, 'keyring' | 'crypto' | 'machine' | 'candidates'>;

/**
 * Decrypts a snapshot from `ClusterState.snapshot`, and loads its key generations into the keyring.
 *
 * @throws CodedError for a snapshot that no member of this cluster sealed
 */
export function openState(snapshot: Uint8Array, options: ReadingOptions): StateMachine {
  return finishSlices(readState(snapshot, options)).machine;
}

/** Like `openState`, but in slices. */
export function* readState(snapshot: Uint8Array, options: ReadingOptions): Slices<ReadState> {
  const { keyring, machine, crypto, candidates } = options;
  const { generations, state } = splitSnapshot(snapshot);
  if (generations !== undefined) keyring.generations.open(generations, candidates());
  const bytes = yield* keyring.openSnapshot(state);
  const read = yield* StateMachine.readSnapshot(bytes, { ...machine, crypto });
  return { snapshot, machine: read };
}

/** The number of the seed that a snapshot which `openState` has opened was sealed under. */
export function seedOfState(snapshot: Uint8Array, keyring: Keyring): number {
  return keyring.seedOfSnapshot(splitSnapshot(snapshot).state);
}

/** The sealed key generations of a snapshot. @throws CanonicalError if they are truncated */
export function generationsOfSnapshot(snapshot: Uint8Array): Uint8Array {
  return splitSnapshot(snapshot).generations ?? new Uint8Array();
}

/** Whether both are the same bytes in memory. */
function isSameView(left: Uint8Array, right: Uint8Array): boolean {
  return (
    left.buffer === right.buffer &&
    left.byteOffset === right.byteOffset &&
    left.byteLength === right.byteLength
  );
}

/** Whether a snapshot made by `ClusterState.snapshot` holds a manifest. */
export function snapshotHoldsManifest(snapshot: Uint8Array): boolean {
  return ((snapshot[0] ?? 0) & HOLDS_MANIFEST) !== 0;
}

/** @throws CanonicalError when the list of generations is cut off */
function splitSnapshot(snapshot: Uint8Array): {
  readonly generations: Uint8Array | undefined;
  readonly state: Uint8Array;
} {
  const reader = new CanonicalReader(snapshot);
  const flags = reader.u8();
  const generations =
    (flags & HOLDS_GENERATIONS) === 0 ? undefined : reader.bytes(snapshot.byteLength);
  return { generations, state: snapshot.subarray(snapshot.byteLength - reader.bytesLeft) };
}
