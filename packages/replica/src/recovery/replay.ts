/**
 * Replays an earlier incarnation's log to its final state. This includes the uncommitted tail: a
 * majority may have stored it, and it may take effect as it would after any election.
 */
import { generation, bytesEqual, type Crypto, type ClusterId, type Secret } from '@witan/core';
import {
  checkApprovalsOfHistory,
  checkSeedApprovals,
  verifyHistory,
  prunedUpTo,
} from '@witan/manifest';
import type { StateMachine, StateMachineOptions } from '@witan/state-machine';
import {
  applyChange,
  restoreTracker,
  toConfState,
  type ConfChangeV2,
  type ConfState,
  type Snapshot,
} from 'raft-ts';
import { ClusterState, openState, seedOfState } from '../cluster-state.ts';
import { Applier } from '../engine/applier.ts';
import { ReplicaError } from '../errors.ts';
import type { Scheduler } from '../scheduler.ts';
import type { Keyring } from '../seeds/keyring.ts';
import { SeedRing, type SeedBundle } from '../seeds/seed-chain.ts';
import { alignSeeds } from '../seeds/seed-rotation.ts';
import type { LogExtent, Voter } from './decide-recovery.ts';
import type { OpenedLog } from './ports.ts';

/** Dependencies of replay. */
export interface ReplayOptions {
  readonly crypto: Crypto;
  readonly machine: StateMachineOptions;
  readonly historyPublicKey: (seed: Secret, clusterId: ClusterId) => Uint8Array;
  readonly onEvent: (event: string, fields: Readonly<Record<string, string | number>>) => void;
  /** Called with a state that names a missing seed. That state contains the seed's shares. */
  readonly onSeedMissing?: (machine: StateMachine) => void;
}

/** A log, opened and replayed to its end. */
export interface RecoverableLog {
  readonly held: LogExtent;
  readonly machine: StateMachine;
  /** Knows every generation of sealing keys up to the end of the log. */
  readonly keyring: Keyring;
  /** The seeds at the end of the log, without candidates. */
  readonly seed: SeedBundle;
  /**
   * False if the log starts under an older seed than it ends with. An honest log does so only until
   * the next snapshot, and a thief of the older seed can forge one, with owners of their own.
   */
  readonly isSealedByItsSeed: boolean;
  /** A backup says nothing about later changes, so owners must give them up. */
  readonly isBackup: boolean;
}

/**
 * Replays a log.
 *
 * @throws ReplicaError REPLICA_RECORDS_UNREADABLE for a log without the state it starts from;
 *   CodedError for a state or entry that no replica of the cluster wrote
 */
export function replayFormerLog(former: OpenedLog, options: ReplayOptions): RecoverableLog {
  const { keyring, state: durable, clusterId, epoch, incarnation, seed } = former;
  const { snapshot, mark } = durable;
  if (snapshot === undefined || mark === undefined) {
    const message = 'a log starts with a state, and this one has none';
    throw new ReplicaError('REPLICA_RECORDS_UNREADABLE', message, { fields: { check: 'start' } });
  }
  const ring = new SeedRing(options.crypto, clusterId, seed);
  const begun = openState(snapshot.data, { ...options, keyring, candidates: () => [] });
  const align = (machine: StateMachine): boolean => {
    try {
      return alignSeeds(ring, keyring.generations, machine);
    } catch (error) {
      options.onSeedMissing?.(machine);
      throw error;
    }
  };
  align(begun);
  // Written when a rotation step was applied, whereas held seeds may come from elsewhere.
  const listed = keyring.generations.seedNumber;
  const state = stateOf(keyring, begun, options, align);
  applyAll(state, snapshot, former, options);
  const { machine } = state;
  ring.forgetLater(machine.rotations.seeds.number);
  checkSeeds(machine, ring, options);
  const { isBackup = false } = former;
  const voters = isBackup
    ? machine.slots.map((slot) => ({ slot, incarnation }))
    : votersOf(machine, machine.configuration.voters);
  const held: LogExtent = {
    incarnation,
    clusterId,
    epoch,
    recoveryHash: machine.recoveryHead,
    term: mark.term,
    index: mark.index,
    generation: machine.generation,
    transitionHash: machine.head,
    seedNumber: machine.rotations.seeds.number,
    // Capped by the history, because the list can be forged.
    appliedSeed: Math.min(listed, machine.rotations.seeds.number),
    voters,
    votersOutgoing: isBackup ? [] : votersOf(machine, machine.configuration.votersOutgoing),
  };
  const isSealedByItsSeed = seedOfState(snapshot.data, keyring) >= machine.rotations.seeds.number;
  return { held, machine, keyring, seed: ring.encode(false), isSealedByItsSeed, isBackup };
}

/**
 * Verifies that the owners approved every seed after the first. A host that knows the first seed,
 * and therefore its history key, could have forged the disks.
 *
 * @throws ManifestError as `checkSeedApprovals` and `checkApprovalsOfHistory`; ReplicaError
 */
function checkSeeds(machine: StateMachine, ring: SeedRing, options: ReplayOptions): void {
  const { crypto } = options;
  const keys = machine.historyKeys;
  if (keys === undefined || keys.links.length === 0) return;
  const history = verifyHistory(machine.transitions, keys, crypto, prunedUpTo(machine.transitions));
  const manifestOf = (number: number) => {
    const bytes = machine.manifestBytes(generation(number));
    return bytes === undefined ? undefined : options.machine.parseManifest(bytes);
  };
  checkApprovalsOfHistory(history, manifestOf, crypto);
  checkSeedApprovals(keys.links, history, manifestOf, crypto);
  // A link whose manifest is gone could name the real seed, together with a key of the forger.
  if (bytesEqual(keys.newest, options.historyPublicKey(ring.current.seed, machine.clusterId)))
    return;
  const message = 'the history key of this log does not derive from its seed';
  throw new ReplicaError('REPLICA_RECORDS_UNREADABLE', message, {
    fields: { check: 'history key' },
  });
}

/** The state that the next epoch starts with, sealed under that epoch's keys (I7, I8). */
export function sealReopened(
  log: RecoverableLog,
  machine: StateMachine,
  keyring: Keyring,
  options: ReplayOptions,
): Uint8Array {
  keyring.generations.open(log.keyring.generations.seal());
  return stateOf(keyring, machine, options, () => false).snapshot();
}

function stateOf(
  keyring: Keyring,
  machine: StateMachine,
  options: ReplayOptions,
  align: (machine: StateMachine) => boolean,
): ClusterState {
  const nothing = (): void => undefined;
  return new ClusterState(
    {
      ...options,
      keyring,
      takeGeneration: (command, isCapped) =>
        keyring.generations.take(command, isCapped) !== undefined,
      onRestored: nothing,
      onMembers: nothing,
      onApplied: nothing,
      alignSeeds: align,
      candidates: () => [],
    },
    machine,
  );
}

/** Applies the whole log with the same code that the engine uses for committed entries. */
function applyAll(
  state: ClusterState,
  { metadata }: Snapshot,
  former: OpenedLog,
  { onEvent }: ReplayOptions,
): void {
  const { entries } = former.state;
  const context = { lastIndex: metadata.index, inflight: { messagesMax: 1, bytesMax: 0 } };
  let confState = metadata.confState;
  const applier = new Applier({
    nodeId: 0,
    subscriber: state,
    scheduler: STOPPED_CLOCK,
    waitersMax: 0,
    appliedIndex: metadata.index,
    confState,
    applyConfChange: (change: ConfChangeV2): ConfState => {
      const tracker = applyChange(restoreTracker(confState, context), context, change);
      confState = toConfState(tracker.membership);
      return confState;
    },
    onMembership: () => undefined,
    isHeld: () => false,
    proposer: { applied: () => undefined, passed: () => undefined, skippedTo: () => undefined },
  });
  applier.enqueueEntries(entries);
  applier.next();
  onEvent('previous log replayed', {
    incarnation: former.incarnation,
    from: metadata.index,
    entries: entries.length,
  });
}

/** Replay never yields, because nothing else in this replica is running yet. */
const STOPPED_CLOCK: Scheduler = {
  monotonicMs: () => 0,
  after: () => () => undefined,
  soon: () => undefined,
};

function votersOf(machine: StateMachine, nodeIds: readonly number[]): readonly Voter[] {
  return machine.members
    .filter(({ nodeId }) => nodeIds.includes(nodeId))
    .map(({ slot, incarnation }) => ({ slot, incarnation }));
}
