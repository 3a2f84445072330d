/** Keeps the CronJob that saves backups in step with the installation. */
import type { Steps } from '../kubernetes/steps.ts';
import type { Installation } from './location.ts';

/** Lets an existing job accept the Coordinators of an upgrade. */
export async function refreshSchedule(
  steps: Steps,
  { name, namespace }: Installation,
  coordinators: readonly unknown[],
): Promise<void> {
  const object = `configmap/${name}-backups`;
  if ((await steps.get(namespace, [object])).length === 0) return;
  const metadata = { name: `${name}-backups`, namespace };
  const data = { 'values.json': JSON.stringify({ coordinators }) };
  const configMap = { apiVersion: 'v1', kind: 'ConfigMap', metadata, data };
  await steps.kubectl(['apply', '--filename=-'], [configMap]);
}
