/**
 * Encrypts claims by default. A confidential guest keeps its writes to any other persistent volume
 * in memory, and loses them with the pod (I16).
 */
import { fieldsOf } from '@witan/core';
import { fromEach, mapsAt, namedObjects } from '../objects/named.ts';
import { clip, KubernetesError } from '../errors.ts';
import { containersOf, objectsIn, type Fields } from '../fields.ts';
import { lostWritesOf, podVolumeId } from '../inject/volumes/lost-writes.ts';
import { ENCRYPTED_VOLUMES } from '../inject/volumes/volume-claims.ts';
import { claimsOf, type FindClaim } from '../objects/claims.ts';
import { findPods, mapIn, textIn, type ConfidentialPod } from '../objects/pods.ts';
import type { Report } from '../report.ts';
import { withoutEmptyFields } from '../yaml/empty-fields.ts';
import { withChanges, type Change } from '../yaml/source-changes.ts';
import type { Source } from '../yaml/source.ts';
import { EXISTS_UNENCRYPTED, obstacleOf, type Obstacle, type PodClaim } from './claim-obstacles.ts';

/** What is known about an application's claims. */
export interface ClaimHistory {
  /** The claims that earlier revisions encrypted. They stay encrypted, whatever the host says. */
  readonly encrypted: readonly string[];
  /** The PersistentVolumeClaims and StatefulSets in a namespace, according to the host. */
  readonly existing: (namespace: string) => Promise<readonly object[]>;
  /** Accepts the writable volumes that cannot be encrypted. */
  readonly allowLostWrites: boolean;
}

interface Settings extends ClaimHistory {
  readonly namespace: string;
  readonly isSimulated: boolean;
  readonly kubernetesMinor: number | undefined;
}

/** A deployment whose pods list their encrypted volumes. */
export interface EncryptedClaims {
  readonly sources: readonly Source[];
  /** `NAMESPACE/CLAIM`, or `NAMESPACE/TEMPLATE-STATEFULSET-*` for a claim template. */
  readonly encrypted: readonly string[];
  /** In simulation, the volumes that real hardware would encrypt, as `podVolumeId` names them. */
  readonly simulated: readonly string[];
  readonly warnings: readonly string[];
}

/** A persistent volume that is encrypted already, or that a container writes to. */
interface PodVolume {
  readonly pod: ConfidentialPod;
  readonly name: string;
  readonly claim: PodClaim | undefined;
  readonly isEncrypted: boolean;
  readonly obstacle: Obstacle | undefined;
}

/** @param report receives KUBERNETES_WRITES_LOST for each volume that cannot be encrypted */
export async function encryptClaims(
  given: readonly Source[],
  settings: Settings,
  report: Report,
): Promise<EncryptedClaims> {
  const sources = withoutEmptyFields(given);
  const objects = namedObjects(sources, settings.namespace);
  const claimsIn = claimsOf(objects, settings.namespace, new Map());
  const pods = findPods(objects, settings.namespace, () => undefined).confidential;
  const found = fromEach(pods, (pod) => volumesOf(pod, claimsIn(pod.namespace), settings));
  const volumes = settings.isSimulated ? found : await withExisting(found, settings);
  const warnings = volumes.flatMap((one) =>
    one.isEncrypted ? [] : announce(one, settings, report),
  );
  const chosen = volumes.filter(
    ({ isEncrypted, obstacle }) => isEncrypted || (obstacle === undefined && !settings.isSimulated),
  );
  // The mode of a claim cannot change, even while no pod uses it.
  const kept = objects
    .map((one) => ({ ...one, id: `${one.namespace}/${one.name}` }))
    .filter(({ type, id }) => type === 'PersistentVolumeClaim' && settings.encrypted.includes(id));
  const changes = [
    ...[...Map.groupBy(chosen, ({ pod }) => pod)].flatMap(([pod, own]) => annotate(pod, own)),
    ...kept.map(({ document, at }) => ({
      document,
      path: [...at, 'spec', 'volumeMode'],
      value: 'Block',
    })),
  ];
  const ids = [...chosen.flatMap(({ claim }) => claim ?? []), ...kept].map(({ id }) => id);
  return {
    sources: withChanges(sources, changes),
    encrypted: [...new Set(ids)].toSorted(),
    simulated: volumes
      .filter((one) => settings.isSimulated && !one.isEncrypted && one.obstacle === undefined)
      .map(({ pod, name }) => podVolumeId(pod, name)),
    warnings,
  };
}

function volumesOf(
  pod: ConfidentialPod,
  findClaim: FindClaim,
  settings: Settings,
): readonly PodVolume[] {
  const listed = ENCRYPTED_VOLUMES.read({ pod }) ?? [];
  const written = new Set(lostWritesOf(pod.spec.value).map(({ volume }) => volume));
  const mounted = containersOf(pod.spec)
    .flatMap((container) => mapsAt(container, 'volumeMounts[]'))
    .flatMap((mount) => textIn(mount, 'name') ?? []);
  return [...new Set([...listed, ...mounted.toSorted()])].flatMap((name) => {
    const claim = claimOf(pod, name, findClaim);
    const isEncrypted = listed.includes(name) || settings.encrypted.includes(claim?.id ?? '');
    if (!isEncrypted && !written.has(name)) return [];
    const obstacle = isEncrypted
      ? undefined
      : obstacleOf(pod, name, claim, settings.kubernetesMinor);
    return [{ pod, name, claim, isEncrypted, obstacle }];
  });
}

function claimOf(pod: ConfidentialPod, volume: string, findClaim: FindClaim): PodClaim | undefined {
  const template = mapsAt(pod.object.top, 'spec.volumeClaimTemplates[]').find(
    (one) => textIn(mapIn(one, 'metadata'), 'name') === volume,
  );
  if (template !== undefined) {
    return {
      id: `${pod.namespace}/${volume}-${pod.name}-*`,
      object: template,
      users: [],
      isTemplate: true,
    };
  }
  const source = mapsAt(pod.spec, 'volumes[]').find((one) => textIn(one, 'name') === volume);
  const name = source && textIn(mapIn(source, 'persistentVolumeClaim'), 'claimName');
  if (name === undefined) return undefined;
  return { id: `${pod.namespace}/${name}`, ...findClaim(name), isTemplate: false };
}

/** If the host hides a claim, Kubernetes refuses to change its mode, and nothing is lost. */
async function withExisting(
  volumes: readonly PodVolume[],
  { existing }: Settings,
): Promise<readonly PodVolume[]> {
  const isOpen = (one: PodVolume): boolean => !one.isEncrypted && one.obstacle === undefined;
  const plain = new Set<string>();
  for (const namespace of new Set(volumes.filter(isOpen).map(({ pod }) => pod.namespace))) {
    const names = objectsIn(await existing(namespace)).flatMap(fileSystemClaims);
    for (const name of names) plain.add(`${namespace}/${name}`);
  }
  return volumes.map((one) =>
    isOpen(one) && plain.has(one.claim?.id ?? '') ? { ...one, obstacle: EXISTS_UNENCRYPTED } : one,
  );
}

/** A block claim may be left from an earlier installation. The sidecar formats only blank disks. */
function fileSystemClaims(live: Fields): readonly string[] {
  const nameOf = (one: Fields): string => String(fieldsOf(one['metadata'])['name']);
  const isPlain = (one: Fields): boolean => fieldsOf(one['spec'])['volumeMode'] !== 'Block';
  if (live['kind'] !== 'StatefulSet') {
    return isPlain(live) ? [nameOf(live), nameOf(live).replace(/-\d+$/, '-*')] : [];
  }
  const templates = objectsIn(fieldsOf(live['spec'])['volumeClaimTemplates']);
  return templates.filter(isPlain).map((one) => `${nameOf(one)}-${nameOf(live)}-*`);
}

/** @returns the warning for a volume that is not encrypted yet, unless it is a problem */
function announce(
  { pod, name, obstacle }: PodVolume,
  { isSimulated, allowLostWrites }: Settings,
  report: Report,
): readonly string[] {
  const volume = `volume ${clip(name)}`;
  const start = `${pod.object.kind} ${pod.namespace}/${pod.name}: ${volume}`;
  const simulated =
    `${start} is an ordinary volume in simulation, where it keeps its data and needs no ` +
    'annotation. On real hardware';
  if (obstacle === undefined) {
    const needs = 'a storage class with volumeMode Block, and the Pod Security level privileged';
    return [`${isSimulated ? `${simulated} it` : start} will be encrypted, which needs ${needs}`];
  }
  const { reason, remedy } = obstacle;
  if (isSimulated) return [`${simulated} this command stops, because ${reason}; ${remedy}`];
  if (allowLostWrites)
    return [`${start} loses its writes (--allow-lost-writes), because ${reason}`];
  const found = `${volume}, which cannot be encrypted because ${reason}`;
  report(
    new KubernetesError('KUBERNETES_WRITES_LOST', { path: pod.spec.path, expected: remedy, found }),
  );
  return [];
}

function annotate(pod: ConfidentialPod, volumes: readonly PodVolume[]): readonly Change[] {
  if (ENCRYPTED_VOLUMES.read({ pod })?.length === volumes.length) return [];
  const path = [...pod.templatePath, 'metadata', 'annotations', ENCRYPTED_VOLUMES.key];
  return [
    { document: pod.object.document, path, value: volumes.map(({ name }) => name).join(',') },
  ];
}
