/** The parts of the benchmark that its tests and the chaos suite use. */
export { etcdVersion } from './etcd-system.ts';
export { nowMs, waitUntilHealthy, type Subject } from './failover/series.ts';
export { startEtcdSubject, startWitanSubject } from './failover/subjects.ts';
export { median, percentile } from './numbers.ts';
export { judge, type Measured, type Verdict } from './targets.ts';
