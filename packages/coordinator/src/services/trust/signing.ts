/**
 * Signs with the cluster's keys. They derive from the active seed, and are cached until the cluster
 * or the seed changes.
 */
import { bytesEqual, type Clock, type SlotName } from '@witan/core';
import {
  deriveHistorySigningKey,
  loadCertificateAuthority,
  signP256,
  spkiOf,
  type CertificateAuthority,
} from '@witan/keys';
import {
  backupPrefix,
  highWaterMarkBytes,
  floorCheckpointBytes,
  recoveryBytes,
  transitionBytes,
  type BackupHeader,
  type HighWaterMark,
  type FloorCheckpoint,
  type SignedFloorCheckpoint,
  type SignedRecovery,
  type SignedTransition,
} from '@witan/manifest';
import type { Cluster } from '@witan/replica';
import { activeMeshCa } from '@witan/state-machine';
import { seedInUse } from '../../commands/authorities.ts';
import { held, meshCaKeyOf } from '../../commands/key-seeds.ts';
import { seedOf } from '../../commands/seed-parts.ts';

/** A record's canonical bytes under the field `Name`, and the signature over them. */
export type WireSigned<Name extends string> = Readonly<Record<Name | 'signature', Uint8Array>>;

interface Keys {
  readonly cluster: Cluster;
  /** Number of the seed that the history key derives from. */
  readonly seedNumber: number;
  readonly history: ReturnType<typeof deriveHistorySigningKey>;
  meshCa: CertificateAuthority | undefined;
}

export class Signing {
  readonly #clock: Clock;
  #keys: Keys | undefined;
  /** The mark that a quorum confirmed last, and of which cluster. */
  #confirmed: { readonly cluster: Cluster; readonly mark: HighWaterMark } | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The state, and the head of its log: one signature binds both (I6). */
  mark(cluster: Cluster): WireSigned<'mark'> {
    return this.#signMark(cluster, this.#markOf(cluster));
  }

  /** Records that a quorum has just confirmed that the local state is current (I5). */
  confirmed(cluster: Cluster): void {
    if (cluster.state.machine.generation === 0) return;
    this.#confirmed = { cluster, mark: this.#markOf(cluster) };
  }

  /** @returns undefined where a quorum never confirmed one here */
  confirmedMark(cluster: Cluster): WireSigned<'mark'> | undefined {
    if (this.#confirmed?.cluster !== cluster) return undefined;
    return this.#signMark(cluster, this.#confirmed.mark);
  }

  /** The signed checkpoint of the local state, for the floor keeper. */
  keptMark(cluster: Cluster, writtenBy: SlotName): SignedFloorCheckpoint {
    const recovery = cluster.state.machine.recoveryHead;
    return this.signKept(cluster, { mark: this.#markOf(cluster), recovery, writtenBy });
  }

  signKept(cluster: Cluster, kept: FloorCheckpoint): SignedFloorCheckpoint {
    return { kept, signature: signP256(this.#keysOf(cluster).history, floorCheckpointBytes(kept)) };
  }

  /**
   * Signs a recovery record with the active history key, for clients that do not get the earlier
   * keys. The record's hash is unchanged.
   */
  recovery(cluster: Cluster, { recovery }: SignedRecovery): WireSigned<'recovery'> {
    const bytes = recoveryBytes(recovery);
    return { recovery: bytes, signature: signP256(this.#keysOf(cluster).history, bytes) };
  }

  /** The signed header of a backup file. */
  backupPrefix(
    cluster: Cluster,
    facts: Omit<BackupHeader, 'timeMs' | 'historyPublicKey'>,
  ): Uint8Array {
    const { history } = this.#keysOf(cluster);
    const header = { ...facts, timeMs: this.#clock.now(), historyPublicKey: spkiOf(history) };
    return backupPrefix(header, (bytes) => signP256(history, bytes));
  }

  /** The mesh CA in use; undefined before the first manifest. */
  meshCa(cluster: Cluster): CertificateAuthority | undefined {
    const keys = this.#keysOf(cluster);
    const view = cluster.state.machine;
    const { meshCaCertificate } = view;
    if (meshCaCertificate === undefined) return undefined;
    if (keys.meshCa === undefined || !bytesEqual(keys.meshCa.certificateDer, meshCaCertificate)) {
      const key = held(meshCaKeyOf((number) => seedOf(cluster, number), view, activeMeshCa(view)));
      keys.meshCa = loadCertificateAuthority(key, meshCaCertificate);
    }
    return keys.meshCa;
  }

  #markOf({ state }: Cluster): HighWaterMark {
    const { machine } = state;
    return { ...machine.floor(), timeMs: this.#clock.now(), log: machine.log.head() };
  }

  #signMark(cluster: Cluster, of: HighWaterMark): WireSigned<'mark'> {
    const mark = highWaterMarkBytes(of);
    return { mark, signature: signP256(this.#keysOf(cluster).history, mark) };
  }

  #keysOf(cluster: Cluster): Keys {
    const seedNumber = cluster.state.machine.rotations.seeds.number;
    const known = this.#keys;
    if (known?.cluster === cluster && known.seedNumber === seedNumber) return known;
    const seed = seedInUse((number) => seedOf(cluster, number), seedNumber);
    const history = deriveHistorySigningKey(seed, cluster.clusterId);
    this.#keys = { cluster, seedNumber, history, meshCa: undefined };
    return this.#keys;
  }
}

export function transitionToWire(signed: SignedTransition): WireSigned<'transition'> {
  return { transition: transitionBytes(signed.transition), signature: signed.signature };
}

export function recoveryToWire(signed: SignedRecovery): WireSigned<'recovery'> {
  return { recovery: recoveryBytes(signed.recovery), signature: signed.signature };
}
