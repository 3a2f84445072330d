/** Checks whether a first owner has signed an upload. */
import type { Crypto } from '@witan/core';
import {
  isJwsValid,
  OWNERS_MAX,
  parseDetachedJws,
  restoreBytes,
  type FirstOwners,
} from '@witan/manifest';
import type { RestoreProof } from '@witan/protocol';

/** An installation without first owners belongs to its first caller, so any proof is valid. */
export function isValidProof(
  proof: RestoreProof,
  firstOwners: FirstOwners | undefined,
  crypto: Crypto,
): boolean {
  if (firstOwners === undefined) return true;
  const signatures = proof.signatures.slice(0, OWNERS_MAX).map((one) => parseDetachedJws(one));
  return firstOwners.owners.some((owner) => {
    const jws = signatures.find((one) => one?.header.owner === owner.fingerprint);
    return jws !== undefined && isJwsValid(jws, owner, restoreBytes(proof.backupId), crypto);
  });
}
