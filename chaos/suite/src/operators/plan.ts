/** The steps of a sequence. They depend only on the seed, not on what the cluster does. */
import { SimRandom } from '@witan/simulator';

/** Relative frequencies of the actions that a cluster of any size allows. */
const ANY_SIZE = {
  'set-secret': 3,
  'delete-secret': 3,
  'change-volume': 2,
  'rotate-secret': 3,
  'rotate-sealing': 1,
  'rotate-mesh-ca': 1,
  'rotate-root': 2,
  'rotate-seed': 1,
  'hand-over': 2,
  deploy: 2,
  'deploy-stale-values': 3,
  'deploy-stale-manifest': 2,
  'set-old-manifest': 3,
  'two-operators': 3,
  backup: 2,
  restore: 2,
  'restore-with-manifest': 2,
  recover: 1,
  'recover-old-disks': 3,
  'stranger-sends': 1,
} as const;

/** The same for actions that need a quorum while a replica is down. */
const REPLICATED = {
  restart: 1,
  'update-firmware': 3,
  'raise-minimum': 3,
  upgrade: 2,
  'upgrade-interrupted': 3,
  'scale-interrupted': 2,
  'stranger-steps-down': 1,
} as const;

/** One thing that operators, a stranger or the host do. */
export type Action = keyof typeof ANY_SIZE | keyof typeof REPLICATED | 'host-rolls-back';

/** One sequence. */
export interface Plan {
  readonly seed: number;
  /** At the start. */
  readonly replicas: 1 | 3;
  /** Whether a stranger offers a backup of their own cluster to each new installation. */
  readonly hasRival: boolean;
  readonly actions: readonly Action[];
}

const STEPS = 14;

/**
 * Each seed leaves out about half of the actions, so that the others follow each other more often
 * (swarm testing).
 */
export function planOf(seed: number): Plan {
  const random = new SimRandom(seed, 0);
  const replicas = random.chance(0.2) ? 1 : 3;
  const weights = Object.entries({ ...ANY_SIZE, ...(replicas > 1 && REPLICATED) });
  const pool = weights
    .filter(() => random.chance(0.5))
    .flatMap(([action, weight]) => Array.from({ length: weight }, () => action as Action));
  const actions = Array.from({ length: STEPS }, (): Action => random.pick(pool) ?? 'set-secret');
  // Clients rightly refuse the cluster after this, so nothing can follow it.
  if (replicas > 1 && random.chance(0.25)) actions.push('host-rolls-back');
  const restores = actions.some((action) => action.startsWith('restore'));
  return { seed, replicas, hasRival: restores && random.chance(0.3), actions };
}
