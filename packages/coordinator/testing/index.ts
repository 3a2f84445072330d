/** Parts that benchmarks and tests of other packages run or read by themselves. */
export { type PeerConnection } from '../src/peers/attested-peers.ts';
export { originOf } from '../src/peers/lanes.ts';
export { PeerNetwork, type NetworkOptions } from '../src/peers/network.ts';
export { sendSnapshot, type SnapshotOutOptions } from '../src/peers/snapshot-out.ts';
export { raftStreams, type RaftMember } from '../src/services/peer/raft-streams.ts';
export { trustVersion } from '../src/services/trust/revocations.ts';
export { credentialsTag } from '../src/services/trust/update-scope.ts';
export { nodeScheduler } from '../src/scheduler.ts';
export { startTransitServer, type TransitFault, type TransitServer } from './transit-server.ts';
export { createKeyring, generationsOf } from '../src/storage/keyring.ts';
export { readSummaryUnverified } from '../src/storage/former-log.ts';
export { startNode, type CoordinatorNode } from '../src/node.ts';
export type { KeyWrapper } from '../src/sealing/envelope.ts';
export { decodeOwner } from '../src/storage/journal-owner.ts';
export { VolumeAuthority, type AuthorityOptions } from './volume-authority.ts';
export { refusalOf, VolumePod, type Disk } from './volume-pod.ts';
