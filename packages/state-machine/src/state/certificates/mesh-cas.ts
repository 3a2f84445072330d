/** The active mesh CA, and how rotation steps change it. */
import type { Generation, Sha256Hex } from '@witan/core';
import { STABLE_CA_LIFETIME_SECONDS_DEFAULT, type Workload } from '@witan/manifest';
import type { RotationRecord } from '../tables/rotations.ts';
import { saltOf } from '../tables/salts.ts';
import type { StateView } from '../view.ts';
import { isSimulated } from './simulated.ts';
import { UNUSED, type CertificateTable, type MeshCa, type MeshCaKey } from './table.ts';

type View = Pick<StateView, 'certificates' | 'generation' | 'head' | 'rotations' | 'sections'>;

/** What the active mesh CA's key derives from. */
export function activeMeshCa(view: View): MeshCaKey {
  const { certificates, generation, head, rotations } = view;
  return certificates.cas.at(-1) ?? meshCaKey(view, generation, head, rotations.meshCa.active);
}

export function meshCaKey(
  view: View,
  generation: Generation,
  transition: Sha256Hex,
  rotation: number,
): MeshCaKey {
  const seed = view.rotations.seedOfMeshCa(generation, rotation);
  return { generation, transition, rotation, seed, salt: saltOf(view, 'mesh-ca', rotation) };
}

/** A CA that is created under the active manifest. */
export function newMeshCa(view: StateView, rotation: number): MeshCa {
  return {
    ...meshCaKey(view, view.generation, view.head, rotation),
    ...UNUSED,
    isSimulated: view.manifest !== undefined && isSimulated(view.manifest),
    isStable: view.certificates.policy === 'stable',
    sinceIndex: view.appliedIndex,
  };
}

/** Whether the active mesh CA is one that stays across updates. */
export function hasStableCa({ certificates }: Pick<StateView, 'certificates'>): boolean {
  return certificates.cas.at(-1)?.isStable === true;
}

/** With a CA for each update, a long lifetime would multiply the CRLs. */
export function lifetimeSecondsOf(
  view: Pick<StateView, 'certificates'>,
  workload: Workload,
): number {
  const isLong = workload.hasDefaultLifetime === true && hasStableCa(view);
  return isLong ? STABLE_CA_LIFETIME_SECONDS_DEFAULT : workload.certificateLifetimeSeconds;
}

/** Call after a rotation step was recorded. */
export function followRotation(
  table: CertificateTable,
  view: StateView,
  { step, version, index }: RotationRecord,
): void {
  if (table.isEmpty) return;
  if (step.target === 'mesh-ca-policy') table.policy = step.policy;
  if (step.target !== 'mesh-ca') return;
  if (step.step === 'retire') table.distrustIncomplete(table.cas.at(-1));
  if (table.prepared !== undefined) table.cas.push({ ...table.prepared, sinceIndex: index });
  table.prepared = step.step === 'prepare' ? newMeshCa(view, version) : undefined;
}
