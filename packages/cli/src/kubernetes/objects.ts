/** The fields of Kubernetes objects that `witan deploy` reads, in files and in the cluster. */
import { gunzipSync } from 'node:zlib';
import { objectsOf, readSources } from '@witan/kubernetes';
import { INITDATA_ANNOTATION, INITDATA_BYTES_MAX } from '@witan/manifest';
import { documentsOf, type Initdata } from '../protections/documents.ts';

type Labels = Readonly<Record<string, string>>;

/** How a container ended. */
export interface Termination {
  readonly reason?: string;
  readonly exitCode: number;
  readonly message?: string;
  readonly startedAt?: string;
}

/** The state of one container. */
export interface ContainerStatus {
  readonly name: string;
  readonly ready?: boolean;
  readonly state?: {
    readonly waiting?: { readonly reason?: string; readonly message?: string };
    readonly running?: { readonly startedAt?: string };
    readonly terminated?: Termination;
  };
  readonly lastState?: { readonly terminated?: Termination };
  readonly restartCount?: number;
}

/** A pod, or a pod template. */
export interface PodLike {
  readonly metadata?: { readonly labels?: Labels; readonly annotations?: Labels };
  readonly spec?: { readonly volumes?: readonly Volume[] };
}

interface Volume {
  readonly name: string;
  readonly persistentVolumeClaim?: { readonly claimName: string };
}

interface Status {
  readonly observedGeneration?: number;
  readonly replicas?: number;
  readonly readyReplicas?: number;
  readonly updatedReplicas?: number;
  /** The revision of a StatefulSet's current template. */
  readonly updateRevision?: string;
  readonly availableReplicas?: number;
  readonly desiredNumberScheduled?: number;
  readonly updatedNumberScheduled?: number;
  readonly numberAvailable?: number;
  /** Number of a Job's pods that are ready. */
  readonly ready?: number;
  readonly phase?: string;
  /** Why the kubelet has ended a pod, as in an eviction. */
  readonly message?: string;
  readonly conditions?: readonly {
    readonly type: string;
    readonly status: string;
    readonly reason?: string;
    readonly lastTransitionTime?: string;
    readonly message?: string;
  }[];
  readonly initContainerStatuses?: readonly ContainerStatus[];
  readonly containerStatuses?: readonly ContainerStatus[];
}

/** An object of any kind. */
export interface KubeObject extends PodLike {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: {
    readonly name: string;
    readonly namespace: string;
    readonly uid?: string;
    readonly generation?: number;
    readonly creationTimestamp?: string;
    readonly deletionTimestamp?: string;
    readonly labels?: Labels;
    readonly annotations?: Labels;
    readonly ownerReferences?: readonly { readonly kind: string; readonly name: string }[];
  };
  readonly spec?: {
    readonly replicas?: number;
    readonly restartPolicy?: string;
    readonly suspend?: boolean;
    readonly ttlSecondsAfterFinished?: number;
    readonly updateStrategy?: {
      readonly type?: string;
      readonly rollingUpdate?: { readonly partition?: number };
    };
    readonly strategy?: { readonly type?: string };
    readonly template?: PodLike;
    readonly jobTemplate?: { readonly spec?: { readonly template?: PodLike } };
    readonly volumeClaimTemplates?: readonly { readonly metadata: { readonly name: string } }[];
    readonly volumes?: readonly Volume[];
  };
  readonly status?: Status;
}

/** Parses generated YAML. @param namespace for objects that name none */
export function objectsIn(
  files: readonly { readonly name: string; readonly text: string }[],
  namespace: string,
): readonly KubeObject[] {
  return objectsOf(readSources(files)).map(({ apiVersion, kind, top }) => {
    const { metadata } = top.value as Partial<KubeObject>;
    const placed = { ...metadata, namespace: metadata?.namespace || namespace };
    return { ...top.value, apiVersion, kind, metadata: placed } as KubeObject;
  });
}

/** Whether an object has one of these built-in kinds; a custom resource may reuse the name. */
export function isKind({ apiVersion, kind }: KubeObject, ...kinds: readonly string[]): boolean {
  return kinds.includes(kind) && /^(?:(?:\w+|[\w.]+\.k8s\.io)\/)?v\w+$/.test(apiVersion);
}

/** For example `Deployment shop/web`. */
export function titleOf({ kind, metadata }: KubeObject): string {
  return `${kind} ${metadata.namespace}/${metadata.name}`;
}

/** The pod itself, or the pod template of a built-in controller. */
export function podOf(object: KubeObject): PodLike | undefined {
  if (!isKind(object, object.kind)) return undefined;
  const { kind, spec } = object;
  return kind === 'Pod' ? object : (spec?.template ?? spec?.jobTemplate?.spec?.template);
}

/** Whether an object of any kind may describe pods. */
export function hasContainers(object: KubeObject): boolean {
  return JSON.stringify(object).includes('"containers":');
}

/** The initdata of a pod or of its template, with its SHA-256; undefined if it has none. */
export function initdataOf(
  object: KubeObject,
): (Initdata & { readonly digest: string }) | undefined {
  const annotation = podOf(object)?.metadata?.annotations?.[INITDATA_ANNOTATION];
  if (typeof annotation !== 'string') return undefined;
  let bytes: Uint8Array;
  try {
    bytes = gunzipSync(Buffer.from(annotation, 'base64'), { maxOutputLength: INITDATA_BYTES_MAX });
  } catch {
    // The pod belongs to another tool, or cannot start.
    return undefined;
  }
  const [found] = documentsOf([bytes]);
  return found && { ...found[1], digest: found[0] };
}

/** The condition of this type, if it is true. */
export function conditionOf(
  { status }: KubeObject,
  type: string,
): { readonly message?: string } | undefined {
  return status?.conditions?.find((one) => one.type === type && one.status === 'True');
}

/** Whether all containers of a pod have ended and will not restart. */
export function hasFinished({ status }: KubeObject): boolean {
  return status?.phase === 'Succeeded' || status?.phase === 'Failed';
}

/** Whether a pod has neither finished nor been deleted. */
export function isActive(pod: KubeObject): boolean {
  return pod.metadata.deletionTimestamp === undefined && !hasFinished(pod);
}
