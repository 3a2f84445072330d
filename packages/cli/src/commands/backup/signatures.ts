/** Signs an upload with every given key, since any of them may be one of `install --owner`. */
import { ownerKeyKindOf, signJws, spkiFingerprint, spkiOf } from '@witan/keys';
import { jwsAlgorithmOf, restoreBytes, type ApprovalHeader } from '@witan/manifest';
import type { CommandContext } from '../../context.ts';
import { openSigners, type Signer } from '../../owner-keys/signer.ts';
import { readShareKey } from '../../shares/given-shares.ts';
import type { RecoverOptions } from '../../recovery/recover.ts';

/** @returns a detached JWS for each key */
export async function signUpload(
  context: CommandContext,
  { key: paths = [], ownerKey = [] }: RecoverOptions,
  backupId: Uint8Array,
): Promise<readonly Uint8Array[]> {
  const content = restoreBytes(backupId);
  const signatures: Uint8Array[] = [];
  for (const path of paths) {
    const key = await readShareKey(context, path);
    const owner = { kind: ownerKeyKindOf(key), fingerprint: spkiFingerprint(spkiOf(key)) };
    signatures.push(await signJws(key, headerOf(owner), content));
  }
  for (const signer of await openSigners(context, ownerKey)) {
    signatures.push(await signer.sign(headerOf(signer), content));
  }
  return signatures;
}

/** The header requires an expiry. This one has passed, so the signature approves no change. */
function headerOf({ kind, fingerprint }: Pick<Signer, 'kind' | 'fingerprint'>): ApprovalHeader {
  const algorithm = jwsAlgorithmOf(kind);
  return { algorithm, expiresSeconds: 1, owner: fingerprint, use: 'witan-approval+jws' };
}
