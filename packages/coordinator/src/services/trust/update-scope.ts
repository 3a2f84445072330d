/** Decides which pods a change concerns, so that the others neither renew nor wake up. */
import { hash } from 'node:crypto';
import type { Slices } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import {
  removalKey,
  workloadsBehind,
  type Mesh,
  type ValidatedManifest,
  type Workload,
} from '@witan/manifest';
import {
  activeMeshCa,
  hasStableCa,
  isSimulated,
  REMOVALS,
  revisionsInUse,
  type StateView,
} from '@witan/state-machine';

/** The digest of the part of a manifest that is in every pod's credentials. */
const settings = new WeakMap<ValidatedManifest, string>();

/**
 * Identifies what a workload gets only with a certificate: its entry, its secrets, and the owners
 * and Coordinator builds (I12). It is the same on every replica, and empty if all pods renew.
 */
export function credentialsTag(view: StateView, workload: string): string {
  const { manifest, certificates, secrets } = view;
  const entry = manifest?.workloads.get(workload);
  if (manifest === undefined || entry === undefined) return '';
  if (certificates.policy === undefined && !renewsOnlyChanged(view)) return '';
  const common = settings.get(manifest) ?? digestOf([manifest.textBeside, isSimulated(manifest)]);
  settings.set(manifest, common);
  const imported = entry.importedSecrets
    .map((name) => secrets.get(name))
    .map(({ version, value, given }) => given?.value ?? (value === undefined ? 0 : version));
  // During a rollout, a pod's values also depend on the other revisions.
  const revisions = revisionsInUse(view, entry);
  const presented = manifest.mesh?.workloads.get(workload)?.certificates ?? [];
  const own = [keysOf(view, entry), entry.text, imported, ...revisions, ...presented];
  return digestOf([common, view.epoch, ...own]);
}

/** Whether pods keep their certificates across updates that do not change them. */
export function renewsOnlyChanged(view: StateView): boolean {
  return hasStableCa(view) || view.manifest?.renewOnUpdate === 'changed';
}

/** Identifies the CAs and the derived secrets of a workload. */
function keysOf(view: StateView, { name, secrets }: Workload): readonly unknown[] {
  const { rotations, certificates } = view;
  const { root, meshCa, seeds } = rotations;
  const { seed, generation } = activeMeshCa(view);
  // Replicas of 0.3.0 compute the same.
  if (certificates.policy === undefined) return [rotations.count, meshCa.phase, seed];
  // Outside clients require a certificate from after the workload last lost a mesh rule.
  const lostRules = view.sections.table(REMOVALS).of('rule')?.entries;
  const mayKeepFormerCa = !hasStableCa(view) && renewsOnlyChanged(view);
  return [
    [root.sinceIndex, meshCa.sinceIndex, seeds.number, seeds.phase, seed],
    mayKeepFormerCa ? 0 : generation,
    certificates.validFrom.get(name),
    lostRules?.get(removalKey(name, nodeCrypto))?.generation,
    secrets.map((grant) => rotations.secretVersion(grant.name)),
  ];
}

function digestOf(parts: readonly unknown[]): string {
  return hash('sha256', JSON.stringify(parts));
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
