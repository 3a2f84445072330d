/** The fields of Kubernetes objects that the comparison reads. */
import { gunzipSync } from 'node:zlib';
import { objectsOf, readSources } from '@witan/kubernetes';
import type { HostContainer } from '../../packages/kubernetes/testing/host/types.ts';

type Strings = Readonly<Record<string, string>>;

/** A reference to a Secret or a ConfigMap. */
export interface Reference {
  readonly name?: string;
  readonly secretName?: string;
  readonly optional?: boolean;
  readonly items?: readonly { readonly key: string; readonly path: string }[];
}

/** A volume, or a part of a projected one. */
export interface VolumeSource {
  readonly secret?: Reference;
  readonly configMap?: Reference;
  readonly projected?: { readonly sources?: readonly VolumeSource[] };
  readonly hostPath?: { readonly path: string };
}

export interface Container extends Omit<HostContainer, 'volumeMounts'> {
  readonly volumeMounts?: readonly {
    readonly name: string;
    readonly mountPath: string;
    readonly subPath?: string;
  }[];
}

/** A pod or a pod template. */
export interface Pod {
  readonly metadata?: { readonly labels?: Strings; readonly annotations?: Strings };
  readonly spec: {
    readonly initContainers?: readonly Container[];
    readonly containers: readonly Container[];
    readonly volumes?: readonly (VolumeSource & { readonly name: string })[];
  };
}

export interface KubeObject {
  readonly kind: string;
  readonly metadata: {
    readonly name: string;
    readonly namespace?: string;
    readonly uid?: string;
    readonly generation?: number;
    readonly labels?: Strings;
    readonly annotations?: Strings;
    readonly ownerReferences?: readonly object[];
  };
  readonly type?: string;
  readonly data?: Strings;
  readonly stringData?: Strings;
  readonly binaryData?: Strings;
  readonly spec?: {
    readonly replicas?: number;
    readonly selector?: object;
    readonly template?: Pod;
    readonly jobTemplate?: { readonly spec: { readonly template: Pod } };
  };
  readonly status?: { readonly observedGeneration?: number };
}

/** A revision in Helm's storage. */
export interface StoredRevision {
  readonly name: string;
  readonly version: number;
  readonly info: { readonly status: string };
  readonly manifest: string;
}

export function parseObjects(text: string): readonly KubeObject[] {
  const objects = objectsOf(readSources([{ name: 'manifest', text }]));
  return objects.map(({ top }) => top.value as unknown as KubeObject);
}

export function revisionIn({ type, data }: KubeObject): StoredRevision | undefined {
  if (type !== 'helm.sh/release.v1') return undefined;
  const compressed = Buffer.from(atob(data?.['release'] ?? ''), 'base64');
  return JSON.parse(gunzipSync(compressed).toString()) as StoredRevision;
}

export function titleOf({ kind, metadata }: KubeObject): string {
  return `${kind}/${metadata.name}`;
}

export function isHook({ metadata }: KubeObject): boolean {
  return metadata.annotations?.['helm.sh/hook'] !== undefined;
}

export function podOf(object: KubeObject): Pod | undefined {
  if (object.kind === 'Pod') return object as unknown as Pod;
  return (object.spec?.jobTemplate ?? object).spec?.template;
}

export function containersOf({ spec }: Pod): readonly Container[] {
  return [...(spec.initContainers ?? []), ...spec.containers];
}

/** The keys of a Secret or a ConfigMap. */
export function dataOf(object: KubeObject): ReadonlyMap<string, Buffer> {
  const { kind, data, stringData, binaryData } = object;
  const [encoded, text] = kind === 'Secret' ? [data, stringData] : [binaryData, data];
  const decode = (keys: Strings | undefined, encoding: BufferEncoding): [string, Buffer][] =>
    Object.entries(keys ?? {}).map(([key, value]) => [key, Buffer.from(value ?? '', encoding)]);
  return new Map([...decode(encoded, 'base64'), ...decode(text, 'utf8')]);
}
