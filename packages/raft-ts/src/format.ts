/** Text forms of memberships, progress and trace events, for logs and for etcd's test scripts. */
import { ascending, isJoint, type Membership } from './membership/tracker.ts';
import type { ProgressStatus } from './progress/status.ts';
import type { TraceEvent } from './trace.ts';
import type { NodeId } from './types.ts';

/** One line, such as `voters=(1 2 3)&&(1) learners=(4) learners_next=(1) autoleave`. */
export function describeMembership(membership: Membership): string {
  const list = (ids: ReadonlySet<NodeId>): string => `(${ascending(ids).join(' ')})`;
  let text = `voters=${list(membership.voters.incoming)}`;
  if (isJoint(membership)) text += `&&${list(membership.voters.outgoing)}`;
  if (membership.learners.size > 0) text += ` learners=${list(membership.learners)}`;
  if (membership.learnersNext.size > 0) text += ` learners_next=${list(membership.learnersNext)}`;
  if (membership.autoLeave) text += ' autoleave';
  return text;
}

/** One line, such as `StateReplicate match=11 next=15 paused inflight=3[full]`. */
export function describeProgress(status: ProgressStatus): string {
  const parts = [`${status.state} match=${status.match} next=${status.next}`];
  if (status.isLearner) parts.push('learner');
  if (status.isPaused) parts.push('paused');
  if (status.pendingSnapshot > 0) parts.push(`pendingSnap=${status.pendingSnapshot}`);
  if (!status.recentActive) parts.push('inactive');
  if (status.inflightCount > 0) {
    parts.push(`inflight=${status.inflightCount}${status.inflightFull ? '[full]' : ''}`);
  }
  return parts.join(' ');
}

/** One line of a trace file, without its line end. */
export function traceLine(event: TraceEvent): string {
  return JSON.stringify({ tag: 'trace', event });
}
