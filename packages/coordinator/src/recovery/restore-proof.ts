/** Ranks an upload by the key that its sender proves. */
import { Secret, type Crypto } from '@witan/core';
import {
  isJwsValid,
  OWNERS_MAX,
  parseDetachedJws,
  restoreBytes,
  type FirstOwners,
} from '@witan/manifest';
import type { RestoreProof } from '@witan/protocol';
import { checkShare } from './collected-shares.ts';

/**
 * An upload never displaces one of a higher rank. Anybody can make up a backup and its shares, so a
 * share makes an `owner` only where the installation names no first owners.
 */
export const RANK = { anonymous: 0, shareholder: 1, owner: 2 } as const;
export type Rank = (typeof RANK)[keyof typeof RANK];

/** Wipes the proof's share. @throws KeysError KEYS_SHARE_* */
export function rankOf(
  proof: RestoreProof | undefined,
  firstOwners: FirstOwners | undefined,
  crypto: Crypto,
): Rank {
  if (proof === undefined) return RANK.anonymous;
  const share = Secret.take(proof.share);
  try {
    checkShare([proof.recoveryHeader], share);
  } finally {
    share.wipe();
  }
  if (firstOwners === undefined) return RANK.owner;
  const signatures = proof.signatures.slice(0, OWNERS_MAX).map((one) => parseDetachedJws(one));
  const isSigned = firstOwners.owners.some((owner) => {
    const jws = signatures.find((one) => one?.header.owner === owner.fingerprint);
    return jws !== undefined && isJwsValid(jws, owner, restoreBytes(proof.recoveryHeader), crypto);
  });
  return isSigned ? RANK.owner : RANK.shareholder;
}
