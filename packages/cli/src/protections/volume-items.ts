/** What a manifest says about encrypted volumes, whether or not the initdata is known. */
import type { Workload } from '@witan/manifest';
import type { Initdata } from './documents.ts';
import { claimsIn, missingFor, when, type Items } from './items.ts';
import type { Guests } from './subjects.ts';

/** A workload with encrypted volumes, and the owners of its manifest. */
export type VolumeUse = Pick<Workload, 'encryptedVolumes' | 'ordinals'> & Pick<Guests, 'owners'>;

export const VOLUME_ITEMS: Items<VolumeUse & { readonly document: Initdata | undefined }> = {
  'volume-keys': (use) => [
    ['ok', `one pod at a time gets the keys and all data of the volumes ${volumesText(use)}`],
    ...missingFor(
      unusedBy(use.document, use),
      'pods get the keys of a volume that they do not encrypt',
    ),
    ['host', 'encrypted volumes have no rollback protection: the host can replay old sectors'],
  ],
  'volume-escrow': ({ owners }) =>
    when(
      owners?.some(({ roles }) => roles.includes('recovery')) === false,
      'missing',
      'no recovery owners: nobody can restore the encrypted volumes if the cluster is lost',
    ),
};

/** @returns undefined unless the subject is a workload with encrypted volumes */
export function volumeUseOf({ workloads, owners }: Guests, subject: string): VolumeUse | undefined {
  const workload = workloads.get(subject);
  if (workload === undefined || workload.encryptedVolumes.length === 0) return undefined;
  return { ...workload, ...(owners && { owners }) };
}

/** Tells signers that an update does not erase the volumes that it removes. */
export function adviceOnVolumes(before: Guests | undefined, after: Guests): readonly string[] {
  const reduced = [...(before?.workloads.values() ?? [])].filter((former) => {
    const now = after.workloads.get(former.name);
    return former.encryptedVolumes.length > 0 && (now === undefined || !covers(now, former));
  });
  if (reduced.length === 0) return [];
  return [
    `This update removes encrypted volumes of ${reduced.map(({ name }) => name).join(', ')}. ` +
      'The cluster keeps their keys until you run witan volume erase.',
  ];
}

function unusedBy(document: Initdata | undefined, use: VolumeUse): readonly string[] {
  if (document === undefined) return [];
  const names = new Set(claimsIn(document).map(({ name }) => name));
  return use.encryptedVolumes.filter((name) => !names.has(name));
}

function covers(now: Workload, former: Workload): boolean {
  const endOf = ({ ordinals }: Workload): number => ordinals.start + ordinals.count;
  return (
    former.encryptedVolumes.every((name) => now.encryptedVolumes.includes(name)) &&
    now.ordinals.start <= former.ordinals.start &&
    endOf(now) >= endOf(former)
  );
}

function volumesText({ encryptedVolumes, ordinals: { start, count } }: VolumeUse): string {
  const range = count === 1 ? `ordinal ${start}` : `ordinals ${start} to ${start + count - 1}`;
  return `${encryptedVolumes.join(', ')} (${range})`;
}
