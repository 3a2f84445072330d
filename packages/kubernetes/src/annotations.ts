/** Parses the Witan annotations of a pod template. */
import { createHash } from 'node:crypto';
import { isIP } from 'node:net';
import { textList } from '@witan/core';
import {
  isDnsName,
  TRANSIT_KEYS_PER_WORKLOAD_MAX,
  VOLUMES_PER_WORKLOAD_MAX,
} from '@witan/manifest';
import { KubernetesError } from './errors.ts';
import {
  asFields,
  asSwitch,
  asText,
  field,
  invalid,
  keyPath,
  optionalList,
  type Fields,
  type Located,
} from './fields.ts';
import { KEY_BROKER_ANNOTATIONS } from './inject/credentials/key-broker.ts';
import { MESH_ANNOTATIONS, readMeshAnnotations, type MeshAnnotations } from './mesh/annotations.ts';
import { readAmounts, type OwnResources } from './objects/own-resources.ts';
import type { ConfidentialPod } from './objects/pods.ts';

const PREFIX = 'witan.dev/';

type FeatureAnnotations = typeof MESH_ANNOTATIONS & typeof KEY_BROKER_ANNOTATIONS;

/** Supported annotations. Any other under `witan.dev/` is rejected as a typo. */
export const ANNOTATIONS: FeatureAnnotations & {
  /** Name of the workload in the manifest. Default: the object's name. */
  readonly workload: string;
  /** Comma-separated SANs for the certificate, used instead of the Services' names. */
  readonly dnsNames: string;
  /** Names of derived secrets, comma separated. `NAME:text` is a password. */
  readonly secrets: string;
  /** Names of imported secrets, comma separated. */
  readonly importedSecrets: string;
  /** Lifetime of the certificate: a number with the unit s, m, h or d. */
  readonly certificateLifetime: string;
  /** Containers whose output the host may read, comma separated; `*` for all. */
  readonly logs: string;
  /** Volumes whose contents the host decides, and `secret/NAME` for variables; comma separated. */
  readonly changing: string;
  /** Parts of `emptyDir` volumes that are files, as `VOLUME/SUBPATH`, comma separated. */
  readonly subPathFiles: string;
  /** `true` lets the pod start on a TDX kernel that cannot verify the initdata. */
  readonly allowOldTdxKernel: string;
  /** `false` starts containers without checking their /etc/hosts. */
  readonly checkHosts: string;
  /** `true` or `false`: whether a long-running pod gets the renewer container. */
  readonly renewer: string;
  /** Names of the keys for Vault's auto-unseal, comma separated. */
  readonly transitKeys: string;
  /** JWT-SVIDs to keep in files, as `NAME=AUDIENCE` or `NAME:RS256=AUDIENCE`, comma separated. */
  readonly tokenFiles: string;
  /** CPU and memory of the initializer, such as `cpu=500m,memory=384Mi`. */
  readonly initializerResources: string;
  /** The same for the renewer. */
  readonly renewerResources: string;
  /** Claims that the guest encrypts, by the names of their volumes, comma separated. */
  readonly encryptedVolumes: string;
  /** CPU and memory of the sidecar that opens them. */
  readonly volumesResources: string;
} = {
  workload: 'witan.dev/workload',
  dnsNames: 'witan.dev/dns-names',
  secrets: 'witan.dev/secrets',
  importedSecrets: 'witan.dev/imported-secrets',
  certificateLifetime: 'witan.dev/certificate-lifetime',
  logs: 'witan.dev/logs',
  changing: 'witan.dev/changing',
  subPathFiles: 'witan.dev/sub-path-files',
  allowOldTdxKernel: 'witan.dev/allow-old-tdx-kernel',
  checkHosts: 'witan.dev/check-hosts',
  renewer: 'witan.dev/renewer',
  transitKeys: 'witan.dev/transit-keys',
  tokenFiles: 'witan.dev/token-files',
  initializerResources: 'witan.dev/initializer-resources',
  renewerResources: 'witan.dev/renewer-resources',
  encryptedVolumes: 'witan.dev/encrypted-volumes',
  volumesResources: 'witan.dev/volumes-resources',
  ...MESH_ANNOTATIONS,
  ...KEY_BROKER_ANNOTATIONS,
};

const LABEL = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/;
const SECONDS: Readonly<Record<string, number>> = { s: 1, m: 60, h: 3600, d: 86_400 };

/** The owner's settings for one workload. */
export interface WorkloadAnnotations {
  readonly name: string;
  /** Default: the names of the Services. */
  readonly dnsNames: readonly string[] | undefined;
  /** In canonical form (RFC 5952). */
  readonly ipAddresses: readonly string[];
  readonly secrets: readonly string[];
  /** The derived secrets that are passwords. */
  readonly textSecrets: readonly string[];
  readonly importedSecrets: readonly string[];
  /** Undefined: the manifest's default. */
  readonly certificateLifetimeSeconds: number | undefined;
  /** Containers whose output the host may read. */
  readonly logs: ReadonlySet<string>;
  /** Volumes whose contents the host decides, also while the pod runs. */
  readonly changing: ReadonlySet<string>;
  readonly subPathFiles: readonly string[];
  readonly encryptedVolumes: readonly string[];
  readonly transitKeys: readonly string[];
  readonly allowOldTdxKernel: boolean;
  readonly checksHosts: boolean;
  /** Whether to add the renewer. Undefined: unless the pod runs its own. */
  readonly renewer: boolean | undefined;
  readonly resources: OwnResources;
  /** Undefined for a pod outside the service mesh. */
  readonly mesh: MeshAnnotations | undefined;
}

/** @throws KubernetesError KUBERNETES_FIELD_INVALID, KUBERNETES_FIELD_WRONG_TYPE */
export function readAnnotations(
  given: ConfidentialPod,
  isMeshDefault: boolean = false,
): WorkloadAnnotations {
  const known: readonly string[] = Object.values(ANNOTATIONS);
  for (const key of Object.keys(given.annotations.value)) {
    if (!key.startsWith(PREFIX) || known.includes(key)) continue;
    throw new KubernetesError('KUBERNETES_FIELD_INVALID', {
      path: keyPath(given.annotations.path, key),
      expected: known.join(', '),
      found: key,
    });
  }
  // A template writes an empty annotation for a value that is not set.
  const set = Object.entries(given.annotations.value).filter(([, value]) => value !== '');
  const annotations = { ...given.annotations, value: Object.fromEntries(set) };
  const pod = { ...given, annotations };
  const name = field(annotations, ANNOTATIONS.workload);
  const listed = field(annotations, ANNOTATIONS.dnsNames);
  const names = listed && readCertificateNames(listed);
  const lifetime = field(annotations, ANNOTATIONS.certificateLifetime);
  const renewer = field(annotations, ANNOTATIONS.renewer);
  const checkHosts = field(annotations, ANNOTATIONS.checkHosts);
  const oldKernel = field(annotations, ANNOTATIONS.allowOldTdxKernel);
  return {
    name: name === undefined ? nameOfObject(pod) : readLabel(name),
    dnsNames: names?.filter((one) => isIP(one) === 0),
    ipAddresses: names?.filter((one) => isIP(one) !== 0) ?? [],
    ...readSecrets(annotations),
    certificateLifetimeSeconds: lifetime === undefined ? undefined : readLifetime(lifetime),
    logs: readParts(pod, ANNOTATIONS.logs, ['initContainers', 'containers']),
    changing: readChanging(pod),
    subPathFiles: readSubPathFiles(field(annotations, ANNOTATIONS.subPathFiles)),
    encryptedVolumes: readLabels(
      field(annotations, ANNOTATIONS.encryptedVolumes),
      'volume',
      VOLUMES_PER_WORKLOAD_MAX,
    ),
    transitKeys: readLabels(
      field(annotations, ANNOTATIONS.transitKeys),
      'key',
      TRANSIT_KEYS_PER_WORKLOAD_MAX,
    ),
    resources: {
      initializer: readAmounts(field(annotations, ANNOTATIONS.initializerResources)),
      renewer: readAmounts(field(annotations, ANNOTATIONS.renewerResources)),
      volumes: readAmounts(field(annotations, ANNOTATIONS.volumesResources)),
    },
    allowOldTdxKernel: oldKernel !== undefined && asSwitch(oldKernel),
    checksHosts: checkHosts === undefined || asSwitch(checkHosts),
    mesh: readMeshAnnotations(pod, isMeshDefault),
    renewer: renewer === undefined ? undefined : readBoolean(renewer),
  };
}

function readSecrets(
  annotations: Located<Fields>,
): Pick<WorkloadAnnotations, 'secrets' | 'textSecrets' | 'importedSecrets'> {
  const derived = field(annotations, ANNOTATIONS.secrets);
  const imported = field(annotations, ANNOTATIONS.importedSecrets);
  const nameOf = (item: string): string => item.replace(/:text$/, '');
  const items = derived
    ? readNames(derived, (one) => isLabel(nameOf(one)), 'names (DNS labels)')
    : [];
  const secrets = items.map(nameOf);
  if (derived && new Set(secrets).size < items.length) throw invalid(derived, 'different names');
  const isFree = (name: string): boolean => isLabel(name) && !secrets.includes(name);
  const what = `names (DNS labels) that are not in ${ANNOTATIONS.secrets}`;
  return {
    secrets,
    textSecrets: secrets.filter((name) => !items.includes(name)),
    importedSecrets: imported ? readNames(imported, isFree, what) : [],
  };
}

function readLabels(located: Located | undefined, what: string, most: number): readonly string[] {
  if (located === undefined) return [];
  const names = readNames(located, isLabel, `${what} names`);
  if (names.length <= most) return names;
  throw invalid(located, `at most ${most} ${what}s`);
}

/** Kubernetes allows dots and up to 253 characters in most names; a workload name is a label. */
function nameOfObject({ name, object }: ConfidentialPod): string {
  const label = name.replaceAll('.', '-');
  const hash = (): string => createHash('sha256').update(name).digest('hex').slice(0, 8);
  const short = label.length > 63 ? `${label.slice(0, 54)}-${hash()}` : label;
  if (isLabel(short)) return short;
  const located = { value: name, path: `${object.top.path} metadata.name` };
  throw invalid(located, `a DNS name, or a workload name in ${ANNOTATIONS.workload}`);
}

function readBoolean(located: Located): boolean {
  const text = asText(located);
  if (text !== 'true' && text !== 'false') throw invalid(located, '"true" or "false"');
  return text === 'true';
}

/** `secret/NAME` stands for the variables from a Secret, and `secret/*` for those from any. */
function readChanging(pod: ConfidentialPod): ReadonlySet<string> {
  const found = field(pod.annotations, ANNOTATIONS.changing);
  const names = found === undefined ? [] : textList(asText(found));
  const secrets = names.includes('*')
    ? ['secret/*']
    : names.filter((one) => /^secret\/./.test(one));
  const volumes = [...readParts(pod, ANNOTATIONS.changing, ['volumes'], secrets)];
  // `*` must not include the volumes that an earlier run added.
  const isAdded = (name: string): boolean => names.includes('*') && /^witan(-|$)/.test(name);
  return new Set([...volumes.filter((name) => !isAdded(name)), ...secrets]);
}

function readSubPathFiles(located: Located | undefined): readonly string[] {
  if (located === undefined) return [];
  return readNames(located, (one) => /^[^/]+\/./.test(one), 'paths of the form VOLUME/SUBPATH');
}

/** Reads names of the pod's containers or volumes; an unknown name is rejected. */
function readParts(
  { annotations, spec }: ConfidentialPod,
  key: string,
  lists: readonly string[],
  others: readonly string[] = [],
): ReadonlySet<string> {
  const found = field(annotations, key);
  if (found === undefined) return new Set();
  const known = lists.flatMap((list) =>
    optionalList(spec, list).map((item) => String(asFields(item).value['name'])),
  );
  const names = textList(asText(found));
  if (names.length === 1 && names[0] === '*') return new Set(known);
  if (names.length > 0 && names.every((name) => [...known, ...others].includes(name)))
    return new Set(names);
  throw invalid(found, `names out of ${known.join(', ')}, separated by commas, or *`);
}

function isLabel(text: string): boolean {
  return LABEL.test(text);
}

/** Reads host names, wildcards and IP addresses in the canonical form used in certificates. */
function readCertificateNames(located: Located): readonly string[] {
  const names = textList(asText(located)).map((text) => canonicalAddress(text) ?? text);
  const isSet = names.length > 0 && new Set(names).size === names.length;
  if (isSet && names.every((name) => isIP(name) !== 0 || isDnsName(name))) return names;
  const expected = 'different host names, wildcards such as *.orders.svc, or IP addresses';
  throw invalid(located, `${expected}, separated by commas`);
}

/** An IP address in RFC 5952 form; undefined if the string is not an address. */
function canonicalAddress(text: string): string | undefined {
  if (isIP(text) !== 6 || text.includes('%')) return isIP(text) === 4 ? text : undefined;
  return new URL(`http://[${text}]`).hostname.slice(1, -1);
}

function readLabel(located: Located): string {
  const text = asText(located);
  if (!isLabel(text)) {
    throw invalid(located, 'a DNS label (a-z, 0-9, "-", at most 63 characters)');
  }
  return text;
}

function readNames(
  located: Located,
  accept: (text: string) => boolean,
  what: string,
): readonly string[] {
  const names = textList(asText(located));
  const isSet = names.length > 0 && new Set(names).size === names.length;
  if (isSet && names.every(accept)) return names;
  throw invalid(located, `different ${what}, separated by commas`);
}

function readLifetime(located: Located): number {
  const match = /^([1-9][0-9]{0,8})([smhd])$/.exec(asText(located));
  const seconds = Number(match?.[1]) * (SECONDS[match?.[2] ?? ''] ?? Number.NaN);
  if (Number.isNaN(seconds)) throw invalid(located, 'a number with s, m, h or d, for example 24h');
  return seconds;
}
