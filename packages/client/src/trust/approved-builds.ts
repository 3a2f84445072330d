/**
 * The Coordinator builds that a pod accepts, if its initdata names owners instead of builds. The
 * clients of one process share an instance, so that a retired build stays refused.
 */
import { isDeepStrictEqual } from 'node:util';
import { parseReferenceValues, type ReferenceValues } from '@witan/attestation';
import { CodedError, fromUtf8, JsonField, type ClusterId, type Crypto } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import {
  OWNERS_MAX,
  readFirstOwners,
  REFERENCE_VALUES_MAX,
  type Checkpoint,
  type ClusterBinding,
  type FirstOwners,
  type Floor,
} from '@witan/manifest';
import { ClientError } from '../errors.ts';

/** What a pod knows of its owners' decisions. */
export interface Approved {
  readonly coordinators: readonly ReferenceValues[];
  /** Who may approve the next manifest. Absent if nobody may. */
  readonly approvers?: FirstOwners | undefined;
  /** The history has to contain this transition. */
  readonly checkpoint?: Checkpoint | undefined;
  /** Later transitions have at least this epoch. */
  readonly checkpointEpoch?: number | undefined;
  readonly clusterId?: ClusterId | undefined;
}

export class ApprovedBuilds {
  #known: Approved;
  #needsHistory: boolean;
  #learned: Approved | undefined;
  /** The epoch of the last accepted loss that was followed. */
  #lossEpoch = 0;
  #issued: { readonly tag: string; readonly manifest: Uint8Array } | undefined;
  readonly #listeners = new Set<() => void>();

  constructor({ approvers, checkpoint, checkpointEpoch, clusterId }: ClusterBinding) {
    this.#known = { coordinators: [], approvers, checkpoint, checkpointEpoch, clusterId };
    this.#needsHistory = checkpoint !== undefined;
  }

  get known(): Approved {
    return this.#known;
  }

  /**
   * Whether a peer of a known build also has to show its history. Until the pod has a floor, only
   * that keeps it from a state before its measured checkpoint (I6).
   */
  get needsHistory(): boolean {
    return this.#needsHistory;
  }

  /** Only from a manifest under the pinned history key. Measured approvers may have left. */
  approversAt({ transitionHash }: Floor): FirstOwners | undefined {
    const { checkpoint, approvers } = this.#learned ?? {};
    return checkpoint?.transitionHash === transitionHash ? approvers : undefined;
  }

  /** The cluster whose owners approved the builds. They must not serve the pod for another one. */
  get clusterId(): ClusterId | undefined {
    return this.#known.clusterId;
  }

  /**
   * Adopts the manifest that an approved Coordinator has sent. An older state is ignored, because
   * the host can start an approved build on old disks.
   *
   * @param lossEpoch the epoch in which owners gave up newer state; each permits one step back
   * @throws ClientError CLIENT_MANIFEST_INVALID
   */
  learn(floor: Floor, manifest: Uint8Array, lossEpoch: number = 0): void {
    const { clusterId, generation, transitionHash } = floor;
    const approved = readApproved(manifest, nodeCrypto);
    const next = {
      ...approved,
      clusterId,
      checkpoint: { generation, transitionHash },
      checkpointEpoch: floor.epoch,
    };
    const isAfterLoss = lossEpoch > this.#lossEpoch && floor.epoch >= lossEpoch;
    if (isAfterLoss) this.#lossEpoch = lossEpoch;
    this.advance(next, isAfterLoss);
    if (this.#known.checkpoint?.transitionHash !== transitionHash) return;
    this.#needsHistory = false;
    this.#learned = next;
  }

  /** Keeps the manifest that came with a pod's credentials, for `confirm`. */
  remember(tag: string | undefined, manifest: Uint8Array): void {
    this.#issued = tag === undefined ? undefined : { tag, manifest };
  }

  /**
   * Moves the checkpoint to a later state whose tag shows the same owners and builds. A pod that
   * does not renew would otherwise accept a build that was added and retired meanwhile (I15).
   */
  confirm(floor: Floor, tag: string): void {
    const isLater = floor.generation > (this.#known.checkpoint?.generation ?? 0);
    if (isLater && tag === this.#issued?.tag) this.learn(floor, this.#issued.manifest);
  }

  /** Adopts what was verified, unless it is older or of another cluster. */
  advance(next: Approved, isAfterLoss: boolean = false): void {
    const { clusterId = next.clusterId, checkpoint } = this.#known;
    const isOlder = (next.checkpoint?.generation ?? 0) < (checkpoint?.generation ?? 0);
    if (clusterId !== next.clusterId || (isOlder && !isAfterLoss)) return;
    if (isDeepStrictEqual(next, this.#known)) return;
    this.#known = next;
    for (const listener of this.#listeners) listener();
  }

  /** @returns a function that removes the listener */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }
}

/**
 * Reads the Coordinators and the update rule of a trusted manifest. Other fields are ignored,
 * because the manifest may be large, and written for a later version than the pod's.
 *
 * @throws ClientError CLIENT_MANIFEST_INVALID
 */
export function readApproved(manifest: Uint8Array, crypto: Crypto): Approved {
  const refuse = ({ path, expected }: { path: string; expected: string }): ClientError =>
    new ClientError('CLIENT_MANIFEST_INVALID', { path, expected });
  try {
    const top = new JsonField(JSON.parse(fromUtf8(manifest)), '', refuse).object();
    const keys = top
      .required('owners')
      .list(0, OWNERS_MAX)
      .flatMap((item) => {
        const owner = item.object();
        const roles = owner.required('roles').list(0, OWNERS_MAX);
        return roles.some(({ value }) => value === 'update')
          ? [owner.field('publicKey').value]
          : [];
      });
    const rule = new JsonField(
      { keys, threshold: top.field('updateThreshold').value },
      'owners',
      refuse,
    );
    const coordinators = top.required('coordinators').list(1, REFERENCE_VALUES_MAX);
    return {
      coordinators: coordinators.map(({ value, path }) => parseReferenceValues(value, path)),
      approvers: keys.length === 0 ? undefined : readFirstOwners(rule, crypto),
    };
  } catch (cause) {
    const isMalformed = cause instanceof CodedError || cause instanceof SyntaxError;
    if (cause instanceof ClientError || !isMalformed) throw cause;
    throw new ClientError('CLIENT_MANIFEST_INVALID', {}, cause);
  }
}
