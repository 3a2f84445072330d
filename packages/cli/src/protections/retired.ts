/** Warns signers of an update that loosens a rule, or stops accepting Coordinators. */
import { usesProcessorKey } from '@witan/keys';
import { acceptsAll } from '@witan/manifest';
import { configurationOf, type Documents } from './documents.ts';
import { describeDowngrade, loosenedBy } from './downgrades.ts';
import type { Guests } from './subjects.ts';

const ADVICE =
  'This update retires a Coordinator build, configuration or firmware level. Replicas that ' +
  'ran it have seen the seed. If it may have been compromised, run witan rotate seed once ' +
  'the update is active, and generate the pods again with --refuse-retired.';

const ROTATE =
  'WARNING: this update retires Coordinators that use --auto-unseal. The host can still start ' +
  'them on their old disks, where they decrypt the seed. Once the update is active, run witan ' +
  'upgrade --forget-peers if witan doctor asks for it. Then run witan rotate seed prepare, ' +
  'finish the rotation, and generate the pods again with --refuse-retired. ' +
  'To exclude broken firmware or platform settings, first upgrade with --no-auto-unseal.';

/** @returns advice for the signer, or nothing */
export function adviceOn(
  before: Guests | undefined,
  after: Guests,
  documents: Documents,
): readonly string[] {
  const advice = before && retiresProcessorKey(before, after, documents) ? ROTATE : ADVICE;
  const retired = acceptsAll(after.coordinators, before?.coordinators ?? []) ? [] : [advice];
  const generation = after.allowQuorumLossAtGeneration;
  return [
    ...(before === undefined ? [] : loosenedBy(before, after).map(describeDowngrade)),
    ...retired,
    ...(generation === undefined ? [] : [quorumWarning(generation)]),
  ];
}

/** Whether an update retires Coordinators that can unwrap the seed by themselves (I12). */
export function retiresProcessorKey(before: Guests, after: Guests, documents: Documents): boolean {
  const usesKey = (values: Guests['coordinators'][number]): boolean | undefined => {
    const settings = documents.get(configurationOf(values))?.settings;
    return settings && usesProcessorKey(settings['sealing']);
  };
  // Coordinators whose initdata is unknown are assumed to be like their successors.
  return before.coordinators
    .filter((values) => !acceptsAll(after.coordinators, [values]))
    .some((values) => usesKey(values) ?? after.coordinators.some(usesKey));
}

function quorumWarning(generation: number): string {
  return (
    `WARNING: this manifest overrides the quorum check (allowQuorumLossAtGeneration). If it ` +
    `becomes generation ${generation}, it may exclude a majority of the running Coordinators. ` +
    'The cluster then stops serving, and accepts no other manifest, until owners recover it.'
  );
}
