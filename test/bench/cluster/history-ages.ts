/**
 * Builds the histories of a cluster after one month and after ten years, at 140 manifests a day.
 * The transitions that pruning would have dropped are skipped, so this takes seconds.
 */
import type { Fixture, LongHistory } from '@witan/client/testing';
import { generation } from '@witan/core';
import { TRANSITIONS_KEPT, type SignedTransition } from '@witan/manifest';
import { bytesOf, draftManifest, edited, testKey } from '@witan/manifest/testing';
import { REMOVALS } from '@witan/state-machine';
import * as states from '@witan/state-machine/testing';

export const MONTH: number = 4200;
/** Each half year has one change of owners. */
const HALF_YEARS = 20;
const HALF_YEAR = 25_100;

/** 100 workloads of about 4 kB each. */
export function workloadsWith(referenceValues: readonly unknown[]): Record<string, object> {
  const entries = Array.from({ length: 100 }, (_, at) => {
    const dnsNames = Array.from({ length: 50 }, (_name, one) => `n${one}.w${at}.${'x'.repeat(60)}`);
    return [at === 0 ? 'web' : `w${at}`, { referenceValues, dnsNames }] as const;
  });
  return Object.fromEntries(entries);
}

/** Takes the test replicas from the first month to year ten, with a recovery each half year. */
export function ageReplicas({ cluster }: Fixture, history: LongHistory): void {
  for (let count = 0; count < HALF_YEARS; count += 1) {
    history.grow(2);
    cluster.ownerChanges.push(cluster.transitions.length);
    cluster.recover({ acceptedMissing: [] });
    cluster.skip(HALF_YEAR);
  }
  history.grow(TRANSITIONS_KEPT);
}

/** Yields one real state machine twice: after the first month, and in year ten. */
export function* agingState(): Generator<states.State> {
  const state = states.newState();
  states.useVersion(state);
  let owners = [states.owner];
  const grow = (count: number, workloads: object = {}): void => {
    const manifest = bytesOf(edited(draftManifest(owners), { workloads }));
    for (let at = 0; at < count; at += 1) {
      const requestKey = states.key(state.generation);
      const { result } = states.applyNext(
        state,
        states.setManifest(state, manifest, { requestKey }),
      );
      if (result.kind !== 'manifest-set') throw new Error(JSON.stringify(result));
    }
  };
  const remove = (count: number): void => {
    const changes = (['application', 'workload'] as const).flatMap((kind) =>
      Array.from({ length: count }, (_, at) => ({ kind, id: `${state.generation} ${at}` })),
    );
    state.sections.table(REMOVALS).record(state.generation, changes, states.nodeCrypto);
  };
  const large = workloadsWith([{ measurement: 'aa' }]);
  // Only the manifests that will be retained need their real size.
  const month = (): void => {
    grow(MONTH - 64);
    grow(64, large);
  };
  month();
  remove(MONTH / 2);
  yield state;
  for (let count = 0; count < HALF_YEARS; count += 1) {
    owners = [states.owner, testKey()];
    grow(1, large);
    // A placeholder that moves the generation on, and is pruned later.
    const list = state.transitions as SignedTransition[];
    const later = generation(state.generation + HALF_YEAR);
    list.push(
      ...list
        .slice(-1)
        .map((one) => ({ ...one, transition: { ...one.transition, generation: later } })),
    );
    grow(1);
  }
  grow(256);
  month();
  remove(HALF_YEAR);
  yield state;
}
