/** A replica's options and lifecycle phases. */
import type { ClusterId, Crypto, Epoch, Random, Secret, SlotName } from '@witan/core';
import type { StateMachineOptions } from '@witan/state-machine';
import type { Cluster } from './cluster.ts';
import type { PeerAppraisal } from './custody-types.ts';
import type { DurableLog } from './engine/storage/durable-log.ts';
import type { EngineTuning } from './engine/tuning.ts';
import type { PeerIdentity } from './identity.ts';
import type { PeerCalls, PeerSending } from './peer-calls.ts';
import type { SetManifest } from './recovery/next-manifests.ts';
import type { RecoveryPorts } from './recovery/ports.ts';
import type { FormerLogSource } from './recovery/reuse.ts';
import type { Scheduler } from './scheduler.ts';
import type { Keyring } from './seeds/keyring.ts';
import type { SeedBundle } from './seeds/seed-chain.ts';

/** The lifecycle phase of a replica. */
export type Phase =
  'discovering' | 'founded' | 'joining' | 'serving' | 'sealed' | 'removed' | 'stopped';

/** Dependencies and settings of `Replica`. */
export interface ReplicaOptions extends PeerSending, FormerLogSource {
  readonly self: PeerIdentity;
  /** Slot names of the measured configuration. */
  readonly slots: readonly SlotName[];
  /** Whether earlier incarnations of this slot left sealed state on disk. */
  readonly holdsSealedState: boolean;
  readonly peers: PeerCalls;
  /** Input to the decision which peers may receive secrets (I12). */
  readonly appraisal: PeerAppraisal;
  /** The owners' shares, former disks and the history key, for a full recovery. */
  readonly recovery: RecoveryPorts;
  readonly openKeyring: (seed: SeedBundle, clusterId: ClusterId, epoch: Epoch) => Keyring;
  readonly openDurableLog: (seed: SeedBundle, clusterId: ClusterId, epoch: Epoch) => DurableLog;
  readonly setManifest: SetManifest;
  /**
   * Claims a recovered epoch at the floor keeper before any request is served in it, so that only
   * one of two partitioned groups gets it. Rejects until the claim succeeds. Absent if the measured
   * configuration names no keeper.
   */
  readonly claimEpoch?: (cluster: Cluster) => Promise<void>;
  /** DER SubjectPublicKeyInfo of a seed's history key. */
  readonly historyPublicKey: (seed: Secret, clusterId: ClusterId) => Uint8Array;
  readonly crypto: Crypto;
  readonly random: Random;
  readonly machine: StateMachineOptions;
  readonly scheduler: Scheduler;
  /** For tests and simulations of membership, whose clusters never get a manifest. */
  readonly admitsBeforeManifest?: boolean;
  readonly tuning?: Partial<EngineTuning>;
  readonly onEvent: (event: string, fields: Readonly<Record<string, string | number>>) => void;
  readonly onChange: () => void;
  readonly fatal: (error: unknown) => void;
}
