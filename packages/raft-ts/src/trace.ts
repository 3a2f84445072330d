/**
 * Traces in the format of etcd raft's TLA+ trace validation: one event per protocol step, which a
 * model can replay. Disabled unless `Config.onTrace` is set, at the cost of one comparison per
 * trace point.
 *
 * As in etcd, PreVote, ReadIndex and leadership transfer are not traced. Unlike in etcd, leaving a
 * joint configuration is a ChangeConf without changes, and InitState follows loading the stored
 * state.
 */
import type { Core } from './core.ts';
import { jointVoterIds } from './quorum/joint.ts';
import type { Role } from './events.ts';
import type { ConfChangeSingle } from './membership/conf-change.ts';
import type { Index, Message, NodeId, Term } from './types.ts';

/** Name of a trace event. */
export type TraceEventName =
  | 'InitState'
  | 'BecomeFollower'
  | 'BecomeCandidate'
  | 'BecomeLeader'
  | 'Commit'
  | 'Replicate'
  | 'ChangeConf'
  | 'ApplyConfChange'
  | 'Ready'
  | 'SendAppendEntriesRequest'
  | 'SendAppendEntriesResponse'
  | 'SendRequestVoteRequest'
  | 'SendRequestVoteResponse'
  | 'ReceiveAppendEntriesRequest'
  | 'ReceiveAppendEntriesResponse'
  | 'ReceiveRequestVoteRequest'
  | 'ReceiveRequestVoteResponse';

/** A message, without the content of its entries. Node ids are decimal text. */
export type TraceMessage = {
  readonly type: string;
  readonly term: Term;
  readonly from: string;
  readonly to: string;
  /** Number of entries. For a snapshot, its index, as if it carried every entry from the first. */
  readonly entries: number;
  readonly logTerm: Term;
  readonly index: Index;
  readonly commit: Index;
  readonly vote: string;
  readonly reject: boolean;
  readonly rejectHint: Index;
};

/** A proposed membership change for one node. */
export type TraceConfChange = {
  readonly nid: string;
  readonly action: 'AddNewServer' | 'RemoveServer' | 'AddLearner';
};

/** One event. The state is that of the node at that moment. */
export type TraceEvent = {
  readonly name: TraceEventName;
  readonly nid: string;
  readonly state: { readonly term: Term; readonly vote: string; readonly commit: Index };
  readonly role: Role;
  /** Last index of the log. */
  readonly log: Index;
  /** Voters of the incoming and of the outgoing half. */
  readonly conf: readonly [readonly string[], readonly string[]];
  readonly msg?: TraceMessage | undefined;
  readonly prop?:
    | {
        readonly cc?: {
          readonly changes?: readonly TraceConfChange[];
          readonly newconf?: readonly string[];
        };
      }
    | undefined;
};

/** The default `onTrace`, which does nothing. */
export function ignoreTrace(): void {}

/** Traces an event of this node. */
export function trace(
  core: Core,
  name: TraceEventName,
  more: Pick<TraceEvent, 'msg' | 'prop'> = {},
): void {
  const { onTrace } = core.config;
  if (onTrace === ignoreTrace) return;
  const { incoming, outgoing } = core.tracker.membership.voters;
  onTrace({
    name,
    nid: String(core.id),
    state: { term: core.term, vote: String(core.vote), commit: core.log.committed },
    role: core.role,
    log: core.log.lastIndex(),
    conf: [idsOf(incoming), idsOf(outgoing)],
    ...more,
  });
}

const NO_VOTERS: ReadonlySet<NodeId> = new Set();

function idsOf(voters: ReadonlySet<NodeId>): readonly string[] {
  return jointVoterIds({ incoming: voters, outgoing: NO_VOTERS }).map(String);
}

type Kind = 'AppendEntriesRequest' | 'AppendEntriesResponse' | 'RequestVoteRequest';
type TracedKind = Kind | 'RequestVoteResponse';

function kindOf(message: Message): TracedKind | undefined {
  switch (message.type) {
    case 'MsgApp':
    case 'MsgHeartbeat':
    case 'MsgSnap':
      return 'AppendEntriesRequest';
    case 'MsgAppResp':
    case 'MsgHeartbeatResp':
      return 'AppendEntriesResponse';
    case 'MsgVote':
      return 'RequestVoteRequest';
    case 'MsgVoteResp':
      return 'RequestVoteResponse';
    default:
      return undefined;
  }
}

/** Traces a queued or received message. */
export function traceMessage(core: Core, verb: 'Send' | 'Receive', message: Message): void {
  if (core.config.onTrace === ignoreTrace) return;
  const kind = kindOf(message);
  if (kind === undefined) return;
  const snapshotIndex = message.snapshot?.metadata.index;
  const msg: TraceMessage = {
    type: message.type,
    term: message.term,
    from: String(message.from),
    to: String(message.to),
    entries: snapshotIndex ?? message.entries.length,
    logTerm: message.logTerm,
    index: message.index,
    commit: message.commit,
    vote: String(message.vote),
    reject: message.reject,
    rejectHint: message.rejectHint,
  };
  trace(core, `${verb}${kind}`, { msg });
}

/** Traces a leader appending a membership change. */
export function traceChangeConf(core: Core, changes: readonly ConfChangeSingle[]): void {
  if (core.config.onTrace === ignoreTrace) return;
  const traced = changes.flatMap(({ type, nodeId }): readonly TraceConfChange[] => {
    const nid = String(nodeId);
    if (type === 'add-voter') return [{ nid, action: 'AddNewServer' }];
    if (type === 'remove') return [{ nid, action: 'RemoveServer' }];
    return type === 'add-learner' ? [{ nid, action: 'AddLearner' }] : [];
  });
  trace(core, 'ChangeConf', { prop: { cc: { changes: traced } } });
}

/** Traces a membership that is about to take effect; the event's state has the previous one. */
export function traceApplyConfChange(core: Core, incoming: ReadonlySet<NodeId>): void {
  if (core.config.onTrace === ignoreTrace) return;
  trace(core, 'ApplyConfChange', { prop: { cc: { newconf: idsOf(incoming) } } });
}
