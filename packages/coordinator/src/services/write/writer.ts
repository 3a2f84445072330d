/**
 * Runs writes on the leader, forwarding them if necessary, and retries with the same request key
 * until the outcome is known or the timeout expires. The state machine remembers request keys, so a
 * retry after a lost response returns the original result.
 */
import { backoffMs } from '@witan/core';
import { attachmentsSize, scopeOf } from '@witan/manifest';
import {
  ReplicaError,
  stopped,
  within,
  type Cluster,
  type PeerIdentity,
  type ReplicaErrorCode,
  type Scheduler,
} from '@witan/replica';
import { manifestIn } from '@witan/state-machine';
import { ConcurrencyLimiter } from '@witan/transport';
import type { LeaderCommands } from '../../commands/leader-commands.ts';
import type { Forwarded, Operation, Written } from '../../commands/operations.ts';
import type { Prepared } from '../../commands/prepare.ts';
import { notYetKept, type CheckpointWriter } from '../../floor/checkpoint-writer.ts';
import type { PeerNetwork } from '../../peers/network.ts';
import { BatchWindow } from './batch-window.ts';
import { delayOrNextLeader } from './next-leader.ts';
import type { QuorumGuard } from './quorum-guard.ts';
import { approvalsIn } from '../../commands/rebase.ts';

/** Dependencies of `Writer`. */
export interface WriterOptions {
  readonly cluster: () => Cluster | undefined;
  readonly commands: Pick<LeaderCommands, 'prepare' | 'resultOf'>;
  /** Forwards a write when another replica is the leader. */
  readonly network: Pick<PeerNetwork, 'execute'>;
  readonly scheduler: Scheduler;
  readonly keepQuorum: QuorumGuard;
  /** Throws unless this manifest may be that cluster's first. */
  readonly checkFirstManifest?: (cluster: Cluster, manifest: Uint8Array) => Promise<void>;
  /** Waits until a write may be acknowledged; absent where replicating it is enough. */
  readonly acknowledge?: CheckpointWriter['acknowledge'] | undefined;
}

const BACKOFF = { minMs: 25, maxMs: 400 };
/** Time for a refusal to reach the replica that forwarded a write. */
const REFUSAL_MS = 500;
/** Timeout of one attempt, on both the leader and the forwarding replica. */
const ATTEMPT_MS = 2_500;
/** Attachments extend it, because an attempt that times out has to send them all again. */
const ATTACHED_BYTES_PER_MS = 512;
/** Interval at which a forwarded write checks for a leader change. */
const POLL_INTERVAL_MS = 50;

/** Errors that are returned to the caller instead of being retried. */
const TOLD: readonly ReplicaErrorCode[] = ['REPLICA_STOPPED', 'REPLICA_NOT_KEPT'];

/** The only path into the log for requests from users and workloads. */
export class Writer {
  readonly #options: WriterOptions;
  readonly #certificates: BatchWindow;
  /** Each scoped update builds on the one before. Signers take turns. */
  readonly #scoped = new ConcurrencyLimiter(1, undefined, Infinity);

  constructor(options: WriterOptions) {
    this.#options = options;
    this.#certificates = new BatchWindow(options.scheduler);
  }

  /**
   * Runs the write on the leader.
   *
   * @throws ReplicaError REPLICA_NO_CLUSTER; REPLICA_STOPPED, REPLICA_TIMED_OUT: it may have been
   *   applied, so retry with the same key; REPLICA_NOT_KEPT: it was applied
   */
  async execute(operation: Operation, timeoutMs: number): Promise<Written> {
    const { scheduler } = this.#options;
    const deadlineMs = scheduler.monotonicMs() + timeoutMs;
    let notKept: ReplicaError | undefined;
    for (let round = 1; ; round += 1) {
      const leftMs = deadlineMs - scheduler.monotonicMs();
      if (leftMs <= 0) throw notKept ?? timedOut(timeoutMs);
      const cluster = this.#cluster();
      const asked = cluster.leader();
      const written = await this.#attempt(operation, Math.min(leftMs, attemptMs(operation))).catch(
        (error: unknown) => {
          if (!(error instanceof ReplicaError) || error.code !== 'REPLICA_NOT_KEPT') throw error;
          notKept = error;
        },
      );
      if (written !== undefined) return written;
      const waitMs = Math.min(backoffMs(round, BACKOFF), Math.max(1, leftMs));
      await delayOrNextLeader(cluster, asked, waitMs, scheduler);
    }
  }

  /** Runs the write here, or says who leads. For writes that another replica forwards. */
  async executeHere(
    operation: Operation,
    timeoutMs: number = attemptMs(operation),
  ): Promise<Forwarded> {
    const cluster = this.#cluster();
    const leader = cluster.leader();
    if (cluster.status().role !== 'leader') {
      return leader === undefined ? { kind: 'not-leader' } : { kind: 'not-leader', leader };
    }
    try {
      const written = await this.#lead(cluster, operation, timeoutMs);
      return written === undefined
        ? { kind: 'failed', code: 'REPLICA_BUSY' }
        : { kind: 'done', ...written };
    } catch (error) {
      if (error instanceof ReplicaError) return { kind: 'failed', code: error.code };
      throw error;
    }
  }

  async #attempt(operation: Operation, timeoutMs: number): Promise<Written | undefined> {
    const cluster = this.#cluster();
    // Fail immediately, so that the caller can try another replica.
    if (cluster.engine.isStopped) throw stopped();
    try {
      if (cluster.status().role === 'leader') {
        return await this.#lead(cluster, operation, timeoutMs);
      }
      const leader = cluster.leader();
      if (leader === undefined) return undefined;
      const answer = await this.#forward(cluster, leader, operation, timeoutMs);
      if (answer.kind === 'failed' && answer.code === 'REPLICA_NOT_KEPT') throw notYetKept();
      return answer.kind === 'done' ? answer : undefined;
    } catch (error) {
      if (error instanceof ReplicaError && !TOLD.includes(error.code)) return undefined;
      throw error;
    }
  }

  /**
   * Stops waiting on a leader change: a dead leader never responds, and its successor can serve.
   */
  async #forward(
    cluster: Cluster,
    leader: PeerIdentity,
    operation: Operation,
    timeoutMs: number,
  ): Promise<Forwarded> {
    const { network, scheduler } = this.#options;
    if (cluster.generation === 0) await this.#checkFirst(cluster, operation);
    const answering = network.execute(leader, operation, timeoutMs);
    for (;;) {
      const answer = await within(scheduler, POLL_INTERVAL_MS, answering);
      if (answer !== undefined) return answer;
      if (cluster.leader()?.incarnation !== leader.incarnation) return { kind: 'not-leader' };
    }
  }

  /** @returns undefined if the write should be retried */
  async #lead(
    cluster: Cluster,
    operation: Operation,
    timeoutMs: number,
  ): Promise<Written | undefined> {
    const { commands, acknowledge, scheduler, keepQuorum } = this.#options;
    // Its refusal has to arrive before the replica that forwarded the write gives up.
    const refuseAtMs = scheduler.monotonicMs() + Math.max(timeoutMs / 2, timeoutMs - REFUSAL_MS);
    if (cluster.generation === 0) await this.#checkFirst(cluster, operation);
    const approvesFirst = operation.kind === 'approve' && cluster.generation === 0;
    const write = async (): Promise<Written | undefined> => {
      const prepared = await commands.prepare(cluster, operation);
      if (prepared.kind === 'answer') return { index: prepared.index, result: prepared.result };
      const commit = () => this.#order(cluster, prepared, timeoutMs);
      const { change } = prepared;
      return await (change === undefined
        ? commit()
        : keepQuorum(cluster, change, timeoutMs, commit));
    };
    const written = await this.#inTurn(operation, timeoutMs, write);
    if (written === undefined) return undefined;
    // The first manifest has no earlier state to be rolled back to, and etcd is only told to trust
    // a cluster that has one.
    const { result } = written;
    if (approvesFirst || (result.kind === 'manifest-set' && result.generation === 1))
      return written;
    const leftMs = Math.max(0, refuseAtMs - scheduler.monotonicMs());
    await acknowledge?.(cluster, written.index, leftMs);
    return written;
  }

  #inTurn(
    operation: Operation,
    timeoutMs: number,
    write: () => Promise<Written | undefined>,
  ): Promise<Written | undefined> {
    if (operation.kind === 'issue') return this.#certificates.run(write);
    const signed = approvalsIn(operation);
    if (scopeOf(signed) === undefined || manifestIn(operation) === undefined) return write();
    const { scheduler } = this.#options;
    const deadlineMs = scheduler.monotonicMs() + timeoutMs;
    const signer = signed.approvals[0]?.ownerFingerprint ?? '';
    return this.#scoped.run(signer, new AbortController().signal, () =>
      scheduler.monotonicMs() < deadlineMs ? write() : Promise.resolve(undefined),
    );
  }

  /** At each attempt and each hop, because the replicas may have bootstrapped again (I12). */
  async #checkFirst(cluster: Cluster, operation: Operation): Promise<void> {
    const change = operation.kind === 'approve' ? operation.action : operation;
    if (change.kind !== 'set-manifest' && change.kind !== 'manifest') return;
    await this.#options.checkFirstManifest?.(cluster, change.manifest);
  }

  async #order(
    cluster: Cluster,
    { command, opensJournal }: Prepared & { readonly kind: 'command' },
    timeoutMs: number,
  ): Promise<Written | undefined> {
    const { index, outcome } = await cluster.propose(command, opensJournal, timeoutMs);
    const result = this.#options.commands.resultOf(outcome);
    return result === undefined ? undefined : { index, result };
  }

  #cluster(): Cluster {
    const cluster = this.#options.cluster();
    if (cluster === undefined) {
      throw new ReplicaError('REPLICA_NO_CLUSTER');
    }
    return cluster;
  }
}

function attemptMs(operation: Operation): number {
  const change = operation.kind === 'approve' ? operation.action : operation;
  const bytes = 'attachments' in change ? attachmentsSize(change.attachments) : 0;
  return ATTEMPT_MS + Math.floor(bytes / ATTACHED_BYTES_PER_MS);
}

function timedOut(timeoutMs: number): ReplicaError {
  const message = 'the write timed out and may have been applied; retry with the same request key';
  return new ReplicaError('REPLICA_TIMED_OUT', message, { fields: { timeoutMs } });
}
