/** Presents an uploaded backup to a full recovery, as the log of an earlier incarnation. */
import { bytesEqual, CodedError, incarnationId, toHex, type IncarnationId } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import { backupIdOf, NO_TRANSITION, type Backup } from '@witan/manifest';
import {
  decodeSeeds,
  generationsOfSnapshot,
  type BackupLog,
  type OpenedLog,
  type SeedBundle,
} from '@witan/replica';
import { historyPublicKey } from '../commands/seed-parts.ts';
import { createKeyring, generationsOf, openGenerations, seedsOf } from '../storage/keyring.ts';

/**
 * @param backup from `readBackup`; it is authentic only once `open` succeeds
 * @param self this process, which seals under its own subkeys (I9)
 */
export function backupLog(backup: Backup, self: IncarnationId): BackupLog {
  const { floor, term, slots, recoveryHeader } = backup.header;
  const { commitIndex: index, ...position } = floor;
  // Each slot must present this very backup, so that the replicas cannot recover separately.
  const incarnation = incarnationId(toHex(backupIdOf(backup.header, nodeCrypto)));
  const voters = slots.map((slot) => ({ slot, incarnation }));
  const held = { ...position, incarnation, term, index, voters, votersOutgoing: [] };
  return {
    claim: { held: { ...held, recoveryHash: NO_TRANSITION }, header: recoveryHeader },
    open: (seed) => {
      try {
        return open(backup, seed, { incarnation, self });
      } catch (error) {
        if (error instanceof CodedError) return undefined;
        throw error;
      }
    },
  };
}

function open(
  { header, state }: Backup,
  seed: SeedBundle,
  { incarnation, self }: { readonly incarnation: IncarnationId; readonly self: IncarnationId },
): OpenedLog | undefined {
  const { clusterId, epoch, commitIndex: index } = header.floor;
  const { candidates } = decodeSeeds(seed);
  const generations = generationsOf(seed, clusterId);
  openGenerations({ clusterId, generations }, generationsOfSnapshot(state), candidates);
  // The header's position counts only if the cluster itself signed it.
  const active = generations.seedOf(generations.seedNumber);
  if (active === undefined) return undefined;
  if (!bytesEqual(historyPublicKey(active, clusterId), header.historyPublicKey)) return undefined;
  const { term } = header;
  const link = new Uint8Array(32);
  const confState = { voters: [], learners: [], votersOutgoing: [], learnersNext: [] };
  const metadata = { index, term, confState: { ...confState, autoLeave: false } };
  return {
    incarnation,
    clusterId,
    epoch,
    isBackup: true,
    state: {
      snapshot: { data: state, metadata },
      snapshotLink: link,
      hardState: undefined,
      entries: [],
      mark: { index, term, link },
    },
    seed: seedsOf(generations, candidates),
    keyring: createKeyring({ clusterId, epoch, incarnation: self, generations }),
  };
}
