/**
 * The Coordinators' StatefulSet. Most settings preserve quorum while Kubernetes replaces pods: a
 * restarted replica has a new identity (I2), so deleting three pods at once loses the cluster.
 */
import { posix } from 'node:path';
import { INITDATA_ANNOTATION, hostDataOf, initdataAnnotation, podInitdata } from '../initdata.ts';
import type { Fields } from '../fields.ts';
import { kernelParameters, pullTexts } from '../objects/image-pull.ts';
import { podDemand, type PodDemand } from '../objects/machine-size.ts';
import {
  checkUserDataSize,
  PEER_POD_CLASS,
  PEER_POD_TEXTS,
  PLATFORM_VARIABLE,
} from '../objects/peer-pods.ts';
import { policyDocument } from '../policy.ts';
import { podPolicy } from '../policy/build.ts';
import { ownImage } from '../policy/own-images.ts';
import { policyRego } from '../policy/rego.ts';
import type { Explained } from './document.ts';
import { keyBrokerVariables } from './key-broker.ts';
import { metadata } from './objects.ts';
import {
  GRPC_PORT,
  isOnAzure,
  memoryOf,
  OPERATORS_PORT,
  SERVICE_ACCOUNT_TOKEN,
  SEV_GUEST_DEVICE,
  SIMULATED_RUNTIME,
  SIMULATED_SECRET,
  selectorOf,
  slotsOf,
  type InstallSettings,
  type InstallTee,
} from './settings.ts';
import type { Sha256Hex } from '@witan/core';

const USER = 65_532;
/** Kubernetes rotates the token before it expires, and replicas read it at each login. */
const TOKEN_SECONDS = 3600;
/** Maximum wait at shutdown until the replica can stop safely, in seconds. */
const STOP_WAIT_SECONDS = 240;
const GRACE_SECONDS = STOP_WAIT_SECONDS + 30;
/** From this version on, a topology spread can ignore nodes that the pods cannot run on. */
const TAINTS_POLICY_MINOR = 26;

/** Name of the Coordinator's container. */
export const CONTAINER = 'coordinator';

/** Where a Coordinator without a block device keeps its journal. */
export const DATA_DIRECTORY = '/var/lib/witan';

const INITDATA_VOLUME = 'witan-initdata';
const INITDATA_DIRECTORY = '/run/witan-initdata';
const CREDENTIALS_VOLUME = 'witan-credentials';
const DEVICE_VOLUME = 'witan-sev-guest';
const SIMULATED_VOLUME = 'witan-simulated';
const SIMULATED_DIRECTORY = '/run/witan-simulated';
/** Kata never shares paths under /sys from the host, so this is the guest's own configfs. */
const CONFIGFS_VOLUME = 'witan-configfs';
const CONFIGFS_DIRECTORY = '/sys/kernel/config';

/** The runtime class of Coordinators unless another is chosen. */
export const RUNTIME_CLASSES: Readonly<Record<InstallTee, string>> = {
  simulated: SIMULATED_RUNTIME,
  snp: 'kata-qemu-snp',
  tdx: 'kata-qemu-tdx',
  'az-snp': PEER_POD_CLASS,
  'az-tdx': PEER_POD_CLASS,
};

/** A StatefulSet and the measured configuration of its pods. */
export interface MeasuredStatefulSet extends Explained {
  /** Initdata as the pods carry it. */
  readonly annotation: string;
  readonly initdata: Uint8Array;
  readonly hostData: Sha256Hex;
}

/** Settings whose image may be supplied separately. */
interface Described extends Omit<InstallSettings, 'image'> {
  readonly image: string | undefined;
}

/** @throws KubernetesError KUBERNETES_INITDATA_TOO_LARGE */
export function statefulSet(settings: InstallSettings): MeasuredStatefulSet {
  const initdata = initdataOf(settings, podSpec(settings));
  const path = `StatefulSet ${settings.name}`;
  const annotation = initdataAnnotation(initdata, path);
  if (isOnAzure(settings.tee)) checkUserDataSize(annotation, path);
  return {
    ...describe(settings, annotation),
    annotation,
    initdata,
    hostData: hostDataOf(initdata),
  };
}

/** The part that does not depend on images and keys; it cannot run without the rest. */
export function unmeasuredStatefulSet(settings: Omit<InstallSettings, 'image'>): Explained {
  return describe({ ...settings, image: undefined }, undefined);
}

function describe(settings: Described, annotation: string | undefined): Explained {
  const template = ['spec', 'template'];
  const ofPod = notesOfPod(settings.tee).map(
    ([path, text]) => [[...template, 'spec', ...path], text] as const,
  );
  const measured = 'Measured initdata: the slots, the initially trusted peers and the policy.';
  return {
    about: 'The replicas. A restarted replica has a new identity and must be admitted again.',
    object: {
      apiVersion: 'apps/v1',
      kind: 'StatefulSet',
      metadata: metadata(settings, settings.name),
      spec: {
        serviceName: `${settings.name}-peers`,
        replicas: settings.replicas,
        // No updateStrategy: `witan upgrade` owns the partition, and an apply must not reset it.
        podManagementPolicy: 'Parallel',
        selector: { matchLabels: selectorOf(settings) },
        template: {
          metadata: {
            labels: selectorOf(settings),
            ...(annotation === undefined ? {} : { annotations: annotationsOf(annotation) }),
          },
          spec: { ...settings.placement, ...podSpec(settings) },
        },
        ...dataClaims(settings),
      },
    },
    notes: [
      [['spec', 'podManagementPolicy'], 'Bootstrap requires all replicas to be running.'],
      ...(annotation === undefined
        ? []
        : [[[...template, 'metadata', 'annotations', INITDATA_ANNOTATION], measured] as const]),
      ...ofPod,
    ],
  };
}

/** The annotation that the Kata runtime measures. */
export function annotationsOf(annotation: string): Fields {
  return { [INITDATA_ANNOTATION]: annotation };
}

/** The files for the guest components in the Coordinators' initdata. */
export function coordinatorTexts(settings: InstallSettings): Readonly<Record<string, string>> {
  const { tee, network, blocksHttp, guestTexts, commandLine = '' } = settings;
  const kernel = kernelParameters(commandLine);
  return {
    ...(isOnAzure(tee) && PEER_POD_TEXTS),
    ...guestTexts,
    ...pullTexts({ ...network, blocksHttp }, kernel, guestTexts?.['cdh.toml']),
  };
}

function initdataOf(settings: InstallSettings, spec: Fields): Uint8Array {
  const { name, namespace, tee, developmentRoots, peers, sealing, floorKeeper } = settings;
  const { network } = settings;
  const subject = { workload: name, namespace, kind: 'StatefulSet', name };
  const policy = policyDocument({ ...subject, ...(network && { network }) }, spec);
  const agentPolicy = tee === 'simulated' ? undefined : coordinatorPolicy(settings, spec);
  return podInitdata(
    { policy, agentPolicy, others: coordinatorTexts(settings) },
    {
      kind: 'Coordinator',
      slots: slotsOf(settings),
      ...(developmentRoots.length === 0 ? {} : { developmentRoots }),
      ...(peers.length === 0 ? {} : { peers }),
      ...(sealing === undefined ? {} : { sealing }),
      ...(floorKeeper === undefined ? {} : { floorKeeper }),
      ...(settings.firstOwners && { firstOwners: settings.firstOwners }),
    },
  );
}

/** Logs of Coordinators hold no secrets, and operators need them. */
function coordinatorPolicy({ name, containerRuntime }: InstallSettings, spec: Fields): string {
  const place = `StatefulSet ${name}`;
  const policy = podPolicy({
    kind: 'StatefulSet',
    name,
    isNameGenerated: false,
    namespace: undefined,
    spec: { value: spec, path: place },
    labels: {},
    annotations: {},
    imageOf: () => ownImage('coordinator'),
    contents: () => undefined,
    logs: new Set([CONTAINER]),
    changing: new Set(),
    containerRuntime,
  });
  return policyRego(policy, place);
}

function podSpec(settings: Described): Fields {
  const { name, tee } = settings;
  return {
    runtimeClassName: settings.runtimeClass ?? RUNTIME_CLASSES[tee],
    serviceAccountName: name,
    automountServiceAccountToken: false,
    enableServiceLinks: false,
    terminationGracePeriodSeconds: GRACE_SECONDS,
    securityContext: {
      ...(!isBareMetal(tee)
        ? { runAsNonRoot: true, runAsUser: USER, runAsGroup: USER, fsGroup: USER }
        : { runAsUser: 0, runAsGroup: 0 }),
      seccompProfile: { type: 'RuntimeDefault' },
    },
    topologySpreadConstraints: spreads(settings),
    containers: [container(settings)],
    volumes: [
      ...credentials(settings).volumes,
      {
        name: INITDATA_VOLUME,
        downwardAPI: {
          items: [
            {
              path: 'initdata',
              fieldRef: fieldRef(`metadata.annotations['${INITDATA_ANNOTATION}']`),
            },
          ],
        },
      },
      platformVolume(tee).volume,
    ],
  };
}

function isBareMetal(tee: InstallTee): boolean {
  return tee === 'snp' || tee === 'tdx';
}

/** The source of evidence. A peer pod has a service for that, and needs a place for its journal. */
function platformVolume(tee: InstallTee): { readonly volume: Fields; readonly mount: Fields } {
  if (isOnAzure(tee)) {
    return {
      volume: { name: 'data', emptyDir: { medium: 'Memory' } },
      mount: { name: 'data', mountPath: DATA_DIRECTORY },
    };
  }
  if (tee === 'simulated') {
    return {
      volume: { name: SIMULATED_VOLUME, secret: { secretName: SIMULATED_SECRET } },
      mount: { name: SIMULATED_VOLUME, mountPath: SIMULATED_DIRECTORY, readOnly: true },
    };
  }
  return {
    volume: { name: CONFIGFS_VOLUME, hostPath: { path: CONFIGFS_DIRECTORY } },
    mount: { name: CONFIGFS_VOLUME, mountPath: CONFIGFS_DIRECTORY },
  };
}

/** Spells out the default `apiVersion`; otherwise every apply reports the field as changed. */
function fieldRef(fieldPath: string): Fields {
  return { apiVersion: 'v1', fieldPath };
}

/**
 * Volumes and mounts for access to the sealing provider. They come first in both lists, because
 * kustomize prepends the items that a patch adds.
 */
export function credentials({
  name,
  tee,
  sealing,
  credentialFile,
}: Pick<InstallSettings, 'name' | 'tee' | 'sealing' | 'credentialFile'>): {
  readonly volumes: readonly Fields[];
  readonly volumeMounts: readonly Fields[];
} {
  if (tee === 'snp' && sealing?.['provider'] === 'snp-derived-key') {
    // Like configfs, Kata mounts this path from the guest.
    return {
      volumes: [{ name: DEVICE_VOLUME, hostPath: { path: SEV_GUEST_DEVICE } }],
      volumeMounts: [{ name: DEVICE_VOLUME, mountPath: SEV_GUEST_DEVICE }],
    };
  }
  if (credentialFile === undefined) return { volumes: [], volumeMounts: [] };
  const token = { path: posix.basename(credentialFile), expirationSeconds: TOKEN_SECONDS };
  const source =
    credentialFile === SERVICE_ACCOUNT_TOKEN
      ? { projected: { sources: [{ serviceAccountToken: token }] } }
      : { secret: { secretName: `${name}-credentials` } };
  const mountPath = posix.dirname(credentialFile);
  return {
    volumes: [{ name: CREDENTIALS_VOLUME, ...source }],
    volumeMounts: [{ name: CREDENTIALS_VOLUME, mountPath, readOnly: true }],
  };
}

/** Environment variables for risks that the owner accepts. First, like `credentials`. */
export function riskVariables({
  allowOldTdxKernel,
}: Pick<InstallSettings, 'allowOldTdxKernel'>): readonly Fields[] {
  return allowOldTdxKernel === true ? [{ name: 'WITAN_ALLOW_OLD_TDX_KERNEL', value: 'true' }] : [];
}

/** Where the Coordinators get endorsements. The guest policy lets the host add no variable. */
export function networkVariables({
  network = {},
}: Pick<InstallSettings, 'network'>): readonly Fields[] {
  return Object.entries({
    WITAN_ENDORSEMENTS_MIRROR: network.endorsementsMirror?.join(','),
    WITAN_ENDORSEMENTS_OFFLINE: network.endorsementsOffline && 'true',
    WITAN_ENDORSEMENTS_PROXY: network.proxy,
    NO_PROXY: network.proxyExcept,
  }).flatMap(([name, value]) => (value === undefined ? [] : [{ name, value }]));
}

/** From a Secret, because the guest policy would fix the value of a ConfigMap. */
export function restoreVariables({
  name,
  firstOwners,
  lacksRestoreVariable,
}: Pick<InstallSettings, 'name' | 'firstOwners' | 'lacksRestoreVariable'>): readonly Fields[] {
  if (firstOwners === undefined || lacksRestoreVariable === true) return [];
  const secretKeyRef = { name: `${name}-restore`, key: 'backup', optional: true };
  return [{ name: 'WITAN_RESTORE_BACKUP', valueFrom: { secretKeyRef } }];
}

/** Spreads replicas across hosts if that helps; a laptop may have only one schedulable node. */
function spreads(settings: Described): readonly Fields[] {
  const spread = (topologyKey: string, whenUnsatisfiable: string): Fields => ({
    maxSkew: 1,
    topologyKey,
    whenUnsatisfiable,
    labelSelector: { matchLabels: selectorOf(settings) },
  });
  const zones = spread('topology.kubernetes.io/zone', 'ScheduleAnyway');
  if (settings.tee === 'simulated')
    return [zones, spread('kubernetes.io/hostname', 'ScheduleAnyway')];
  const honours = settings.kubernetesMinor >= TAINTS_POLICY_MINOR;
  return [
    zones,
    {
      ...spread('kubernetes.io/hostname', 'DoNotSchedule'),
      ...(honours ? { nodeTaintsPolicy: 'Honor' } : {}),
    },
  ];
}

function container(settings: Described): Fields {
  const { name, tee, image } = settings;
  const isSimulated = tee === 'simulated';
  const data = isBareMetal(tee) ? '/dev/witan-data' : DATA_DIRECTORY;
  const probe = (path: string): Fields => ({
    httpGet: { path, port: 'operators' },
    timeoutSeconds: 5,
  });
  return {
    name: CONTAINER,
    ...(image === undefined ? {} : { image }),
    imagePullPolicy: 'IfNotPresent',
    env: [
      ...riskVariables(settings),
      ...keyBrokerVariables(settings),
      ...networkVariables(settings),
      ...restoreVariables(settings),
      { name: 'WITAN_SLOT', valueFrom: { fieldRef: fieldRef('metadata.name') } },
      { name: 'WITAN_LISTEN', value: `0.0.0.0:${GRPC_PORT}` },
      { name: 'WITAN_OPERATORS', value: `0.0.0.0:${OPERATORS_PORT}` },
      { name: 'WITAN_PEERS', value: `{slot}.${name}-peers:${GRPC_PORT}` },
      { name: 'WITAN_STOP_WAIT', value: String(STOP_WAIT_SECONDS) },
      { name: 'WITAN_DATA', value: data },
      { name: 'WITAN_INITDATA', value: `${INITDATA_DIRECTORY}/initdata` },
      ...(isSimulated ? [{ name: 'WITAN_SIM_KEYS', value: SIMULATED_DIRECTORY }] : []),
      ...(isOnAzure(tee) ? [PLATFORM_VARIABLE] : []),
    ],
    ports: [
      { name: 'grpc', containerPort: GRPC_PORT },
      { name: 'operators', containerPort: OPERATORS_PORT },
    ],
    startupProbe: { ...probe('/startupz'), periodSeconds: 1, failureThreshold: 300 },
    readinessProbe: { ...probe('/readyz'), periodSeconds: 1, failureThreshold: 2 },
    livenessProbe: { ...probe('/livez'), periodSeconds: 10, failureThreshold: 6 },
    resources: resourcesOf(settings),
    securityContext: {
      allowPrivilegeEscalation: false,
      readOnlyRootFilesystem: true,
      capabilities: { drop: ['ALL'] },
    },
    volumeMounts: [
      ...credentials(settings).volumeMounts,
      ...(isSimulated ? [{ name: 'data', mountPath: data }] : []),
      { name: INITDATA_VOLUME, mountPath: INITDATA_DIRECTORY, readOnly: true },
      platformVolume(tee).mount,
    ],
    ...(isBareMetal(tee) && { volumeDevices: [{ name: 'data', devicePath: data }] }),
  };
}

/** The limits determine the VM's size, and the launch digest covers its vCPU count. */
function resourcesOf(settings: Pick<InstallSettings, 'tee' | 'memory'>): Fields {
  const memory = memoryOf(settings);
  if (settings.tee === 'simulated')
    return { requests: { cpu: '100m', memory: '256Mi' }, limits: { memory } };
  const requests = { cpu: '1', memory: isOnAzure(settings.tee) ? '1Gi' : memory };
  return { requests, limits: { cpu: '1', memory } };
}

/** The limits that size a Coordinator's virtual machine on real hardware. */
export function coordinatorDemand(memory?: string): PodDemand {
  const spec = { containers: [{ resources: resourcesOf({ tee: 'snp', memory }) }] };
  return podDemand({ value: spec, path: CONTAINER }, { value: {}, path: CONTAINER });
}

/**
 * The PersistentVolumeClaim template, which a patch must repeat in full. It includes the fields
 * that the API server adds, because server-side apply compares the whole list as one value.
 */
export function dataClaims({
  tee,
  storage,
  storageClass,
}: Pick<InstallSettings, 'tee' | 'storage' | 'storageClass'>): Fields {
  if (isOnAzure(tee)) return {};
  const claim = {
    apiVersion: 'v1',
    kind: 'PersistentVolumeClaim',
    metadata: { name: 'data' },
    spec: {
      accessModes: ['ReadWriteOnce'],
      volumeMode: tee === 'simulated' ? 'Filesystem' : 'Block',
      ...(storageClass === undefined ? {} : { storageClassName: storageClass }),
      resources: { requests: { storage } },
    },
    status: { phase: 'Pending' },
  };
  return { volumeClaimTemplates: [claim] };
}

type Note = readonly [path: readonly (string | number)[], text: string];

function notesOfPod(tee: InstallTee): readonly Note[] {
  const notes: readonly Note[] = [
    [
      ['terminationGracePeriodSeconds'],
      'Must exceed WITAN_STOP_WAIT. On SIGTERM, a replica waits until the others have a quorum\n' +
        'without it, and transfers leadership. The guest policy does not allow a preStop hook.',
    ],
    [
      ['containers', 0, 'readinessProbe'],
      'Makes a rolling update wait for each replica. Without it, the cluster loses its quorum.',
    ],
  ];
  if (tee === 'simulated') return notes;
  if (isOnAzure(tee))
    return [
      ...notes,
      [['volumes'], 'A peer pod has no block device, so the journal is in memory.'],
    ];
  return [
    ...notes,
    [['securityContext'], 'Root owns the block device and configfs. The VM runs only this pod.'],
    [['volumes'], 'Attestation uses configfs, which Kata mounts from the guest, not the host.'],
    [
      ['containers', 0, 'resources'],
      'The CPU limit sets the vCPU count, which is part of the launch measurement.',
    ],
    [
      ['containers', 0, 'volumeDevices'],
      'A confidential VM shares no file system with the host, so it uses a block device.',
    ],
  ];
}
