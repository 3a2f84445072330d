/**
 * A state with real keys and signatures, for tests of what is built on it. Nothing shipped imports
 * this.
 */
export { approvalOf, nodeCrypto, parse, signWith } from '@witan/manifest/testing';
export { CLOCK_MS, jwsApproval, useVersion } from './approvals.ts';
export { largeSnapshot } from './large-state.ts';
export {
  applyNext,
  approvalFor,
  changeSlots,
  foundedState,
  historyKey,
  incarnationOf,
  issue,
  key,
  manifestBytes,
  newState,
  owner,
  reopened,
  reopenedWithout,
  restored,
  rotate,
  setManifest,
  type State,
} from './support.ts';
export { AuditArchive } from '../src/state/tables/audit-archive.ts';
export { AuditLog } from '../src/state/tables/audit-log.ts';
export { LeafWindow } from '../src/state/tables/leaf-window.ts';
export { certificateCountOf } from '../src/state/tables/rotations.ts';
export * from './revisions.ts';
export { RevisionStore } from './revision-store.ts';
export { RemovalTable } from '../src/state/tables/removal-table.ts';
