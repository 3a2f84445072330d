/**
 * Decides which pods an update concerns, for manifests with `"renewOnUpdate": "changed"`. Every
 * generation still has its own mesh CA; the other pods keep a certificate of an earlier one.
 */
import { hash } from 'node:crypto';
import { generation, type Slices } from '@witan/core';
import { workloadsBehind, type Mesh, type ValidatedManifest } from '@witan/manifest';
import {
  MANIFESTS_KEPT_BYTES_MAX,
  MANIFESTS_KEPT_MAX,
  revisionsInUse,
  type StateView,
} from '@witan/state-machine';
import { isSimulated } from '../../evidence/simulated.ts';

/** The digest of the part of a manifest that is in every pod's credentials. */
const settings = new WeakMap<ValidatedManifest, string>();

/**
 * Identifies what a workload gets only with a certificate: its entry, its secrets, and the owners
 * and Coordinator builds (I12). It is the same on every replica, and empty if all pods renew.
 */
export function credentialsTag(view: StateView, workload: string): string {
  const { manifest, rotations, secrets } = view;
  const entry = manifest?.workloads.get(workload);
  if (manifest?.renewOnUpdate !== 'changed' || entry === undefined) return '';
  const common = settings.get(manifest) ?? digestOf([manifest.textBeside, isSimulated(manifest)]);
  settings.set(manifest, common);
  const imported = entry.importedSecrets
    .map((name) => secrets.get(name))
    .map(({ version, value, given }) => given?.value ?? (value === undefined ? 0 : version));
  // During a rollout, a pod's values also depend on the other revisions.
  const revisions = revisionsInUse(view, entry);
  // An update can end a rotation of the mesh CA, or bring the first mesh CA of a new seed.
  const { phase, active } = rotations.meshCa;
  const keys = [rotations.count, phase, rotations.seedOfMeshCa(view.generation, active)];
  return digestOf([common, view.epoch, keys, entry.text, imported, ...revisions]);
}

function digestOf(parts: readonly unknown[]): string {
  return hash('sha256', JSON.stringify(parts));
}

/**
 * The oldest generation whose certificates pods may keep. A certificate counts as revoked once its
 * manifest is pruned. This span is a third of the stored manifests, because a pod can wait for as
 * many updates again before it is told.
 */
export function oldestGeneration(view: Pick<StateView, 'generation' | 'manifestBytes'>): number {
  let oldest: number = view.generation;
  for (let bytes = 0; oldest > 1; oldest -= 1) {
    bytes += view.manifestBytes(generation(oldest))?.byteLength ?? Infinity;
    const count = view.generation - oldest + 1;
    if (count > MANIFESTS_KEPT_MAX / 3 || bytes > MANIFESTS_KEPT_BYTES_MAX / 3) break;
  }
  return oldest;
}

type Entries = Pick<ValidatedManifest, 'workloads' | 'mesh'>;

/**
 * The workloads in the mesh that an update changes, and all their peers before and after it. The
 * others keep their rules, and accept no certificate that the update revokes.
 */
export function* affectedWorkloads(before: Entries, after: Entries): Slices<ReadonlySet<string>> {
  const meshes = [before.mesh, after.mesh].filter((mesh) => mesh !== undefined);
  const [changed, services] = [new Set<string>(), new Set<string>()];
  const differs = (part: (manifest: Entries) => unknown): boolean =>
    JSON.stringify(part(before)) !== JSON.stringify(part(after));
  for (const name of new Set(meshes.flatMap((mesh) => [...mesh.workloads.keys()]))) {
    const isChanged =
      before.workloads.get(name)?.text !== after.workloads.get(name)?.text ||
      differs(({ mesh }) => [mesh?.clusterDomain, mesh?.workloads.get(name)]);
    if (isChanged) changed.add(name);
    yield;
  }
  for (const service of meshes.flatMap((mesh) => [...mesh.services.values()])) {
    if (differs(({ mesh }) => mesh?.services.get(service.name))) {
      services.add(service.name);
      for (const name of workloadsBehind(service)) changed.add(name);
    }
    yield;
  }
  const affected = new Set(changed);
  for (const mesh of meshes) yield* addPeers(affected, mesh, changed, services);
  return affected;
}

function* addPeers(
  affected: Set<string>,
  mesh: Mesh,
  changed: ReadonlySet<string>,
  changedServices: ReadonlySet<string>,
): Slices {
  const sources = [...changed].flatMap((name) => mesh.workloads.get(name) ?? []);
  const called = new Set(sources.flatMap(({ calls }) => calls.map(({ name }) => name)));
  for (const { name } of sources.flatMap(({ callsPods }) => callsPods)) affected.add(name);
  // Whoever knows one workload of a Service can know the others too.
  const [targets, services] = [new Set(changed), new Set(changedServices)];
  for (const service of mesh.services.values()) {
    const behind = workloadsBehind(service);
    if (behind.some((name) => changed.has(name))) services.add(service.name);
    if (services.has(service.name)) for (const name of behind) targets.add(name);
    if (called.has(service.name)) for (const name of behind) affected.add(name);
    yield;
  }
  const applications = new Set([...targets].map((name) => mesh.workloads.get(name)?.application));
  for (const one of mesh.workloads.values()) {
    const isPeer =
      targets.has(one.name) ||
      one.calls.some(({ name }) => services.has(name)) ||
      one.callsPods.some(({ name }) => targets.has(name)) ||
      (one.applicationCalls !== undefined && applications.has(one.application));
    if (isPeer) affected.add(one.name);
    yield;
  }
}
