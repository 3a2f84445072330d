/** The firewall that closes the evidence service outside the mesh exempts one group. */
import { MESH_GROUP } from '@witan/manifest';
import { ofApplications, unless, type Guest, type Problems } from './condition.ts';

/** None for a pod without that firewall. */
export function evidencePortProblems({ pod, settings }: Guest): Problems {
  if (settings['blocksEvidencePort'] !== true) return [];
  return ofApplications(pod, ({ gids, groups, moreGroups }) =>
    unless(
      ![...gids, ...groups, ...moreGroups].includes(MESH_GROUP),
      `is in the group ${MESH_GROUP}, which may request evidence`,
    ),
  );
}
