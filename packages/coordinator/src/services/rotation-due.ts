/** A processor's key cannot be revoked, so only a new seed excludes a retired build (I12). */
import { sha256Hex, toHex } from '@witan/core';
import { PROCESSOR_KEYS, type StateView } from '@witan/state-machine';
import { clusterOf, type ServiceContext } from './context.ts';
import { refusalOf } from './refusals.ts';

const RECORD_MS = 3_000;

/** Resolves once the cluster knows that this replica's initdata uses the processor's key. */
export async function recordProcessorKey(context: ServiceContext): Promise<void> {
  const initdata = sha256Hex(toHex(context.crypto.hash('sha256', context.initdata)));
  const { sections } = clusterOf(context).state.machine;
  if (sections.get(PROCESSOR_KEYS)?.users.includes(initdata) === true) return;
  const operation = { kind: 'use-processor-key', initdata } as const;
  const { result } = await context.writer.execute(operation, RECORD_MS);
  if (result.kind !== 'processor-key-recorded') throw refusalOf(result);
}

/** Whether owners have retired a user of the key since the active seed was prepared. */
export function isRotationDue(view: StateView): boolean {
  const retiredAt = view.sections.get(PROCESSOR_KEYS)?.retiredAt ?? 0;
  return retiredAt > 0 && retiredAt > preparedAt(view);
}

/** The generation in which the active seed was prepared; that of its activation once pruned. */
function preparedAt({ rotations, transitions }: StateView): number {
  const { number, records } = rotations.seeds;
  const prepared = rotations.records.find(
    ({ step, version }) => step.target === 'seed' && version === number,
  );
  const activatedAt = records.at(-1)?.signed.link.generation ?? 0;
  const next = transitions.findLast(
    ({ transition }) => transition.previous === prepared?.transition,
  );
  return Math.min(activatedAt, (next?.transition.generation ?? Infinity) - 1);
}
