/** What a new manifest revokes, and whether it keeps the mesh CA. */
import type { UnixMillis } from '@witan/core';
import {
  changesAuthority,
  losesNames,
  narrowedWorkloads,
  type ValidatedManifest,
} from '@witan/manifest';
import type { MutableState } from '../command-type.ts';
import type { NewGeneration } from '../tables/ledger.ts';
import type { StateView } from '../view.ts';
import { newMeshCa } from './mesh-cas.ts';
import { isCrlNearlyFull } from './quotas.ts';
import { isSimulated } from './simulated.ts';
import { CERTIFICATES, type CertificateTable } from './table.ts';

/**
 * Revokes certificates, and makes the manifest the active one.
 *
 * @param append adds the generation to the ledger
 */
export function updateCertificates(
  state: MutableState,
  view: StateView,
  next: NewGeneration,
  append: (generation: NewGeneration) => void,
): void {
  const { ledger, lifecycle, issued, sections } = state;
  const table = sections.table(CERTIFICATES);
  const { timeMs } = next.signed.transition;
  lifecycle.revocations.revoke(
    next.withdrawn,
    { index: view.appliedIndex, timeMs },
    issued.values(),
  );
  if (!table.isEmpty) {
    if (view.manifest !== undefined) revoke(state, view.manifest, next);
    else table.policy = next.manifest.renewOnUpdate === 'all' ? 'per-update' : 'stable';
  }
  const kept = keepsMeshCa(view, next.manifest, timeMs) ? ledger.meshCaCertificate : undefined;
  append({ ...next, meshCaCertificate: kept ?? next.meshCaCertificate });
  if (kept === undefined) lifecycle.rotations.manifestSet();
  if (table.isEmpty) return;
  if (kept === undefined) {
    table.cas.push(newMeshCa(view, 0));
    table.prepared = undefined;
  }
  pruneCas(table, Math.min(issued.firstExpiryMs, table.witnessedMs));
}

function keepsMeshCa(view: StateView, next: ValidatedManifest, timeMs: UnixMillis): boolean {
  const { certificates, manifest, rotations } = view;
  const active = certificates.cas.at(-1);
  if (certificates.policy !== 'stable' || active === undefined || manifest === undefined) {
    return false;
  }
  return (
    [active, certificates.prepared ?? active].every(
      ({ isStable, records }) => isStable && records === 'complete',
    ) &&
    (certificates.prepared ?? active).seed === rotations.seeds.number &&
    active.isSimulated === isSimulated(next) &&
    !changesAuthority(manifest, next) &&
    !isCrlNearlyFull(view, next, timeMs)
  );
}

function revoke(state: MutableState, before: ValidatedManifest, next: NewGeneration): void {
  const table = state.sections.table(CERTIFICATES);
  const { generation } = next.signed.transition;
  const { workloads } = next.manifest;
  const narrowed = narrowedWorkloads(before, next.manifest);
  for (const now of workloads.values()) {
    const then = before.workloads.get(now.name);
    if (then?.text === now.text) continue;
    // A new workload may have the name of one that was removed.
    if (then === undefined || losesNames(then, now)) table.validFrom.set(now.name, generation);
  }
  for (const name of next.withdrawn) {
    if (workloads.has(name)) table.validFrom.set(name, generation);
    else table.validFrom.delete(name);
  }
  revokeLostNames(state, before, next, narrowed);
  if (next.withdrawn.length + narrowed.length === 0) return;
  table.distrustIncomplete();
  table.revokePruned();
}

function revokeLostNames(
  { sections, issued, volumes, lifecycle }: MutableState,
  before: ValidatedManifest,
  { manifest, signed }: NewGeneration,
  narrowed: readonly string[],
): void {
  const { lostNames, validFrom } = sections.table(CERTIFICATES);
  const { generation, timeMs } = signed.transition;
  const changed = new Map(narrowed.map((name) => [name, manifest.workloads.get(name)]));
  if (changed.size === 0) return;
  const { size } = lostNames;
  for (const { workload, serial } of issued.values()) {
    const [then, now] = [before.workloads.get(workload), changed.get(workload)];
    if (then === undefined || now === undefined || lostNames.has(serial)) continue;
    const isLost =
      validFrom.get(workload) === generation ||
      losesNames(then, now, volumes.certificateOf(serial)?.ordinal);
    if (isLost) lostNames.set(serial, timeMs);
  }
  if (lostNames.size > size) lifecycle.revocations.countChange();
}

/** Drops the former CAs whose certificates have all expired before this time. */
function pruneCas(table: CertificateTable, timeMs: number): void {
  const active = table.cas.at(-1);
  table.cas = table.cas.filter((ca) => ca === active || ca.lastNotAfterMs >= Math.max(1, timeMs));
}
