/** The engine's options, and the Raft configuration derived from them. */
import {
  nodeId as raftNodeId,
  type ConfChangeV2,
  type ConfState,
  type Config,
  type Storage,
} from 'raft-ts';
import type { Scheduler } from '../scheduler.ts';
import type { Configuration, MembershipChange, StateSubscriber } from './consensus-engine.ts';
import type { DurableLog } from './storage/durable-log.ts';
import type { Bootstrap } from './storage/engine-storage.ts';
import type { LogChain } from './storage/log-chain.ts';
import type { MessageSink } from './message-sink.ts';
import type { ReusedLog } from './start.ts';
import type { EngineTuning } from './tuning.ts';

/** Everything that an engine needs from outside. */
export interface RaftEngineOptions<Outcome = unknown> {
  readonly nodeId: number;
  /** The epoch's initial state; undefined for a joining replica. */
  readonly bootstrap: Bootstrap | undefined;
  /**
   * The leader-confirmed part of a previous log, from which a joining replica starts. The
   * subscriber already holds the snapshot's state.
   */
  readonly reused?: ReusedLog | undefined;
  readonly subscriber: StateSubscriber<Outcome>;
  readonly durable: DurableLog;
  readonly sink: MessageSink;
  readonly scheduler: Scheduler;
  /** Seeded source for election jitter: a whole number from 0 to `bound` - 1. */
  readonly randomInt: (bound: number) => number;
  /** Whether a snapshot's state holds a manifest and must therefore be persisted. */
  readonly snapshotOpensJournal: (snapshot: Uint8Array) => boolean;
  /** Reports an unrecoverable error; the process must exit. */
  readonly fatal: (error: unknown) => void;
  readonly onEvent?: (event: string, fields: Readonly<Record<string, string | number>>) => void;
  readonly tuning?: Partial<EngineTuning>;
  /**
   * The hash chain over the log, maintained by the engine. Without it a journal cannot be verified.
   */
  readonly chain?: LogChain;
  /** Whether proposals and reads are still blocked although there is a leader. Default: never. */
  readonly isHeld?: () => boolean;
}

/** Raft as Witan runs it: PreVote and CheckQuorum on, safe reads, nothing forwarded by the core. */
export function raftConfigOf(
  options: RaftEngineOptions,
  tuning: EngineTuning,
  storage: Storage,
  applied: number,
): Config {
  return {
    id: raftNodeId(options.nodeId),
    electionTicks: tuning.electionTicks,
    heartbeatTicks: tuning.heartbeatTicks,
    storage,
    applied,
    asyncStorageWrites: true,
    maxSizePerMessageBytes: tuning.appendBytesMax,
    maxCommittedSizePerReadyBytes: tuning.appendBytesMax,
    maxUncommittedEntriesBytes: tuning.uncommittedBytesMax,
    maxInflightMessages: tuning.inflightMessagesMax,
    maxInflightBytes: tuning.inflightBytesMax,
    checkQuorum: true,
    preVote: true,
    readOnly: 'safe',
    randomInt: options.randomInt,
    disableProposalForwarding: true,
    disableConfChangeValidation: false,
    stepDownOnRemoval: true,
    coalesceAppends: true,
  };
}

/** Converts a bootstrap configuration to the core's format. */
export function confStateOf(configuration: Configuration | undefined): ConfState {
  return {
    voters: (configuration?.voters ?? []).map(raftNodeId),
    votersOutgoing: [],
    learners: (configuration?.learners ?? []).map(raftNodeId),
    learnersNext: [],
    autoLeave: false,
  };
}

/** Converts a change to the core's format: joint, with auto-leave, if the voters change (I2). */
export function confChangeOf(change: MembershipChange, context: Uint8Array): ConfChangeV2 {
  const joint = change.promote.length > 0 || change.removesVoter === true;
  const of = (type: 'add-voter' | 'remove' | 'add-learner', ids: readonly number[]) =>
    ids.map((id) => ({ type, nodeId: raftNodeId(id) }));
  return {
    transition: joint ? 'implicit' : 'auto',
    changes: [
      ...of('add-voter', change.promote),
      ...of('remove', change.remove),
      ...of('add-learner', change.addLearners),
    ],
    context,
  };
}
