/** Waits for a recovery and reports its blockers. */
import {
  pause,
  type Client,
  type EndpointStatus,
  type RecoveryView,
  type ReplicaStatus,
} from '@witan/client';
import type { ClusterId } from '@witan/core';
import type { CommandContext } from '../context.ts';
import { progressLine } from './progress-text.ts';

const POLL_INTERVAL_MS = 300;
/** By default, stop polling after this long when an operator has to act. */
const SETTLED_MS = 3_000;
/** Minimum interval between two submissions of the same shares. */
const RESUBMIT_MS = 1_500;
/** Default timeout. */
const WAIT_MS_DEFAULT = 30_000;
/** Blockers that the replicas resolve by themselves. */
const PASSING: readonly string[] = ['PROMISES_MISSING', 'SEED_UNCONFIRMED'];

/** Blockers that only the replica that would unseal the cluster sees, when all else is met. */
const LAST = /^(APPROVALS_MISSING|MANIFEST_REFUSED|FIRST_OWNERS_DIFFER|KEEPER_.*|BELOW_KEPT_MARK)$/;

/** The last observed state. */
export interface RecoveryObservation {
  /** Whether a replica serves in a cluster with a leader. */
  readonly serving: boolean;
  /** The most advanced view; undefined if no replica is recovering. */
  readonly view: RecoveryView | undefined;
  /** See `slowSlots`. */
  readonly slow: readonly string[];
}

/** The shares that this command has submitted. */
export interface Submitted {
  /** Fingerprints of their owners. */
  readonly owners: readonly string[];
  readonly submitAgain: () => Promise<unknown>;
}

/**
 * Polls until the cluster serves. Submits the shares again while a replica lacks them: it may have
 * started late, and it gets them from no peer unless that is its twin.
 *
 * @param waitMs undefined: until only a person can do more
 */
export async function watchRecovery(
  context: CommandContext,
  client: Client,
  cluster: ClusterId,
  waitMs: number | undefined,
  { owners, submitAgain }: Submitted,
): Promise<RecoveryObservation> {
  const startedMs = performance.now();
  let shown = '';
  let changedMs = startedMs;
  let submittedMs = startedMs;
  for (;;) {
    // A slow replica delays the poll, and the others' responses are then as old as its start.
    const askedMs = performance.now();
    const answers = await client.getStatus();
    const view = furthestView(answers);
    const slow = slowSlots(answers);
    if (isServing(answers, cluster)) return { serving: true, view, slow };
    const line =
      view === undefined ? 'no replica reports a recovery in progress\n' : progressLine(view);
    const nowMs = performance.now();
    if (line !== shown) {
      context.printer.note(line);
      shown = line;
      changedMs = nowMs;
    }
    if (nowMs - submittedMs > RESUBMIT_MS && answers.some((answer) => lacks(answer, owners))) {
      await submitAgain();
      submittedMs = performance.now();
    }
    if (slow.length > 0) changedMs = nowMs;
    const needsPerson = view?.obstacle !== undefined && !isPassing(view);
    const isSettled = waitMs === undefined && needsPerson && askedMs - changedMs > SETTLED_MS;
    const isHopeless = view?.obstacle?.code === 'FIRST_OWNERS_DIFFER';
    if (isSettled || isHopeless || nowMs - startedMs > (waitMs ?? WAIT_MS_DEFAULT))
      return { serving: false, view, slow };
    await pause(POLL_INTERVAL_MS, context.signal);
  }
}

/** The most advanced of the replicas' views. */
export function furthestView(answers: readonly EndpointStatus[]): RecoveryView | undefined {
  const views = answers.flatMap((answer) =>
    answer.kind === 'ok' && answer.status.recovery !== undefined ? [answer.status.recovery] : [],
  );
  return views.toSorted((left, right) => weightOf(right) - weightOf(left))[0];
}

function isPassing({ obstacle }: RecoveryView): boolean {
  return obstacle === undefined || PASSING.includes(obstacle.code);
}

/**
 * The slots whose state the others miss only because it is still being decrypted, or because they
 * are already sending the new epoch. Both take seconds with a large state, and owners must not be
 * advised to give it up.
 */
export function slowSlots(answers: readonly EndpointStatus[]): readonly string[] {
  const furthest = furthestView(answers);
  const slots = answers.flatMap((answer) =>
    answer.kind === 'ok' && isCatchingUp(answer.status, furthest) ? [answer.status.slot] : [],
  );
  return [...new Set(slots)];
}

function isCatchingUp(status: ReplicaStatus, furthest: RecoveryView | undefined): boolean {
  if (furthest?.obstacle?.code !== 'STATE_MISSING') return false;
  const { slot, phase, epoch, recovery } = status;
  if (!furthest.obstacle.slots.includes(slot)) return false;
  if (phase === 'serving' && epoch > (furthest.best?.epoch ?? Infinity)) return true;
  return recovery !== undefined && (isPassing(recovery) || recovery.answered.includes(slot));
}

function lacks(answer: EndpointStatus, owners: readonly string[]): boolean {
  const shares = answer.kind === 'ok' ? answer.status.recovery?.shares : undefined;
  return owners.some((owner) => shares?.missing.includes(owner));
}

function weightOf({ shares, answered, seed, best, obstacle }: RecoveryView): number {
  const known = (seed === 'none' ? 0 : 4) + (best?.verified === true ? 2 : 0);
  const stage = obstacle === undefined ? 1 : Number(LAST.test(obstacle.code)) * 2;
  return stage * 1e6 + known * 1e4 + shares.received * 1e2 + answered.length;
}

/** Whether a replica of this cluster serves and has a leader. */
export function isServing(answers: readonly EndpointStatus[], cluster: ClusterId): boolean {
  return answers.some(
    (answer) =>
      answer.kind === 'ok' &&
      answer.status.phase === 'serving' &&
      answer.status.leader !== '' &&
      answer.status.clusterId === cluster,
  );
}
