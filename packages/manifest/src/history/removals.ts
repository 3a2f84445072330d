/**
 * What an update takes away. The cluster records this, so that a signer can tell that a file undoes
 * a decision long after the manifests of that time were pruned (I15).
 */
import { sha256Hex, toHex, utf8, type Crypto, type Sha256Hex } from '@witan/core';
import { acceptedIn } from '../document/accepted.ts';
import { identityOf, type JsonValue } from '../document/json.ts';
import type { ValidatedManifest, Workload } from '../document/types.ts';
import { narrowedIngress } from '../mesh/narrowed.ts';

/** The order is part of the snapshot format. */
export const REMOVAL_KINDS = [
  // An owner's role or a Coordinator build left the manifest.
  'removed',
  // An application stayed, and stopped using a guest image or GPU firmware.
  'replaced',
  // A guest image or GPU firmware left the manifest, and one of its last workloads stayed.
  'retired',
  // A workload's name no longer has secrets, keys or volumes.
  'workload',
  // An application left the state that `applicationState` describes.
  'application',
  // A workload with an ingress lost a mesh rule.
  'rule',
  // No removal: `coordinators` gained an entry. Each time has its own record.
  'build',
] as const;

/** How many of the latest records of the kind `build` a cluster lists. */
export const BUILDS_LISTED_MAX: number = 256;

export type RemovalKind = (typeof REMOVAL_KINDS)[number];

/** What the cluster knows about a removal. */
export interface Removal {
  /** The first generation without the item. */
  readonly generation: number;
  /** The application that a workload belonged to, or whose deployers have left a state. */
  readonly application: string | undefined;
}

/** A removal to record, or to forget because its item has returned. */
export interface RemovalChange {
  readonly kind: RemovalKind;
  readonly id: string;
  readonly hasReturned?: true;
  /** Recorded only by the first update that records anything. */
  readonly isInitial?: boolean;
  readonly application?: string | undefined;
}

/** The key under which an item's removal is stored and requested. */
export function removalKey(id: string, crypto: Crypto): Sha256Hex {
  return sha256Hex(toHex(crypto.hash('sha256', utf8(id))));
}

/** The key of the record that a generation has added one of `buildsOf`. */
export function buildKey(id: string, generation: number, crypto: Crypto): Sha256Hex {
  return removalKey(`${generation} ${id}`, crypto);
}

/** Identifies each entry of `coordinators`, with its platform requirements. */
export function buildsOf({ textBeside }: ValidatedManifest): readonly string[] {
  const { coordinators } = JSON.parse(textBeside) as { coordinators: JsonValue[] };
  return coordinators.map((one) => identityOf(one));
}

/** Identifies an application's workloads and revisions, independent of the order of fields. */
export function applicationState(
  manifest: ValidatedManifest,
  name: string,
  workloads: readonly Workload[] = byApplication(manifest).get(name) ?? [],
): string {
  const entries = workloads.map((one) => [one.name, JSON.parse(one.text) as JsonValue] as const);
  const revisions = manifest.applications.get(name)?.revisions ?? [];
  return identityOf([name, Object.fromEntries(entries), [...revisions]]);
}

/** Must give the same result on every replica, because it becomes part of the state. */
export function* removalsBy(
  active: ValidatedManifest,
  next: ValidatedManifest,
  crypto: Crypto,
): Generator<RemovalChange> {
  const trusted = ({ owners, coordinators }: ValidatedManifest) =>
    acceptedIn({ owners, coordinators, workloads: new Map() }, crypto);
  for (const id of missing(trusted(active), trusted(next))) yield { kind: 'removed', id };
  const builds = new Set(buildsOf(active));
  for (const id of buildsOf(next)) yield { kind: 'build', id, isInitial: builds.has(id) };
  for (const id of narrowedIngress(active.mesh, next.mesh)) yield { kind: 'rule', id };

  const [before, after] = [byApplication(active), byApplication(next)];
  let changesImages = false;
  for (const name of new Set([...before.keys(), ...after.keys()])) {
    const [from = [], to = []] = [before.get(name), after.get(name)];
    const isSame = (one: Workload, at: number): boolean =>
      one.name === to[at]?.name && one.text === to[at].text;
    const [had, has] = [active, next].map((one) => one.applications.get(name ?? '')?.revisions);
    if (from.length === to.length && from.every(isSame) && had?.join() === has?.join()) continue;
    if (name !== undefined) {
      if (from.length > 0) yield { kind: 'application', id: applicationState(active, name, from) };
      yield { kind: 'application', id: applicationState(next, name, to), hasReturned: true };
    }
    for (const one of from.filter(
      (each) => hasKeys(each) && !hasKeys(next.workloads.get(each.name)),
    ))
      yield { kind: 'workload', id: one.name, application: name };
    const [used, uses] = [imagesOf(from, crypto), imagesOf(to, crypto)];
    const dropped = missing(used, uses);
    changesImages ||= dropped.length > 0 || used.size !== uses.size;
    if (name === undefined || to.length > 0)
      for (const id of dropped) yield { kind: 'replaced', id };
  }
  if (changesImages) yield* imageChanges(active, next, crypto);
}

function* imageChanges(
  active: ValidatedManifest,
  next: ValidatedManifest,
  crypto: Crypto,
): Generator<RemovalChange> {
  const formers = [...active.workloads.values()];
  const accepted = imagesOf([...next.workloads.values()], crypto);
  const staying = formers.filter(({ name }) => next.workloads.has(name));
  for (const id of missing(imagesOf(staying, crypto), accepted)) yield { kind: 'retired', id };
  for (const id of missing(accepted, imagesOf(formers, crypto))) {
    yield { kind: 'replaced', id, hasReturned: true };
    yield { kind: 'retired', id, hasReturned: true };
  }
}

type Items = ReadonlyMap<string, unknown>;

function missing(items: Items, from: Items): string[] {
  return [...items.keys()].filter((id) => !from.has(id));
}

function imagesOf(workloads: readonly Workload[], crypto: Crypto): Items {
  return acceptedIn({ coordinators: [], workloads }, crypto);
}

function byApplication({ workloads }: ValidatedManifest): Map<string | undefined, Workload[]> {
  return Map.groupBy(workloads.values(), ({ application }) => application);
}

function hasKeys(workload: Workload | undefined): boolean {
  const { secrets = [], encryptedVolumes = [], transitKeys = [] } = workload ?? {};
  return secrets.length + encryptedVolumes.length + transitKeys.length > 0;
}
