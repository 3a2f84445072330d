/** Commits a write that has one successful result. */
import type { Cluster } from '@witan/replica';
import type { CommandResult } from '@witan/state-machine';
import type { Operation } from '../../commands/operations.ts';
import { clusterOf, publicly, READ_MS, WRITE_MS, type ServiceContext } from '../context.ts';
import { refusalOf } from '../refusals.ts';

type ResultOf<Kind> = CommandResult & { readonly kind: Kind };

/**
 * Runs the write on the leader, and waits until this replica has applied it.
 *
 * @throws PublicError if the result is of another kind, or the cluster is unavailable
 */
export async function commit<Kind extends CommandResult['kind']>(
  context: ServiceContext,
  operation: Operation,
  kind: Kind,
): Promise<{ readonly cluster: Cluster; readonly result: ResultOf<Kind> }> {
  const { index, result } = await publicly(context.writer.execute(operation, WRITE_MS));
  if (result.kind !== kind) throw refusalOf(result);
  const cluster = clusterOf(context);
  await publicly(cluster.engine.waitApplied(index, { timeoutMs: READ_MS }));
  return { cluster, result: result as ResultOf<Kind> };
}
