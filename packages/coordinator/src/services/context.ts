/** The context that all services share, and helpers for building responses. */
import { CanonicalWriter, fromHex, type Clock, type Crypto, type SlotName } from '@witan/core';
import type { FirstOwners, ParseManifest } from '@witan/manifest';
import type { Cluster, Replica } from '@witan/replica';
import { ReplicaError } from '@witan/replica';
import type { StateView } from '@witan/state-machine';
import type { Metrics } from '@witan/telemetry';
import { networkOf, PublicError, type AttestedPeer } from '@witan/transport';
import type { CallStore } from '../calls/store.ts';
import type { Capacity } from '../capacity.ts';
import type { OldPods } from '../evidence/old-pods.ts';
import type { PeerClaims, Rules } from '../evidence/rules.ts';
import type { PeerNetwork } from '../peers/network.ts';
import type { FloorState } from '../floor/checkpoint-writer.ts';
import type { BackupCoverage } from '../recovery/backup-coverage.ts';
import type { PendingRestore } from '../recovery/pending-restore.ts';
import type { SealingState } from '../sealing/seed-wrapping.ts';
import type { RevocationsOf } from './trust/revocations.ts';
import type { Signing, WireSigned } from './trust/signing.ts';
import type { TrustWatch } from './trust/trust-watch.ts';
import type { Writer } from './write/writer.ts';

export interface ServiceContext {
  readonly replica: Replica;
  readonly restore: PendingRestore;
  readonly backups: BackupCoverage;
  readonly capacity: Capacity;
  readonly writer: Writer;
  readonly signing: Signing;
  readonly revocationsOf: RevocationsOf;
  readonly trustWatch: TrustWatch;
  readonly connections: () => { readonly used: number; readonly limit: number };
  readonly calls: CallStore;
  readonly oldPods: OldPods;
  readonly rules: Rules;
  readonly slot: SlotName;
  readonly network: Pick<PeerNetwork, 'greet' | 'heardFrom' | 'askLeader' | 'listOldPods'>;
  readonly crypto: Crypto;
  readonly parseManifest: ParseManifest;
  readonly clock: Clock;
  readonly counters: Metrics;
  readonly version: string;
  /** The owners who must approve the first manifest, if the installation names any. */
  readonly firstOwners?: FirstOwners | undefined;
  /** The measured configuration. */
  readonly initdata: Uint8Array;
  /** The sealing provider's status; undefined if none is configured. */
  readonly sealing: () => SealingState | undefined;
  /** The floor keeper's status; undefined if none is configured. */
  readonly floor: () => FloorState | undefined;
  /** Requests a checkpoint of this replica's state; absent if no floor keeper is configured. */
  readonly raiseFloor?: (() => void) | undefined;
  /** Whether own evidence is simulated (I11). */
  readonly simulatedSelf: boolean;
}

/** Timeout of a read or write, after which the caller is told to try another replica. */
export const READ_MS = 5_000;
export const WRITE_MS = 15_000;

/** Returns the cluster, or throws a public error that explains why there is none. */
export function clusterOf(context: ServiceContext): Cluster {
  const { cluster, waiting } = context.replica;
  if (cluster?.engine.isStopped === true) {
    throw new PublicError('UNAVAILABLE', 'REPLICA_STOPPED', 'this replica is stopping');
  }
  if (context.replica.awaitsManifest) {
    const fields = { slot: context.slot, waitingFor: 'STATE_PENDING', slots: '' };
    throw new PublicError('UNAVAILABLE', 'NOT_FOUNDED', 'this replica has no state yet', fields);
  }
  if (cluster !== undefined) return cluster;
  const phase = context.replica.phase();
  const code = phase === 'sealed' ? 'SEALED' : 'NOT_FOUNDED';
  throw new PublicError('UNAVAILABLE', code, 'this replica belongs to no cluster', {
    slot: context.slot,
    waitingFor: waiting?.code ?? 'NOTHING',
    slots: waiting?.slots.join(',') ?? '',
  });
}

/** The state after everything that was acknowledged anywhere before this call (I5). */
export async function currentView(context: ServiceContext): Promise<StateView> {
  const cluster = clusterOf(context);
  await publicly(confirm(context, cluster, READ_MS));
  // Again, because a snapshot may have replaced the state meanwhile.
  clusterOf(context);
  return cluster.state.machine;
}

async function confirm(
  context: ServiceContext,
  cluster: Cluster,
  timeoutMs: number,
): Promise<void> {
  await cluster.engine.readBarrier({ timeoutMs });
  context.signing.confirmed(cluster);
}

/** The best available high-water mark, and whether a quorum confirmed it for this request. */
export interface BestMark {
  readonly highWaterMark: WireSigned<'mark'>;
  readonly highWaterMarkConfirmed: boolean;
}

/**
 * The current high-water mark if a quorum confirms it before the timeout, otherwise the last
 * confirmed one (I5, I6). Undefined before the first manifest or this replica's first read.
 *
 * @param timeoutMs how long to wait for the quorum
 */
export async function bestMark(
  context: ServiceContext,
  timeoutMs: number,
): Promise<BestMark | undefined> {
  const { cluster } = context.replica;
  if (cluster === undefined || cluster.state.machine.generation === 0) return undefined;
  const highWaterMarkConfirmed = await confirm(context, cluster, timeoutMs).then(
    () => true,
    (error: unknown) => {
      if (!(error instanceof ReplicaError)) throw error;
      return false;
    },
  );
  const highWaterMark = context.signing.confirmedMark(cluster);
  return highWaterMark && { highWaterMark, highWaterMarkConfirmed };
}

/** Converts the driver's errors to public errors. */
export async function publicly<Value>(promise: Promise<Value>): Promise<Value> {
  try {
    return await promise;
  } catch (error) {
    if (!(error instanceof ReplicaError)) throw error;
    const message = 'the cluster is unavailable; retry, or try another replica';
    throw new PublicError('UNAVAILABLE', error.code, message, {}, error);
  }
}

/** The bytes that a workload signs to prove possession of its key (proto/workload). */
export function possessionBytes(channelBinding: Uint8Array): Uint8Array {
  return new CanonicalWriter()
    .fixed(new TextEncoder().encode('witan/v1/possession'))
    .fixed(channelBinding)
    .finish();
}

export const clusterIdBytes = (cluster: Cluster): Uint8Array => fromHex(cluster.clusterId);

/** Identifies a caller by address, because new keys cost nothing. */
export function hostOf({ remoteAddress }: Pick<AttestedPeer<PeerClaims>, 'remoteAddress'>): string {
  return networkOf(remoteAddress.slice(0, remoteAddress.lastIndexOf(':')));
}

/** @throws PublicError NOT_A_MEMBER */
export function requireMember({ replica }: ServiceContext, peer: AttestedPeer<PeerClaims>): void {
  const members = replica.cluster?.members() ?? [];
  if (members.some(({ incarnation }) => incarnation === peer.spkiSha256)) return;
  const message = 'only cluster members may call this method';
  throw new PublicError('FAILED_PRECONDITION', 'NOT_A_MEMBER', message);
}
