/**
 * The conditions that a policy's data has to meet for each protection. `generate` refuses a pod
 * that fails one, and the list of protections runs the same check on the initdata that a manifest
 * accepts, because its proposer may have edited the data (I13).
 */
import { KubernetesError } from '../errors.ts';
import type { PodPolicy } from '../policy/document.ts';
import { isWellFormed } from '../policy/well-formed.ts';
import type { Guest, Problems } from './condition.ts';
import { evidencePortProblems } from './evidence-port.ts';
import { boundFileProblems, placeholderProblems } from './launcher.ts';
import { meshProblems } from './mesh.ts';
import { mountOrderProblems } from './mount-order.ts';
import { movedImageProblems } from './moved-images.ts';
import { ownContainerProblems } from './own-containers.ts';
import { startGateProblems } from './start-gate.ts';
import { contentProblems, encryptedVolumeProblems } from './volumes.ts';

export { keepsEvidenceFirewall } from './evidence-port.ts';
export { coordinatorProblems } from './own-containers.ts';
export { usesOfVolume } from './volumes.ts';

/** The unmet conditions of a workload's protections. The others depend on the first three. */
export interface UnmetConditions {
  readonly ownContainers: Problems;
  readonly startGate: Problems;
  readonly mountOrder: Problems;
  readonly mesh: Problems;
  readonly evidencePort: Problems;
  readonly encryptedVolumes: Problems;
  readonly contents: Problems;
}

/** Checks a workload whose policy has the current rules. */
export function unmetConditions(guest: Guest): UnmetConditions {
  return {
    ownContainers: [
      ...ownContainerProblems(guest.pod),
      ...boundFileProblems(guest),
      ...movedImageProblems(guest),
    ],
    startGate: startGateProblems(guest),
    mountOrder: mountOrderProblems(guest.pod),
    mesh: meshProblems(guest),
    evidencePort: evidencePortProblems(guest),
    encryptedVolumes: encryptedVolumeProblems(guest),
    contents: [...contentProblems(guest), ...placeholderProblems(guest)],
  };
}

/**
 * @param path place of the pod, for the error
 * @throws KubernetesError KUBERNETES_POLICY_IMPOSSIBLE
 */
export function requireConditions(guest: Guest, path: string): void {
  const [found] =
    problemsOfForm(guest.pod) ?? Object.values<Problems>({ ...unmetConditions(guest) }).flat();
  if (found === undefined) return;
  const expected = 'a pod that keeps its protections (docs/security/protections.md)';
  throw new KubernetesError('KUBERNETES_POLICY_IMPOSSIBLE', { path, expected, found });
}

function problemsOfForm(pod: PodPolicy): Problems | undefined {
  return isWellFormed(pod) ? undefined : ['a name of a container, volume or variable is not valid'];
}
