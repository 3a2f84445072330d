/** The signed content of a scoped approval. See docs/security/deploy-keys.md. */
import { field, type ClusterId, type Epoch, type Sha256Hex } from '@witan/core';
import { ManifestError } from '../errors.ts';
import { APPROVAL_BYTES_MAX } from '../limits.ts';
import { decodeRecord, labelled } from '../records.ts';

/** The change of one scope, which stays valid while other applications change. */
export interface ScopeStatement {
  readonly clusterId: ClusterId;
  readonly epoch: Epoch;
  /** The last generation that owners signed as a whole. */
  readonly anchor: number;
  /** Digest of the owners, their thresholds and the Coordinators. */
  readonly authority: Sha256Hex;
  readonly scope: string;
  /** Hash of the last transition that could change the scope, or who may sign for it. */
  readonly base: Sha256Hex;
  /** Digest of the scope's new entries, and of what they newly share with other workloads. */
  readonly part: Sha256Hex;
}

const STATEMENT = labelled<ScopeStatement>('witan/scope/v1', {
  clusterId: field.clusterId,
  epoch: field.epoch,
  anchor: field.u64,
  authority: field.digest,
  scope: field.text(63),
  base: field.digest,
  part: field.digest,
});

export function statementBytes(statement: ScopeStatement): Uint8Array {
  return field.encode(STATEMENT, statement);
}

/** @returns undefined for any other content */
export function readStatement(content: Uint8Array): ScopeStatement | undefined {
  try {
    return decodeRecord('statement', content, APPROVAL_BYTES_MAX, STATEMENT.read);
  } catch (error) {
    if (!(error instanceof ManifestError)) throw error;
    return undefined;
  }
}
