/** The firewall that closes the evidence service outside the mesh exempts one group. */
import { MESH_GROUP } from '@witan/manifest';
import { BLOCK_EVIDENCE_PORT, INITIALIZER_NAME } from '../objects/names.ts';
import type { PodPolicy } from '../policy/document.ts';
import { applicationsOf, ofApplications, unless, type Guest, type Problems } from './condition.ts';

function hasFirewall({ containers }: PodPolicy): boolean {
  return containers[INITIALIZER_NAME]?.arguments.includes(BLOCK_EVIDENCE_PORT) === true;
}

/** Whether the initializer loads that firewall, and no application can remove it. */
export function keepsEvidenceFirewall(pod: PodPolicy): boolean {
  const isRemovable = applicationsOf(pod).some(([, one]) => one.capabilities.includes('NET_ADMIN'));
  return hasFirewall(pod) && !isRemovable;
}

/** None for a pod without that firewall. */
export function evidencePortProblems({ pod }: Guest): Problems {
  if (!hasFirewall(pod)) return [];
  return ofApplications(pod, ({ gids, groups, moreGroups }) =>
    unless(
      ![...gids, ...groups, ...moreGroups].includes(MESH_GROUP),
      `is in the group ${MESH_GROUP}, which may request evidence`,
    ),
  );
}
