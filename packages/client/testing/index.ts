/** For tests of clients: attested servers over a cluster in memory, with faults to plant. */
export { TestLog, type ApprovedChange } from './audit.ts';
export { TestCluster } from './cluster.ts';
export { COORDINATOR, makeHardware, type Hardware, type Launch } from './hardware.ts';
export { LongHistory } from './long-history.ts';
export { Loss } from './loss.ts';
export type { Faults, TestReplica } from './replica.ts';
export { Fixture, WORKLOAD, makeOwner, type Owner } from './fixture.ts';
export { TrustCache } from '../src/workload/known-trust.ts';
export { GetStatusResponse_Phase } from '@witan/protocol';
