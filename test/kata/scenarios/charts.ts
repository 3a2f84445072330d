/** Public charts run under their guest policies. See docs/deploy/public-charts.md. */
import assert from 'node:assert/strict';
import { select } from '../../charts/applications/index.ts';
import { runInMesh } from '../../charts/mesh.ts';
import { missingFor } from '../../charts/sources.ts';
import { clusterOf } from '../cluster.ts';
import { installCoordinators } from '../coordinators.ts';
import type { Rig } from '../rig.ts';

export async function chartsScenario(rig: Rig): Promise<string | undefined> {
  const applications = select(rig.applications);
  const missing = await missingFor(rig.charts, [...applications.keys()]);
  if (missing !== undefined) return missing;
  const { registry, hypervisor } = await clusterOf(rig);
  const owner = await installCoordinators(rig, 'witan', 1);
  const earlier = hypervisor.guests.length;
  const installation = { owner, hasContext: false, hasPolicies: true, inGuest: [] };
  await runInMesh({ ...rig, registry, applications, hasClaims: false }, installation);
  assert.doesNotMatch(owner.read('witan.log'), /no guest policy/);
  const guests = hypervisor.guests.slice(earlier);
  const pods = await owner.cluster.kubectl('get', 'pods', '--namespace=charts', '-o=name');
  for (const pod of pods.trim().split('\n')) hypervisor.guestOf(pod.replace('pod/', ''));
  // The output and the termination messages of the charts' containers are hidden.
  const refusals = guests
    .flatMap(({ pod, recording }) => recording.refusals.map((refusal) => `${pod}: ${refusal}`))
    .filter((refusal) => !refusal.includes('GetDiagnosticDataRequest'));
  assert.deepEqual(refusals, [], 'the policies allow every request of an honest host');
  return undefined;
}
