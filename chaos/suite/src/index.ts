/** Faults against real processes and pods, with a verdict. */
export { ABILITIES, type Ability, type DiskFault, type Link, type Stage } from './stage/stage.ts';
export { clockMs, type Operation } from './operation.ts';
export type { ScenarioContext, Fault, Scenario } from './scenario.ts';
export type { CheckResult, RunReport, ScenarioReport } from './report/run-report.ts';
export { enterNamespaces } from './stage/processes/enter.ts';
export {
  startProcessStage,
  type ProcessStage,
  type ProcessStageOptions,
} from './stage/processes/stage.ts';
export { run } from './stage/pods/commands.ts';
export { until } from './until.ts';
export { deployWorkloads, installedValues, prepareCoordinators } from './stage/pods/install.ts';
export { COORDINATORS, Kubernetes, type Pod } from './stage/pods/kubernetes.ts';
export { drain, runTemplate, uncordon, type NodePower } from './stage/pods/nodes.ts';
export { Owner } from './stage/pods/owner.ts';
export { readVolume, writeVolume } from './stage/pods/volumes.ts';
export { startPodStage, type PodStageOptions, type StartedPods } from './stage/pods/start.ts';
export type { PodStage } from './stage/pods/stage.ts';
export { planOf } from './operators/plan.ts';
export { playSequence } from './operators/sequence.ts';
