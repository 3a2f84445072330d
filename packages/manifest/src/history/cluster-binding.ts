/** The measured settings that tell a pod's own cluster from other genuine ones (I12). */
import {
  clusterId,
  sha256Hex,
  type ClusterId,
  type Crypto,
  type JsonField,
  type JsonFields,
  type Sha256Hex,
} from '@witan/core';
import { GENERATION_MAX } from '../limits.ts';
import { readFirstOwners, type FirstOwners } from './first-owners.ts';

/** A transition of a cluster's history. */
export interface Checkpoint {
  readonly generation: number;
  readonly transitionHash: Sha256Hex;
}

/** A cluster has to satisfy every member that is present. With none, any cluster is accepted. */
export interface ClusterBinding {
  readonly firstOwners?: FirstOwners;
  readonly clusterId?: ClusterId;
  /** The cluster's root certificate, or an earlier one that leads to it by signed links. */
  readonly rootCertificatePem?: string;
  /** Owners whose signatures, or whose successors' signatures, approve Coordinator builds. */
  readonly approvers?: FirstOwners;
  /** Only this manifest and its successors approve builds. */
  readonly checkpoint?: Checkpoint;
  /** The cluster's epoch at the checkpoint. Older initializers ignore it. */
  readonly checkpointEpoch?: number;
}

/**
 * @param settings the member `coordinator` of a workload's settings
 * @throws the error that `settings` makes
 */
export function readClusterBinding(
  settings: JsonFields,
  crypto: Pick<Crypto, 'hash'>,
): ClusterBinding {
  const owners = settings.optional('firstOwners');
  const id = settings.optional('clusterId');
  const root = settings.optional('rootCertificatePem');
  const approvers = settings.optional('approvers');
  const checkpoint = settings.optional('checkpoint');
  const epoch = settings.optional('checkpointEpoch');
  return {
    ...(owners && { firstOwners: readFirstOwners(owners, crypto) }),
    ...(id && { clusterId: clusterId(hexOf(id)) }),
    ...(root && { rootCertificatePem: root.string() }),
    ...(approvers && { approvers: readFirstOwners(approvers, crypto) }),
    ...(checkpoint && { checkpoint: readCheckpoint(checkpoint) }),
    ...(epoch && { checkpointEpoch: epoch.integer(1, Number.MAX_SAFE_INTEGER) }),
  };
}

function readCheckpoint(field: JsonField): Checkpoint {
  const object = field.object(['generation', 'transitionHash']);
  return {
    generation: object.required('generation').integer(1, GENERATION_MAX),
    transitionHash: sha256Hex(hexOf(object.required('transitionHash'))),
  };
}

function hexOf(field: JsonField): string {
  if (/^[0-9a-f]{64}$/.test(field.string())) return field.string();
  throw field.invalid('64 hex digits');
}
