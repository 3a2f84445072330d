/**
 * The dependencies of full recovery: the owners' shares, the disks of earlier incarnations, the
 * history key, and calls to the other replicas. See docs/development/decisions.md.
 */
import type { ClusterId, Epoch, IncarnationId, Secret, Sha256Hex, SlotName } from '@witan/core';
import type { Recovery, SignedRecovery } from '@witan/manifest';
import type { StateView } from '@witan/state-machine';
import type { CustodyRefusal, CustodyRules, Receiver } from '../custody-types.ts';
import type { DurableState } from '../engine/storage/durable-records.ts';
import type { Answer, PeerIdentity } from '../identity.ts';
import type { Keyring } from '../seeds/keyring.ts';
import type { SeedBundle } from '../seeds/seed-chain.ts';
import type { ShareAuthorisation } from './authorisations.ts';
import type { Authorisation, LogExtent } from './decide-recovery.ts';
import type { ReadFloorKeeper } from './floor-keeper.ts';
import type { NextManifest } from './next-manifests.ts';

/** The number of collected shares. */
export interface ShareCount {
  readonly received: number;
  /** 0 where no recovery header is known. */
  readonly threshold: number;
  /** Fingerprints of owners whose share is here, and of those whose is not. */
  readonly owners: readonly Sha256Hex[];
  readonly missing: readonly Sha256Hex[];
}

/**
 * Collects shares over the recovery headers that are known. Nothing in a header is trusted before
 * the seed opens and, with it, a disk.
 */
export interface RecoveryShares {
  /** Adds a header from a disk or a peer. Ignores it if it is malformed or exceeds the limit. */
  learn(header: Uint8Array): void;
  headers(): readonly Uint8Array[];
  /**
   * Adds a share. Idempotent.
   *
   * @param share as decrypted by its owner; see `keys`, encodeShare
   * @returns its owner
   * @throws KeysError KEYS_SHARE_* for an invalid share, without changing anything
   */
  add(share: Secret): { readonly owner: Sha256Hex; readonly clusterId: ClusterId };
  /** The cluster that a share names. @throws KeysError KEYS_SHARE_MALFORMED */
  clusterOf(share: Secret): ClusterId;
  /** Only `Custody` may pass these on (I12). */
  shares(): readonly Secret[];
  count(): ShareCount;
  /**
   * The reconstructed seeds: one for each header with enough shares. There are several if a host
   * forged a header; the real seed is the one that decrypts a disk. Returns the same array until
   * the seeds change. The collector owns their bytes.
   */
  seeds(): readonly PossibleSeed[];
  /**
   * The set of shares that reconstructs this seed. Only authorisations submitted with these exact
   * shares count: a forged header can name any owner, but its shares yield another seed.
   *
   * @returns undefined while no set of shares reconstructs it
   */
  authorisers(seed: Secret): OpeningShares | undefined;
  /** Zeroes the collected secrets. */
  wipe(): void;
}

/** Shares that open a seed. */
export interface OpeningShares {
  readonly threshold: number;
  /** SHA-256 of each share as it was submitted. */
  readonly digests: readonly Sha256Hex[];
}

/** A candidate seed. It is confirmed when it decrypts a disk. */
export interface PossibleSeed {
  /** One seed alone, of whatever number. */
  readonly seed: Secret;
  readonly clusterId: ClusterId;
}

/** The log of an earlier incarnation, opened with the seed: authentic, but perhaps old (I4). */
export interface OpenedLog {
  readonly incarnation: IncarnationId;
  readonly clusterId: ClusterId;
  readonly epoch: Epoch;
  readonly state: DurableState;
  /** All seeds used for or found in the log, which names the previous ones. */
  readonly seed: SeedBundle;
  /** Decrypts the log's contents. Not shared with other logs. */
  readonly keyring: Keyring;
  /** Set for a backup, whose `incarnation` identifies the file. */
  readonly isBackup?: boolean;
}

/** A backup that an owner has uploaded. */
export interface BackupLog {
  readonly claim: ClaimedLog;
  /** @returns undefined if the seed does not decrypt and authenticate it */
  open(seed: SeedBundle): OpenedLog | undefined;
}

/** A disk's plaintext metadata. The host controls it, so it is informational only. */
export interface ClaimedLog {
  readonly held: LogExtent;
  /** Empty where there is none. */
  readonly header: Uint8Array;
}

/** The journals that earlier incarnations of this slot left on disk. */
export interface PreviousJournals {
  /** Unreadable ones are left out, and reported as events. */
  claims(): Promise<readonly ClaimedLog[]>;
  /** Those that open with this seed; others are left out, and reported as events. */
  open(seed: SeedBundle): Promise<readonly OpenedLog[]>;
}

/** The call with which replicas without a working cluster exchange recovery notices. */
export interface RecoveryCalls {
  /** @param receiver the incarnation that may have the notice: it holds secrets (I1) */
  recover(
    slot: SlotName,
    receiver: IncarnationId,
    notice: RecoveryNotice,
  ): Promise<Answer<RecoveryNotice>>;
}

/** The part of `Custody` that a recovery uses. */
export interface RecoveryCustody {
  readonly boundTo: ClusterId | undefined;
  mayBind(clusterId: ClusterId): boolean;
  bind(clusterId: ClusterId): boolean;
  refusal(peer: Receiver, rules: CustodyRules): CustodyRefusal | undefined;
  isBoundTwin(peer: Receiver): boolean;
  noticeFor(peer: Receiver, notice: RecoveryNotice, rules: CustodyRules): RecoveryNotice;
}

/** The external dependencies of full recovery. */
export interface RecoveryPorts {
  readonly shares: RecoveryShares;
  readonly disks: PreviousJournals;
  /**
   * Candidate seeds from a sealing provider, if there is one. Returns the same array until they
   * change; the provider owns their bytes. Never rejects.
   *
   * @param bind must return true before the provider is asked for that cluster's seed (I12)
   */
  readonly providerSeeds?: (
    bind: (clusterId: ClusterId) => boolean,
  ) => Promise<readonly PossibleSeed[]>;
  /** Absent where the measured configuration names no floor keeper. Never rejects. */
  readonly floorKeeper?: ReadFloorKeeper;
  /** Whether the measured configuration forbids serving this state's cluster (I12). */
  readonly isForeign?: (view: Pick<StateView, 'clusterId' | 'transitions'>) => boolean;
  /** Signs with the history key of the active seed. */
  readonly sign: (seed: SeedBundle, recovery: Recovery) => SignedRecovery;
  /** The wall clock, for the record. Informative. */
  readonly nowMs: () => number;
}

/** The source of the seed in a recovery. */
export type SeedSource = 'memory' | 'shares' | 'provider';

/**
 * The message that replicas without a working cluster exchange. It may contain shares and the seed,
 * so it is sent only as `Custody.noticeFor` returns it (I12).
 */
export interface RecoveryNotice {
  readonly self: PeerIdentity;
  /** Absent while the sender is bound to no cluster, and in builds that predate binding. */
  readonly boundTo?: ClusterId | undefined;
  /** Whether `held` was read with the seed; otherwise it is what the disk claims. */
  readonly opened: boolean;
  readonly held: readonly LogExtent[];
  readonly headers: readonly Uint8Array[];
  readonly shares: readonly Secret[];
  readonly authorisations: readonly ShareAuthorisation[];
  readonly nextManifests: readonly NextManifest[];
  /** See `RecoveryReport.promised`. */
  readonly promised: Epoch;
  readonly seed?: {
    readonly seed: Secret;
    readonly clusterId: ClusterId;
    readonly source: SeedSource;
  };
}

/** An owner's authorisation of a recovery, with the share that proves it. */
export interface ShareSubmission {
  readonly share: Secret;
  readonly floor: Authorisation['floor'];
  readonly acceptMissing: readonly SlotName[];
  /** The owner accepts only certain machines, so a twin on another one must get no secret. */
  readonly noForwarding?: boolean;
  /** A manifest to activate during recovery, replacing the previous one. */
  readonly nextManifest?: NextManifest | undefined;
}
