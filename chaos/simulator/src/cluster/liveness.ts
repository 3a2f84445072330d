/** Who could do its part, as far as faults and the work of its thread let it. */
import type { Group } from './invariants.ts';
import type { SimProcess } from './process.ts';

/** How long a process must have run, and the network have carried everything, to count as alive. */
const ALIVE_MS = 1_500;

/** Where more is lost, now and then every heartbeat of an election timeout is. */
const LOSS_MAX = 0.01;

/** Who led last, and since when. */
export interface Leadership {
  readonly leader: SimProcess;
  readonly term: number;
  readonly sinceMs: number;
}

/** Whether a process runs where everybody can hear it, and has done so for a while. */
export function isPlainlyAlive(process: SimProcess, group: Group): boolean {
  const { alive, paused, isApart, diskFault, mayFail, steadySinceMs, world, replica } = process;
  const isReachable = !paused && !isApart && world.network.quietForMs > ALIVE_MS;
  const sinceMs = Math.max(steadySinceMs, process.work.readUntilMs);
  const isSteady = world.timeline.nowMs - sinceMs > ALIVE_MS;
  const isWell = diskFault === 'none' && !mayFail && replica.phase() !== 'removed';
  const takesPart = replica.cluster?.clusterId === group.id;
  return alive && isReachable && isSteady && isWell && takesPart;
}

/** Whether it was heard all the time, too: its thread did nothing for so long as to seem dead. */
export function isPlainlyHeard(process: SimProcess, group: Group): boolean {
  const silentMs = process.world.timeline.nowMs - process.thread.stalledUntilMs;
  return silentMs > ALIVE_MS && isPlainlyAlive(process, group);
}

/**
 * Whether a leader is deposed though nothing was wrong: it had led for a while, it and a majority
 * of the voters were plainly alive, and nobody has asked for another leader. A thread that writes
 * for so long that the others give its process up is no excuse.
 */
export function isNeedless(group: Group): boolean {
  const { leadership, configuration } = group;
  if (leadership === undefined || configuration === undefined) return false;
  const { world, self } = leadership.leader;
  if (world.network.noise.loss > LOSS_MAX) return false;
  const { nowMs } = world.timeline;
  const settledMs = nowMs - Math.max(leadership.sinceMs, world.unsettledMs);
  if (settledMs <= ALIVE_MS || !isPlainlyAlive(leadership.leader, group)) return false;
  const { voters, votersOutgoing } = configuration.state;
  return [voters, votersOutgoing].every((half) => {
    if (half.length === 0) return true;
    const living = half.filter((nodeId) => {
      const process = world.byNodeId(nodeId);
      // Founders take the cluster up one by one, and until then its leader has no majority.
      const isNew = nowMs - (process?.mirror?.sinceMs ?? nowMs) <= ALIVE_MS;
      return process !== undefined && !isNew && isPlainlyAlive(process, group);
    });
    return half.includes(self.nodeId) && living.length > half.length / 2;
  });
}
