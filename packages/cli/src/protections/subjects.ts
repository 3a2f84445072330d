/** The guests that a manifest accepts, and how the list names them. */
import type { ReferenceValues } from '@witan/attestation';
import type { ValidatedManifest } from '@witan/manifest';
import { configurationOf } from './documents.ts';

/** The part of a manifest that names guests, and the owners whom they should trust. */
export type Guests = Pick<ValidatedManifest, 'workloads' | 'coordinators'> &
  Partial<
    Pick<
      ValidatedManifest,
      | 'owners'
      | 'updateThreshold'
      | 'mesh'
      | 'keyBroker'
      | 'tokenIssuer'
      | 'renewOnUpdate'
      | 'allowQuorumLossAtGeneration'
    >
  >;

/** No workload's name has a capital. */
export const COORDINATORS = 'Coordinators';

/** Every accepted entry of reference values, by subject: the Coordinators, then each workload. */
export function subjectsOf(
  manifest: Guests | undefined,
): ReadonlyMap<string, readonly ReferenceValues[]> {
  if (manifest === undefined) return new Map();
  return new Map([
    [COORDINATORS, manifest.coordinators],
    ...[...manifest.workloads.values()].map((one) => [one.name, one.referenceValues] as const),
  ]);
}

/** `web@0123456789ab`: one of several initdata documents of a subject. */
export function labelOf(subject: string, values: ReferenceValues): string {
  return `${subject}@${configurationOf(values).slice(0, 12)}`;
}
