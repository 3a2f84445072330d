/**
 * The owners who must have approved a cluster's first manifest, as measured into pods and
 * Coordinators (I12).
 *
 * Only the first transition identifies whose cluster it is. Whoever sets the first manifest can
 * deal themselves shares of the seed, and can later hand the cluster over to any public keys, so
 * neither the owners that a manifest lists nor approvals of later manifests prove anything.
 */
import { sha256Hex, toHex, type ClusterId, type Crypto, type JsonField } from '@witan/core';
import { approvalBytes, checkSignature, type Approval } from '../approvals/approvals.ts';
import { decodeOwnerKey } from '../document/public-key.ts';
import type { Owner } from '../document/types.ts';
import { ManifestError } from '../errors.ts';
import { OWNERS_MAX } from '../limits.ts';
import { NO_TRANSITION } from '../records.ts';
import type { Transition } from './transition.ts';

/** The member `firstOwners` of initdata. */
export interface FirstOwnersJson {
  /** Public keys as in a manifest: PEM, or JWK objects. */
  readonly keys: readonly unknown[];
  readonly threshold: number;
}

/** Validated first owners. */
export interface FirstOwners {
  /** Distinct keys, each named by its fingerprint. */
  readonly owners: readonly Owner[];
  /** From 1 to the number of owners. */
  readonly threshold: number;
}

/** Reads `FirstOwnersJson` with at most `OWNERS_MAX` keys. @throws the error that `field` makes */
export function readFirstOwners(field: JsonField, crypto: Pick<Crypto, 'hash'>): FirstOwners {
  const object = field.object(['keys', 'threshold']);
  const keys = object.required('keys');
  const owners = keys.list(1, OWNERS_MAX).map((key) => ownerOf(key, crypto));
  if (new Set(owners.map(({ fingerprint }) => fingerprint)).size < owners.length) {
    throw keys.invalid('distinct keys', 'a key twice');
  }
  return { owners, threshold: object.required('threshold').integer(1, owners.length) };
}

function ownerOf(key: JsonField, crypto: Pick<Crypto, 'hash'>): Owner {
  try {
    const { kind, der } = decodeOwnerKey(key);
    const fingerprint = sha256Hex(toHex(crypto.hash('sha256', der)));
    return { name: fingerprint, keyKind: kind, publicKey: der, fingerprint, roles: ['update'] };
  } catch (error) {
    if (!(error instanceof ManifestError)) throw error;
    throw key.invalid(String(error.fields['expected']), 'another value');
  }
}

/**
 * Counts the first owners who approved a manifest as the first one of this very cluster. Approvals
 * by other keys are ignored. Expiry is not checked: it limits when an approval can be submitted.
 */
export function countFirstApprovals(
  owners: FirstOwners,
  clusterId: ClusterId,
  first: Pick<Transition, 'manifestDigest' | 'approvals'>,
  crypto: Crypto,
): number {
  return countApprovals(owners, { ...first, clusterId, previous: NO_TRANSITION }, crypto);
}

/** Counts the given owners who approved a transition, in the same way. */
export function countApprovals(
  { owners }: FirstOwners,
  transition: Pick<Transition, 'clusterId' | 'previous' | 'manifestDigest' | 'approvals'>,
  crypto: Crypto,
): number {
  const { clusterId, previous, manifestDigest, approvals } = transition;
  const content = approvalBytes({ clusterId, previousTransition: previous, manifestDigest });
  return owners.filter((owner) => {
    const approval = approvals.find((one) => one.ownerFingerprint === owner.fingerprint);
    return approval !== undefined && isValid(approval, owner, content, crypto);
  }).length;
}

/** Whether any one of them signed the content. */
export function isSignedByFirstOwner(
  { owners }: FirstOwners,
  approval: Approval,
  content: Uint8Array,
  crypto: Crypto,
): boolean {
  const owner = owners.find(({ fingerprint }) => fingerprint === approval.ownerFingerprint);
  return owner !== undefined && isValid(approval, owner, content, crypto);
}

function isValid(approval: Approval, owner: Owner, content: Uint8Array, crypto: Crypto): boolean {
  try {
    checkSignature({ approval, owner, content, path: '', use: 'witan-approval+jws' }, { crypto });
    return true;
  } catch (error) {
    if (!(error instanceof ManifestError)) throw error;
    return false;
  }
}
