/** Development clusters, the quickstart, and what tests and benchmarks do with them. */
export { attachCluster, DevCluster, downCluster, upCluster, type UpOptions } from './cluster.ts';
export {
  EXAMPLE,
  startDeployment,
  type Deployment,
  type DeploymentSettings,
} from './deployment.ts';
export { MeshPair } from './drills/mesh.ts';
export {
  describeDrill,
  describeReport,
  DRILL_NAMES,
  type DrillName,
  type DrillReport,
} from './drills/report.ts';
export { runDrill } from './drills/run.ts';
export { DevClusterError, type DevClusterErrorCode } from './errors.ts';
export {
  allServe,
  clientOf,
  coordinatorValues,
  interruptionMs,
  Load,
  LOAD_PROGRAM,
  readReferenceValues,
  runInitializer,
  startLoad,
  statusesOf,
  waitForStatuses,
  waitUntilServing,
  type Acknowledged,
} from './harness.ts';
export type { LoadLine, LoadSettings } from './guests/load.ts';
export { copyInUse } from './copy-in-use.ts';
export {
  layoutOf,
  readClusterFile,
  type Layout,
  type SlotSettings,
  type SlotState,
} from './layout.ts';
export { freePorts } from './servers/ports.ts';
export { isRunning, sleepMs } from './processes.ts';
export { type Tee, type TeeChoice } from './reference-values.ts';
export {
  NEXT_VERSION,
  prepareNextVersion,
  prepareUpgrade,
  type NextVersion,
  type Upgrade,
} from './next-version.ts';
export { withWorkloads, type LargeManifest } from './many-workloads.ts';
export { runWitan, type CommandResult } from './quickstart/witan.ts';
export { resizeCluster } from './resize.ts';
export { joinSockets, Relay } from './relay.ts';
export { filesBelow } from './drills/search.ts';
