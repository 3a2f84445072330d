/** Creates the transit keys that the manifest lists for a workload, and reads them. */
import { deriveTransitKey } from '@witan/keys';
import type { Workload } from '@witan/manifest';
import { transitKeyOf, transitSaltOf, type StateView } from '@witan/state-machine';
import { seedInUse } from '../../commands/authorities.ts';
import { salted } from '../../commands/key-seeds.ts';
import { seedOf } from '../../commands/seed-parts.ts';
import {
  clusterOf,
  currentView,
  publicly,
  READ_MS,
  WRITE_MS,
  type ServiceContext,
} from '../context.ts';
import { refusalOf } from '../refusals.ts';

/** Commits the keys that the workload has never used. No key is released before that (I3). */
export async function createTransitKeys(context: ServiceContext, workload: string): Promise<void> {
  const cluster = clusterOf(context);
  for (const name of cluster.state.machine.manifest?.workloads.get(workload)?.transitKeys ?? []) {
    if (transitKeyOf(cluster.state.machine, workload, name) !== undefined) continue;
    // A new key must not come from a seed that owners have already replaced.
    const view = await currentView(context);
    const seed = seedInUse((number) => seedOf(cluster, number), view.rotations.seeds.number);
    const salt = transitSaltOf(view, workload, name);
    const key = deriveTransitKey(salted(seed, view, salt), cluster.clusterId, workload, name);
    const operation = { kind: 'create-transit-key', workload, name, key, salt } as const;
    const { index, result } = await publicly(context.writer.execute(operation, WRITE_MS));
    if (result.kind !== 'transit-key-stored') throw refusalOf(result);
    await publicly(cluster.engine.waitApplied(index, { timeoutMs: READ_MS }));
  }
}

/** The keys for a response, by name. `createTransitKeys` must have run under the same manifest. */
export function releasedTransitKeys(
  view: StateView,
  workload: Workload,
): Record<string, Uint8Array> {
  const entries = workload.transitKeys.map((name): [string, Uint8Array] => {
    const key = transitKeyOf(view, workload.name, name);
    if (key === undefined) throw new Error('a transit key is created before it is released');
    return [name, key.expose()];
  });
  return Object.fromEntries(entries);
}
