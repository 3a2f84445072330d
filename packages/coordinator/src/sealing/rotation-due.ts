/** A processor's key cannot be revoked, so only a new seed excludes a retired build (I12). */
import type { ReferenceValues } from '@witan/attestation';
import { nodeCrypto } from '@witan/keys';
import { acceptedIn, removalKey } from '@witan/manifest';
import { REMOVALS, type StateView } from '@witan/state-machine';

/**
 * Whether owners have retired a build since the active seed was prepared.
 *
 * @param peers those in this replica's initdata, which include the builds that it replaced
 */
export function isRotationDue(view: StateView, peers: readonly ReferenceValues[]): boolean {
  const removed = view.sections.table(REMOVALS).of('removed')?.entries;
  const builds = [...acceptedIn({ coordinators: peers, workloads: [] }, nodeCrypto).keys()];
  const retiredAt = builds.map((id) => removed?.get(removalKey(id, nodeCrypto))?.generation ?? 0);
  return Math.max(0, ...retiredAt) > preparedAt(view);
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
