/** Free ports and etcd servers, for tests that need no development cluster. */
export { EtcdCluster, isEtcdInstalled } from './etcd-cluster.ts';
export { launchEtcd, loopbackMembers, type EtcdMember } from './etcd.ts';
export { freePorts } from './ports.ts';
