/** The parts of the benchmark that its tests and the chaos suite use. */
export { startEtcd, etcdVersion, type EtcdLocation, type EtcdSystem } from './etcd-system.ts';
export { PATHS } from './grpc/etcd-wire.ts';
export { GrpcClient } from './grpc/grpc-client.ts';
export { putRequest } from './scenarios/load.ts';
export { Members } from './members.ts';
export { median, percentile } from './numbers.ts';
export { judge, type Measured, type Verdict } from './targets.ts';
