/** Texts that an owner leaves in Kubernetes for later commands. The host cannot change them. */
import { fromUtf8, utf8 } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import { isJwsValid, jwsAlgorithmOf, parseDetachedJws } from '@witan/manifest';
import type { ValidatedManifest } from '@witan/manifest';
import type { Signer } from '../owner-keys/signer.ts';

/** A text, and the context in which its signature is valid. */
export interface Statement {
  readonly purpose: 'installation' | 'helm-release';
  readonly clusterId: string;
  readonly text: string;
}

/** The header requires an expiry. This one has passed, so no Coordinator accepts the signature. */
const EXPIRED_SECONDS = 1;

/** @returns a detached JWS */
export async function signStatement(signer: Signer, statement: Statement): Promise<string> {
  const header = {
    algorithm: jwsAlgorithmOf(signer.kind),
    expiresSeconds: EXPIRED_SECONDS,
    owner: signer.fingerprint,
    use: 'witan-approval+jws',
  } as const;
  return fromUtf8(await signer.sign(header, contentOf(statement)));
}

/** Whether an owner who may update the manifest has signed the statement. */
export function isSignedByOwner(
  { owners }: ValidatedManifest,
  statement: Statement,
  signature: string,
): boolean {
  const jws = parseDetachedJws(utf8(signature));
  const owner = owners.find(({ fingerprint }) => fingerprint === jws?.header.owner);
  if (jws === undefined || owner?.roles.includes('update') !== true) return false;
  return isJwsValid(jws, owner, contentOf(statement), nodeCrypto);
}

/** The label keeps it apart from everything else that owners sign. */
function contentOf({ purpose, clusterId, text }: Statement): Uint8Array {
  const digest = Buffer.from(nodeCrypto.hash('sha256', utf8(text))).toString('hex');
  return utf8(`witan/statement/v1 ${purpose} ${clusterId} ${digest}`);
}
