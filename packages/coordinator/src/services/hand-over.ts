/** Graceful shutdown: waits until stopping is safe, and transfers leadership first. */
import { ReplicaError, STOP_HELD_MS, type Cluster } from '@witan/replica';
import { PublicError } from '@witan/transport';
import type { ServiceContext } from './context.ts';
import { askLeader } from './lead.ts';

const HAND_OVER_MS = 1_500;
const SETTLE_MS = 500;
const POLL_INTERVAL_MS = 20;
const ASK_AGAIN_MS = 500;

/** Transfers leadership, with a short timeout. From now on no other replica may stop. */
export async function handOver(cluster: Cluster | undefined): Promise<void> {
  // Set the reservation even if no leader granted it, so that later stop checks see that this
  // replica is leaving.
  cluster?.stopMark.leave();
  cluster?.stopMark.hold(STOP_HELD_MS);
  if (cluster?.status().role !== 'leader') return;
  const best = cluster.leaderQueries.successor();
  if (best === undefined) return;
  cluster.engine.transferLeadership(best.nodeId);
  const untilMs = performance.now() + HAND_OVER_MS;
  while (performance.now() < untilMs && cluster.status().role === 'leader') {
    await new Promise((resolve) => setTimeout(resolve, POLL_INTERVAL_MS));
  }
  // Once the next leader responds, this replica's proposals are applied and their callers answered.
  await cluster.engine.readBarrier({ timeoutMs: SETTLE_MS }).catch((error: unknown) => {
    if (!(error instanceof ReplicaError)) throw error;
  });
}

/**
 * Polls the leader until it grants the stop reservation. Without a leader, only `timeoutMs` ends
 * the wait. A cluster with one slot never has a quorum without it, so that replica does not wait.
 */
export async function waitUntilSafe(
  context: ServiceContext,
  timeoutMs: number,
  onEvent: (event: string, fields: Readonly<Record<string, string>>) => void,
): Promise<void> {
  const untilMs = performance.now() + timeoutMs;
  let told = '';
  while (performance.now() < untilMs && context.replica.phase() === 'serving') {
    // Repeat each time, because a recovery replaces the cluster.
    const { cluster } = context.replica;
    cluster?.stopMark.leave();
    if (cluster?.slots.length === 1) return;
    const refused = await refusal(context, untilMs);
    if (refused === undefined) return;
    const what = Object.values(refused).join(' ');
    if (what !== told) onEvent('shutdown delayed', refused);
    told = what;
    await new Promise((resolve) => setTimeout(resolve, ASK_AGAIN_MS));
  }
}

/** The reason to wait, and the slot that stops first; undefined if this replica may stop. */
async function refusal(
  context: ServiceContext,
  untilMs: number,
): Promise<Readonly<Record<string, string>> | undefined> {
  const question = { question: { case: 'canStop', value: { slot: context.slot } } } as const;
  try {
    const { safe, code = '', holder } = await askLeader(context, question, untilMs);
    if (safe) return undefined;
    return holder === undefined ? { code } : { code, peer: holder };
  } catch (error) {
    if (error instanceof PublicError) return { code: error.code };
    throw error;
  }
}
