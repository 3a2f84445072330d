/** Checks locally that every key belongs to an authorized owner and that the threshold is met. */
import type { Sha256Hex } from '@witan/core';
import {
  approvalRule,
  jwsAlgorithmOf,
  signersLike,
  withStatement,
  type Approval,
  type Owner,
  type ValidatedManifest,
} from '@witan/manifest';
import { CliError } from '../errors.ts';
import type { Signer } from '../owner-keys/signer.ts';

/** A key that may approve. */
export interface OwnerKey {
  readonly name: string;
  readonly fingerprint: Sha256Hex;
  readonly keyKind: Owner['keyKind'];
  readonly signer: Signer;
}

/** The change to approve, and whether other owners may approve later. */
export interface OwnerKeysFor {
  readonly action?: 'update' | 'membership';
  readonly othersFollow?: boolean;
  /** Also accepts the deploy keys of one application, without any owner's key. */
  readonly deployers?: boolean;
}

/** Lifetime of an approval that is sent immediately. */
const EXPIRES_SECONDS = 3600;

/**
 * @param active the manifest whose owners decide
 * @throws CliError CLI_KEY_NOT_AN_OWNER, CLI_THRESHOLD_NOT_MET
 */
export function ownersOf(
  signers: readonly Signer[],
  manifest: ValidatedManifest,
  { action = 'update', othersFollow = false, deployers = false }: OwnerKeysFor = {},
): readonly OwnerKey[] {
  const active = deployers ? signersLike(manifest, signers[0]?.fingerprint) : manifest;
  const { role, threshold } = approvalRule(active, action);
  const keys = new Map<string, OwnerKey>();
  for (const signer of signers) {
    const { fingerprint, source: path } = signer;
    const owner = active.owners.find((item) => item.fingerprint === fingerprint);
    if (owner?.roles.includes(role) !== true) {
      const able = active.owners.filter(({ roles }) => roles.includes(role));
      const expected = able.map(({ name, fingerprint: id }) => `${name} ${id}`).join(', ');
      const fields = { path, role, expected, found: fingerprint };
      throw new CliError(
        'CLI_KEY_NOT_AN_OWNER',
        'this key does not belong to an owner who may approve this change',
        { fields },
      );
    }
    const { name, keyKind } = owner;
    keys.set(fingerprint, { name, fingerprint, keyKind, signer });
  }
  if (keys.size < threshold && !othersFollow) {
    const fields = { expected: threshold, found: keys.size };
    throw new CliError('CLI_THRESHOLD_NOT_MET', { fields });
  }
  return [...keys.values()];
}

/**
 * Signs an approval of the content with each key.
 * @param lastsSeconds lifetime of the approvals; default one hour
 */
export function approveWith(
  keys: readonly OwnerKey[],
  content: Uint8Array,
  lastsSeconds: number = EXPIRES_SECONDS,
): Promise<readonly Approval[]> {
  const expiresSeconds = Math.floor(Date.now() / 1000) + lastsSeconds;
  return Promise.all(
    keys.map(async ({ fingerprint: owner, keyKind, signer }): Promise<Approval> => {
      const algorithm = jwsAlgorithmOf(keyKind);
      const header = { algorithm, expiresSeconds, owner, use: 'witan-approval+jws' } as const;
      const signature = withStatement(await signer.sign(header, content), content);
      return { ownerFingerprint: owner, signature };
    }),
  );
}
