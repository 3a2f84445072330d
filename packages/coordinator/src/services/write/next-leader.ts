/** The delay between two attempts to reach a leader. */
import type { Cluster, PeerIdentity, Scheduler } from '@witan/replica';

/**
 * Waits for the delay, or until a different incarnation is the leader, because a new leader can
 * serve the retry immediately.
 */
export function delayOrNextLeader(
  cluster: Pick<Cluster, 'leader' | 'engine'>,
  asked: PeerIdentity | undefined,
  delayMs: number,
  scheduler: Pick<Scheduler, 'after'>,
): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      stopListening();
      cancel();
      resolve();
    };
    const look = (): void => {
      const leader = cluster.leader();
      if (leader !== undefined && leader.incarnation !== asked?.incarnation) end();
    };
    const cancel = scheduler.after(delayMs, end);
    const stopListening = cluster.engine.onChange(look);
    look();
  });
}
