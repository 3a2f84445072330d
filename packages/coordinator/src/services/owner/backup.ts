/** The backup service. Callers are not authenticated, so each transfer is bounded (I10). */
import { createHash } from 'node:crypto';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { promisify } from 'node:util';
import { deflateRaw } from 'node:zlib';
import { KeysError } from '@witan/keys';
import { BACKUP_CHUNK_BYTES, encodeRecoveryHeader, ManifestError } from '@witan/manifest';
import { BackupService } from '@witan/protocol';
import { inTurns, ReplicaError } from '@witan/replica';
import { PublicError, serviceRegistration, type ServiceRegistration } from '@witan/transport';
import type { PeerClaims } from '../../evidence/rules.ts';
import { describeState } from '../../recovery/backup-description.ts';
import { nodeScheduler } from '../../scheduler.ts';
import { BackupReceiver } from './backup-receiver.ts';
import { BackupRounds, type BackupFiles } from './backup-rounds.ts';
import { clusterOf, currentView, hostOf, type ServiceContext } from '../context.ts';

export function backupService(context: ServiceContext): ServiceRegistration<PeerClaims> {
  const rounds = new BackupRounds(() => takeBackup(context), context.capacity.downloadBytesMax);
  const receiver = new BackupReceiver(context);
  return serviceRegistration<typeof BackupService, PeerClaims>(BackupService, {
    saveBackup: ({ described }, { peer }) =>
      rounds.read(described ? 'described' : 'plain', hostOf(peer)),

    confirmBackup: async ({ receipt }, { peer }) => {
      const view = await currentView(context);
      context.backups.confirm(view, { receipt, timeMs: context.clock.now(), host: hostOf(peer) });
      return {};
    },

    restoreBackup: async (requests) => {
      await receiver.receive(requests).catch(throwPublicly);
      return {};
    },
  });
}

async function takeBackup(context: ServiceContext): Promise<BackupFiles> {
  await currentView(context);
  const cluster = clusterOf(context);
  const { machine } = cluster.state;
  const { header } = machine.shares;
  if (header === undefined) {
    const code = machine.generation === 0 ? 'NO_MANIFEST' : 'NO_RECOVERY_OWNERS';
    throw new PublicError('FAILED_PRECONDITION', code, 'nobody could decrypt a backup');
  }
  const position = { floor: machine.floor(), term: cluster.status().term, slots: machine.slots };
  const seedNumber = machine.rotations.seeds.number;
  const description = describeState(machine, context.initdata);
  const receipt = context.backups.receiptOf(machine);
  const state = await inTurns(cluster.state.snapshotSlices(), nodeScheduler);
  const hash = createHash('sha256');
  const parts: Uint8Array[] = [];
  let stateBytes = 0;
  for (const piece of state) {
    for (const chunk of chunksOf(piece)) {
      hash.update(chunk);
      stateBytes += chunk.byteLength;
      if (parts.push(chunk) % 64 === 0) await nextTurn();
    }
  }
  const packed = await promisify(deflateRaw)(description);
  // After a seed rotation, the shares above would not decrypt this state.
  if (clusterOf(context).state.machine.rotations.seeds.number !== seedNumber) {
    throw new PublicError('UNAVAILABLE', 'BACKUP_BUSY', 'the seed was rotated meanwhile');
  }
  const common = {
    ...position,
    recoveryHeader: encodeRecoveryHeader(header),
    stateBytes,
    stateSha256: hash.digest(),
  };
  const fileWith = (given: Uint8Array | undefined): readonly Uint8Array[] => [
    ...chunksOf(context.signing.backupPrefix(cluster, { ...common, description: given })),
    ...parts,
  ];
  return { described: fileWith(packed), plain: fileWith(undefined), receipt };
}

function* chunksOf(bytes: Uint8Array): Generator<Uint8Array> {
  for (let at = 0; at < bytes.byteLength; at += BACKUP_CHUNK_BYTES) {
    yield bytes.subarray(at, at + BACKUP_CHUNK_BYTES);
  }
}

function throwPublicly(error: unknown): never {
  const isInvalid = error instanceof ManifestError || error instanceof KeysError;
  if (!isInvalid && !(error instanceof ReplicaError)) throw error;
  const status = isInvalid ? 'INVALID_ARGUMENT' : 'FAILED_PRECONDITION';
  throw new PublicError(status, error.code, error.message, error.fields, error);
}
