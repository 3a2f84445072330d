/** Compares the tests' model of a host with requests that were recorded from a real one. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { isObject } from '@witan/core';
import { parseAllDocuments } from 'yaml';
import type { Fields } from '../src/fields.ts';
import { SERVICE_VARIABLE, splitEntry } from '../src/policy/container/environment.ts';
import type { HostedPod, ImageConfigs, PodSpec } from './host/types.ts';
import type { Asked } from './host.ts';

type Request = Pick<Asked, 'kind' | 'request'>;

interface Creation {
  readonly container_id: string;
  readonly OCI: {
    readonly Annotations: Readonly<Record<string, string>>;
    readonly Process: { readonly Env: readonly string[] };
  };
}

interface Document {
  readonly kind: string;
  readonly metadata: { readonly name: string };
  readonly data?: Readonly<Record<string, string>>;
  readonly stringData?: Readonly<Record<string, string>>;
  readonly spec?: PodSpec & {
    readonly template?: { readonly spec: PodSpec };
  };
}

/** A pod with what a real host asked of its guest. */
export interface Recording {
  readonly pod: HostedPod;
  readonly requests: readonly Request[];
}

/** @param root has images.json, and the folder with pod.yaml and testcases.json */
export function readRecording(root: string, folder: string): Recording {
  const text = (...path: readonly string[]): string => readFileSync(join(root, ...path), 'utf8');
  const cases = JSON.parse(text(folder, 'testcases.json')) as readonly (Request & {
    readonly description: string;
  })[];
  const requests = cases.filter(({ description }) => !description.startsWith('made up:'));
  const documents = parseAllDocuments(text(folder, 'pod.yaml')).map(
    (tree) => tree.toJS() as Document,
  );
  const spec = documents
    .map((one) => (one.kind === 'Pod' ? one.spec : one.spec?.template?.spec))
    .find((one) => one !== undefined);
  const [sandbox, ...containers] = creationsIn(requests);
  if (spec === undefined || sandbox === undefined) throw new Error(`${folder} has no pod`);
  const dataOf = (kind: string): NonNullable<HostedPod['configMaps']> =>
    Object.fromEntries(
      documents
        .filter((one) => one.kind === kind)
        .map((one) => [one.metadata.name, one.stringData ?? one.data ?? {}]),
    );
  const entries = containers.flatMap(({ OCI }) => OCI.Process.Env.map(splitEntry));
  const ofFirst = (containers[0]?.OCI.Process.Env ?? []).map(splitEntry);
  const pod = {
    name: sandbox.OCI.Annotations['io.kubernetes.cri.sandbox-name'] ?? '',
    spec,
    images: JSON.parse(text('images.json')) as ImageConfigs,
    configMaps: dataOf('ConfigMap'),
    secrets: dataOf('Secret'),
    services: Object.fromEntries(ofFirst.filter(([name]) => SERVICE_VARIABLE.test(name))),
    values: Object.fromEntries(entries),
  };
  return { pod, requests };
}

function creationsIn(requests: readonly Request[]): readonly Creation[] {
  const creations = requests.filter(({ kind }) => kind === 'CreateContainerRequest');
  return creations.map(({ request }) => request as unknown as Creation);
}

/** Requests that depend on timing, or on what the owner lets out. */
const UNCOMPARED = /^(StatsContainer|ReadStream|GetDiagnosticData)Request$/;

/** Fields whose values depend on the node or on chance. Only their presence is compared. */
const OF_NODE = new RegExp(
  `^(${[
    'CgroupsPath|CPU|Memory|OOMScoreAdj|ApparmorProfile|Major|Minor|FileMode',
    'dns|IPAddresses|hwAddr|gateway',
    'nerdctl/.*|io.kubernetes.cri.(podsandbox.*|sandbox-(cpu-.*|memory|log-.*|uid|namespace))',
  ].join('|')})$`,
);

/** Lists whose order means nothing to the agent. */
const UNORDERED = /^(Bounding|Effective|Permitted|MaskedPaths|AdditionalGids|storages)$/;

/**
 * The distinct requests of a life, without what differs from one run to the next.
 *
 * @returns each as JSON, sorted
 */
export function comparable(requests: readonly Request[]): readonly string[] {
  const names = new Map(
    creationsIn(requests).map(({ container_id, OCI }) => {
      return [container_id, OCI.Annotations['io.kubernetes.cri.container-name'] ?? 'SANDBOX'];
    }),
  );
  const texts = requests.flatMap(({ kind, request }) => {
    const kept = UNCOMPARED.test(kind) ? undefined : essentialsOf(kind, request);
    if (kept === undefined) return [];
    const text = JSON.stringify({ kind, request: normalized(kept, '') }, undefined, 1);
    return [text.replaceAll(/[0-9a-f]{64}/g, (id) => names.get(id) ?? id)];
  });
  return [...new Set(texts)].toSorted();
}

function essentialsOf(kind: string, request: Fields): Fields | undefined {
  const { path, exec_id, container_id } = request;
  // The model knows the names of volumes, and not the files in them.
  if (kind === 'CopyFileRequest') return { path: String(path).split('/').slice(0, 6).join('/') };
  if (kind === 'ExecProcessRequest') return { ...request, exec_id: 'any' };
  return kind === 'WaitProcessRequest' && exec_id !== container_id ? undefined : request;
}

function normalized(value: unknown, key: string): unknown {
  if (OF_NODE.test(key)) return 'any';
  if (typeof value === 'string') return normalizedText(value);
  if (isObject(value)) {
    const keys = Object.keys(value).toSorted();
    return Object.fromEntries(keys.map((inner) => [inner, normalized(value[inner], inner)]));
  }
  if (!Array.isArray(value)) return value;
  const items = value.map((item: unknown) => normalized(item, ''));
  // The sort is stable: variables of one name keep their order.
  const rank = (item: unknown): string =>
    key === 'Env' ? splitEntry(String(item))[0] : JSON.stringify(item);
  const isSorted = key === 'Env' || UNORDERED.test(key);
  return isSorted ? items.toSorted((left, right) => rank(left).localeCompare(rank(right))) : items;
}

function normalizedText(text: string): unknown {
  const pull = 'image_guest_pull=';
  if (text.startsWith(pull)) return normalized(JSON.parse(text.slice(pull.length)), '');
  return text
    .replace(/(?<=[0-9a-f]{64})-[0-9a-f]{16}-/, '-random-')
    .replace(/^\d+:\d+$/, 'disk address')
    .replace(/(?<=\/sandbox\/storage\/).*/, 'disk address');
}
