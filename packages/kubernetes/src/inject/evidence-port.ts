/**
 * Closes the guest's evidence service to the applications of a pod outside the mesh. Otherwise a
 * server-side request forgery yields evidence, and with it the pod's secrets.
 */
import { annotation, type Annotation } from '../annotations.ts';
import { asSwitch, invalid } from '../fields.ts';
import { BLOCK_EVIDENCE_PORT, INITIALIZER_NAME } from '../objects/names.ts';
import type { Injector, PodDraft } from './injector.ts';
import { checkGroups, passFirewall } from './mesh.ts';
import { runsRenewal } from './renewer.ts';

const BLOCK: Annotation<boolean> = annotation('witan.dev/block-evidence-port', asSwitch);

/** Runs before Witan's containers are added, because it makes them root. */
export const evidencePort: Injector = {
  annotations: [BLOCK],
  inject(pod: PodDraft): void {
    if (pod.source.isMeshed === true || pod.settings.simulated !== undefined) return;
    pod.blocksEvidencePort = pod.requested(BLOCK) ?? pod.measured.peerPod === true;
  },
};

/** Runs after they were added. */
export const evidenceFirewall: Injector = {
  inject(pod: PodDraft): void {
    if (pod.blocksEvidencePort !== true) return;
    for (const container of pod.applications) {
      checkGroups(pod, container);
      if (!runsRenewal(container)) continue;
      const found = { path: container.path, value: 'a container that requests evidence' };
      throw invalid(found, `Witan's own renewer, or ${BLOCK.key}: "false"`);
    }
    for (const container of passFirewall(pod)) {
      if (container.name === INITIALIZER_NAME) container.args = [BLOCK_EVIDENCE_PORT];
    }
  },
};
