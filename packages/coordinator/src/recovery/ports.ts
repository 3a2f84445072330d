/**
 * Assembles the production dependencies of full recovery for the replica
 * (docs/development/decisions.md).
 */
import type { IncarnationId } from '@witan/core';
import {
  deriveHistorySigningKey,
  nodeCrypto,
  seedFromBytes,
  signP256,
  systemClock,
} from '@witan/keys';
import { recoveryBytes, type FirstOwners } from '@witan/manifest';
import { activeSeedOf, type RecoveryPorts } from '@witan/replica';
import { isForeign } from '../first-owners.ts';
import { previousJournals, type PreviousJournalsOptions } from './previous-journals.ts';
import { CollectedShares } from './collected-shares.ts';

/** Inputs of `recoveryPorts`. */
export interface RecoveryPartsOptions {
  readonly directories: readonly string[];
  readonly incarnation: IncarnationId;
  readonly onEvent: PreviousJournalsOptions['onEvent'];
  readonly firstOwners?: FirstOwners | undefined;
  readonly providerSeeds?: RecoveryPorts['providerSeeds'] | undefined;
  readonly floorKeeper?: RecoveryPorts['floorKeeper'] | undefined;
}

/** Makes the ports of full recovery for one replica. */
export function recoveryPorts(options: RecoveryPartsOptions): RecoveryPorts {
  const shares = new CollectedShares();
  const { providerSeeds, floorKeeper } = options;
  const onTried = shares.tried.bind(shares);
  return {
    shares,
    disks: previousJournals({ ...options, onTried }),
    isForeign: (view) => isForeign(options.firstOwners, view, nodeCrypto),
    sign: (seed, recovery) => {
      const active = activeSeedOf(seed)?.seed ?? seed;
      const key = deriveHistorySigningKey(seedFromBytes(active.expose()), recovery.clusterId);
      return { recovery, signature: signP256(key, recoveryBytes(recovery)) };
    },
    nowMs: () => systemClock.now(),
    ...(providerSeeds === undefined ? {} : { providerSeeds }),
    ...(floorKeeper === undefined ? {} : { floorKeeper }),
  };
}
