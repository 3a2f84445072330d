/** The append-only Merkle log: hashing, the log, and checking its proofs. */
export { emptyRoot, leafHash, nodeHash, rootOfFrontier } from './hashing.ts';
export { MERKLE_HASH_BYTES } from '../records.ts';
export { LOG_LIMITS, MerkleLog, type LogLimits } from './merkle-log.ts';
export {
  MERKLE_PROOF_HASHES_MAX,
  verifyConsistency,
  verifyFrontier,
  verifyInclusion,
  type TreeHead,
} from './proofs.ts';
export * from './sparse-tree.ts';
