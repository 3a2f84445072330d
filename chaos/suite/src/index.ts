/** Faults against real processes and pods, with a verdict. */
export {
  ABILITIES,
  type Ability,
  type DiskFault,
  type Link,
  type ClusterFixture,
} from './fixture/fixture.ts';
export { clockMs, type Operation } from './operation.ts';
export type { ScenarioContext, Fault, Scenario } from './scenario.ts';
export type { CheckResult, RunReport, ScenarioReport } from './report/run-report.ts';
export { enterNamespaces } from './fixture/processes/enter.ts';
export {
  startProcessFixture,
  type ProcessFixture,
  type ProcessFixtureOptions,
} from './fixture/processes/fixture.ts';
export { run } from './fixture/pods/commands.ts';
export { until } from './until.ts';
export { deployWorkloads, installedValues, prepareCoordinators } from './fixture/pods/install.ts';
export { COORDINATORS, Kubernetes, type Pod } from './fixture/pods/kubernetes.ts';
export { drain, runTemplate, uncordon, type NodePower } from './fixture/pods/nodes.ts';
export { Owner } from './fixture/pods/owner.ts';
export { readVolume, writeVolume } from './fixture/pods/volumes.ts';
export { startPodFixture, type PodFixtureOptions, type StartedPods } from './fixture/pods/start.ts';
export type { PodFixture } from './fixture/pods/fixture.ts';
export { planOf } from './operators/plan.ts';
export { playSequence } from './operators/sequence.ts';
