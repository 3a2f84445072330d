/** The reasons why a persistent volume is not encrypted by default. */
import { mapsAt } from '../objects/named.ts';
import { asText, containersOf, field, optionalList } from '../fields.ts';
import { NATIVE_SIDECARS_MINOR } from '../inject/native-sidecars.ts';
import {
  DISK_MIB_MIN,
  ENCRYPTED_VOLUMES,
  isTooSmall,
  SHARED_MODES,
} from '../inject/volumes/volume-claims.ts';
import type { KnownClaim } from '../objects/claims.ts';
import { isPeerPodClass } from '../objects/peer-pods.ts';
import { isBuiltIn, mapIn, textIn, type ConfidentialPod } from '../objects/pods.ts';
import { gpusOf } from '../policy/container/gpus.ts';
import { numberIn } from '../policy/container/security.ts';

/** The claim or claim template behind a volume. */
export interface PodClaim extends KnownClaim {
  readonly id: string;
  readonly isTemplate: boolean;
}

/** Why a volume cannot be encrypted, and what the owner can do. */
export interface Obstacle {
  readonly reason: string;
  readonly remedy: string;
}

/** Kubernetes cannot change the mode of a claim. */
export const EXISTS_UNENCRYPTED: Obstacle = {
  reason: 'Kubernetes reports that its claim already exists with a file system',
  remedy: "use a claim or StatefulSet with a new name, and copy the data with the program's tools",
};

const KINDS: readonly string[] = ['StatefulSet', 'Deployment', 'Job', 'Pod'];
/** With one of these, a new claim can get a disk that has data. */
const DATA_SOURCES: readonly string[] = ['dataSource', 'dataSourceRef', 'volumeName', 'selector'];
const NO_WRITES = 'mount it with readOnly: true, or use an emptyDir';
const OWN_CLAIM = `give each pod its own ReadWriteOnce claim, or ${NO_WRITES}`;

/** Judges by the files alone. @returns undefined if the volume can be encrypted */
export function obstacleOf(
  pod: ConfidentialPod,
  volume: string,
  claim: PodClaim | undefined,
  kubernetesMinor: number = NATIVE_SIDECARS_MINOR,
): Obstacle | undefined {
  const containers = containersOf(pod.spec);
  if (isPeerPodClass(pod.runtimeClass))
    return { reason: 'a peer pod has no disks', remedy: NO_WRITES };
  if (pod.runtimeClass.includes('-gpu') || containers.some((one) => gpusOf(one) > 0)) {
    return { reason: 'GPU guests do not support encrypted volumes', remedy: NO_WRITES };
  }
  if (claim === undefined)
    return { reason: 'it is not a claim', remedy: `use a claim, ${NO_WRITES}` };
  if (kubernetesMinor < NATIVE_SIDECARS_MINOR) {
    const remedy = `upgrade to Kubernetes 1.${NATIVE_SIDECARS_MINOR} or later`;
    return { reason: `Kubernetes 1.${kubernetesMinor} has no native sidecars`, remedy };
  }
  const isVariable = containers
    .flatMap((container) => mapsAt(container, 'volumeMounts[]'))
    .some((one) => textIn(one, 'name') === volume && textIn(one, 'subPathExpr')?.includes('$('));
  if (isVariable)
    return { reason: 'it is mounted with subPathExpr', remedy: 'use a fixed subPath' };
  const sharing = sharingOf(pod, claim);
  return sharing === undefined ? ofClaim(volume, claim) : { reason: sharing, remedy: OWN_CLAIM };
}

function sharingOf({ object }: ConfidentialPod, claim: PodClaim): string | undefined {
  if (!isBuiltIn(object.apiVersion) || !KINDS.includes(object.kind)) {
    return `the pods of a ${object.kind} could use it at the same time`;
  }
  const spec = mapIn(object.top, 'spec');
  const count = numberIn(spec, 'replicas') ?? numberIn(spec, 'parallelism') ?? 1;
  if (count > 1 && !claim.isTemplate) return `${count} pods share its claim`;
  if (claim.users.length > 1) return `${claim.users.join(', ')} share its claim`;
  const modes = claim.object && optionalList(mapIn(claim.object, 'spec'), 'accessModes');
  const shared = modes?.map(asText).find((mode) => SHARED_MODES.includes(mode));
  return shared && `its claim is ${shared}`;
}

function ofClaim(volume: string, { id, object }: PodClaim): Obstacle | undefined {
  const remedy =
    'if the claim is a blank or encrypted disk with volumeMode Block, set the annotation ' +
    `${ENCRYPTED_VOLUMES.key}: ${volume}; otherwise define a new claim in the files`;
  if (object === undefined) return { reason: `claim ${id} is not in the files`, remedy };
  const spec = mapIn(object, 'spec');
  const source = DATA_SOURCES.find((key) => Object.keys(field(spec, key)?.value ?? {}).length > 0);
  if (source !== undefined)
    return { reason: `its claim has a ${source}, so it may have data`, remedy };
  if (!isTooSmall(spec)) return undefined;
  return { reason: 'its claim is too small', remedy: `request at least ${DISK_MIB_MIN}Mi` };
}
