/**
 * Before state version 5, the mesh CAs and the certificates with lost names follow from the stored
 * manifests. This derives the table from them: for the CRLs, and for good when that version begins.
 */
import { fromUtf8, generation, type Generation, type Slices } from '@witan/core';
import { losesNames, SINGLE_ORDINAL, type Workload } from '@witan/manifest';
import { MANIFESTS_KEPT_BYTES_MAX, MANIFESTS_KEPT_MAX } from '../../limits.ts';
import type { IssuedIdentity } from '../results.ts';
import type { StateView } from '../view.ts';
import { meshCaKey, newMeshCa } from './mesh-cas.ts';
import { isSimulated, type Accepting } from './simulated.ts';
import { CertificateTable, UNUSED, type CertificatesView } from './table.ts';

type Names = Pick<Workload, 'dnsNames' | 'ipAddresses' | 'ordinals'>;

interface FormerManifest {
  readonly names: ReadonlyMap<string, Names>;
  readonly isSimulated: boolean;
}

/** The parts of a manifest's JSON that matter here. */
interface Document {
  readonly coordinators: readonly Accepting[];
  readonly workloads: Record<string, Partial<Names> & { referenceValues: readonly Accepting[] }>;
}

/** Keyed by the state's own byte arrays, so that an entry is freed with them. */
const parsed = new WeakMap<Uint8Array, FormerManifest>();

/** The manifest was validated when it was set. @returns undefined if it has been pruned */
function formerManifest(view: StateView, number: Generation): FormerManifest | undefined {
  const bytes = view.manifestBytes(number);
  if (bytes === undefined || parsed.has(bytes)) return bytes && parsed.get(bytes);
  const { coordinators, workloads } = JSON.parse(fromUtf8(bytes)) as Document;
  const entries = Object.entries(workloads);
  const names = entries.map(([name, { dnsNames = [], ipAddresses = [], ordinals }]) => {
    return [name, { dnsNames, ipAddresses, ordinals: { ...SINGLE_ORDINAL, ...ordinals } }] as const;
  });
  const simulated = isSimulated({ coordinators, workloads: new Map(entries) });
  return parsed.set(bytes, { names: new Map(names), isSimulated: simulated }).get(bytes);
}

/** The table of any state. It yields before it parses a manifest, and not after the last one. */
export function* certificatesOf(view: StateView): Slices<CertificatesView> {
  if (view.certificates.policy === undefined) {
    const generations = new Set<Generation>();
    for (const record of view.issued()) generations.add(record.generation);
    generations.delete(view.generation);
    for (const number of generations) {
      yield;
      formerManifest(view, number);
    }
  }
  const { certificates } = view;
  return certificates.policy === undefined ? migrate(view, new CertificateTable()) : certificates;
}

/** Fills an empty table. Nothing is pruned from the history before state version 5. */
export function migrate(view: StateView, table: CertificateTable): CertificateTable {
  table.policy = 'per-update';
  if (view.manifest === undefined) return table;
  const { meshCa, records } = view.rotations;
  const activations = records.filter(
    ({ step }) => step.target === 'mesh-ca' && step.step === 'activate',
  );
  const enter = (number: Generation, index: number): void => {
    // Generations count from 1, so this is the transition to the next one.
    const transition = view.transitions[number]?.transition.previous ?? view.head;
    const { version: rotation = 0 } =
      activations.findLast((one) => one.transition === transition && one.index <= index) ?? {};
    const last = table.cas.at(-1);
    if (last?.generation === number && last.rotation === rotation) return;
    const former = number === view.generation ? newMeshCa(view, 0) : formerManifest(view, number);
    const marks = { isSimulated: former?.isSimulated ?? false, isStable: false, sinceIndex: index };
    table.cas.push({ ...meshCaKey(view, number, transition, rotation), ...UNUSED, ...marks });
  };
  const lost = new Map<string, boolean>();
  for (const record of view.issued()) {
    enter(record.generation, record.index);
    table.signed(record);
    const ordinal = view.volumes.certificateOf(record.serial)?.ordinal;
    const place = `${record.generation} ${record.workload} ${ordinal ?? ''}`;
    const timeMs = view.transitions[record.generation]?.transition.timeMs;
    if (timeMs === undefined) continue;
    if (!lost.has(place)) lost.set(place, hasLostName(view, record, ordinal));
    if (lost.get(place) === true) table.lostNames.set(record.serial, timeMs);
  }
  enter(view.generation, view.appliedIndex);
  if (meshCa.phase === 'prepared') table.prepared = newMeshCa(view, meshCa.newest);
  return table;
}

/** A manifest that has been pruned is assumed to have granted more names. */
function hasLostName(view: StateView, record: IssuedIdentity, ordinal?: number): boolean {
  const now = view.manifest?.workloads.get(record.workload);
  // All certificates of a workload that was removed are revoked anyway.
  if (now === undefined) return false;
  const then = formerManifest(view, record.generation)?.names.get(record.workload);
  return then === undefined || losesNames(then, now, ordinal);
}

/**
 * The oldest generation whose certificates are safe from that assumption; 0 after the migration.
 * The span is a third of the stored manifests, because a pod may be told late.
 */
export function oldestGeneration(
  view: Pick<StateView, 'certificates' | 'generation' | 'manifestBytes'>,
): number {
  if (view.certificates.policy !== undefined) return 0;
  let oldest: number = view.generation;
  for (let bytes = 0; oldest > 1; oldest -= 1) {
    bytes += view.manifestBytes(generation(oldest))?.byteLength ?? Infinity;
    const count = view.generation - oldest + 1;
    if (count > MANIFESTS_KEPT_MAX / 3 || bytes > MANIFESTS_KEPT_BYTES_MAX / 3) break;
  }
  return oldest;
}
