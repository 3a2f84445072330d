/** The items that depend on both a pod's initdata and the manifest's owners (I12, I13). */
import type { FirstOwners } from '@witan/manifest';
import type { Binding } from './binding.ts';
import type { Guests } from './subjects.ts';

type Finding = { readonly id: string; readonly level: 'missing'; readonly text: string };

const BOOTSTRAP: Finding = {
  id: 'former-owners',
  level: 'missing',
  text: 'former owners can bootstrap a cluster that these pods accept; generate with --pin-cluster',
};

const APPROVE: Finding = {
  id: 'former-approvers',
  level: 'missing',
  text:
    'former owners can approve a Coordinator build for these pods; when this manifest is active, ' +
    'generate with --refuse-retired',
};

/** Finds a pod whose measured owners include a group that could not approve an update any more. */
export function formerOwnersOf(
  binding: Binding | undefined,
  { owners, updateThreshold = 0 }: Guests,
): readonly Finding[] {
  if (owners === undefined || binding?.of !== 'workload') return [];
  const updaters = owners.filter(({ roles }) => roles.includes('update'));
  const areFormer = (measured: FirstOwners | undefined): boolean =>
    measured !== undefined &&
    (measured.threshold < updateThreshold ||
      measured.owners.some((key) => !updaters.some((one) => one.fingerprint === key.fingerprint)));
  return [
    ...(binding.kind === 'owners' && areFormer(binding.firstOwners) ? [BOOTSTRAP] : []),
    ...(areFormer(binding.approvers) ? [APPROVE] : []),
  ];
}
