/** Approvals that owners signed separately with `witan approve --out`. */
import { decodeTextFile, findCompactToken, utf8 } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import {
  approvalRule,
  checkApproval,
  parseDetachedJws,
  scopeOf,
  signersLike,
  type Approval,
  type ValidatedManifest,
} from '@witan/manifest';
import { CliError } from '../errors.ts';
import { readInput } from '../files.ts';

type Manifest = ValidatedManifest;

const JWS_PARTS = 3;

/** An approval with the owner's name. */
export interface GivenApproval {
  readonly name: string;
  readonly approval: Approval;
}

/** @throws CliError CLI_APPROVAL_UNREADABLE, and of files */
export async function readApprovals(paths: readonly string[]): Promise<readonly ApprovalFile[]> {
  return await Promise.all(
    paths.map(async (path) => {
      const text = decodeTextFile(await readInput(path, 'approval')) ?? '';
      const signature = utf8(findCompactToken(text, JWS_PARTS) ?? '');
      const owner = parseDetachedJws(signature)?.header.owner;
      if (owner === undefined) {
        const fields = {
          path,
          expected: 'HEADER..SIGNATURE, a detached JWS',
          found: 'other bytes',
        };
        throw new CliError('CLI_APPROVAL_UNREADABLE', {
          fields,
        });
      }
      return { path, approval: { ownerFingerprint: owner, signature } };
    }),
  );
}

/** An approval and where it was read. */
export interface ApprovalFile {
  readonly path: string;
  readonly approval: Approval;
}

/**
 * Checks locally that each approval is from an authorized owner and covers this content. The leader
 * checks expiry (I5).
 * @throws ManifestError that names the file
 */
export function checkGiven(
  read: readonly ApprovalFile[],
  content: Uint8Array,
  active: Manifest,
  isFirst: boolean,
): readonly GivenApproval[] {
  return read.map(({ path, approval }) => {
    const signers =
      scopeOf({ approvals: [approval] }) === undefined
        ? active
        : signersLike(active, read[0]?.approval.ownerFingerprint);
    const rules = { active: signers, isFirst, crypto: nodeCrypto };
    return { name: checkApproval(approval, content, rules, path).name, approval };
  });
}

/** @throws CliError CLI_THRESHOLD_NOT_MET if there are too few distinct owners */
export function refuseTooFew(owners: readonly string[], active: Manifest): void {
  const { threshold: expected } = approvalRule(signersLike(active, owners[0]));
  const found = new Set(owners).size;
  if (found >= expected) return;
  const fields = { expected, found };
  throw new CliError('CLI_THRESHOLD_NOT_MET', { fields });
}
