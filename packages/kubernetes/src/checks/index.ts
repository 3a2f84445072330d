/** Checks for settings that `generate` accepts, but with which an application would not work. */
import type { Warning } from '../report.ts';
import { blockedApiClients } from './api-clients.ts';
import { exceededReplicas, resizedPods } from './autoscalers.ts';
import { closedPorts } from './closed-ports.ts';
import { checkedDeployment } from './deployment.ts';
import { lateValues } from './late-values.ts';
import { blockedEgress } from './network-policies.ts';
import { outsideCallers } from './outside-callers.ts';

const CHECKS = [
  blockedEgress,
  lateValues,
  exceededReplicas,
  resizedPods,
  closedPorts,
  blockedApiClients,
  outsideCallers,
];

/** Each warning names the setting that resolves it. */
export function runChecks(...input: Parameters<typeof checkedDeployment>): readonly Warning[] {
  const deployment = checkedDeployment(...input);
  return CHECKS.flatMap((check) => check(deployment));
}
