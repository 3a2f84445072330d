/** Adds the init container that attests the pod and writes its certificate, key and secrets. */
import { INITDATA_ANNOTATION } from '@witan/manifest';
import { annotation, type Annotation } from '../annotations.ts';
import { asSwitch } from '../fields.ts';
import { CONFIGFS_MOUNT, CONFIGFS_VOLUME } from '../guest-configfs.ts';
import { limitOf } from '../objects/machine-size.ts';
import { HOST_PREFIX, INITIALIZER_NAME, OUTPUT_PATH, OUTPUT_VOLUME } from '../objects/names.ts';
import { readAmounts, type Amounts } from '../objects/own-resources.ts';
import { PLATFORM_VARIABLE } from '../objects/peer-pods.ts';
import { addContainer, addMounts, addVariables, addVolume } from './injector.ts';
import type { Injector, PodDraft } from './injector.ts';
import { usesLauncher } from './launcher.ts';
import { hasNativeSidecars } from './native-sidecars.ts';
import { resourcesOf, type Size } from './resources.ts';
import type { Container, Volume, VolumeMount } from '../objects/api-types.ts';
import { addOutputGroup, initializerUser, OUTPUT_GROUP } from './users.ts';

const INITDATA_VOLUME = 'witan-initdata';
/** Where Witan's containers find the pod's initdata. */
export const INITDATA_DIRECTORY = '/run/witan-initdata';
const INITDATA_FILE = 'initdata';
/** Directories where the initializer reads host-provided volumes and writes the verified copies. */
export const HOST_DIRECTORY = '/run/witan-host';
export const CONTENTS_DIRECTORY = '/run/witan-contents';
const SIMULATED_VOLUME = 'witan-simulated';
/** Where they find the keys of simulated hardware. */
export const SIMULATED_DIRECTORY = '/run/witan-simulated';

const RESOURCES = annotation('witan.dev/initializer-resources', readAmounts);
/** Lets the pod start on a TDX kernel that cannot verify the initdata. */
const ALLOW_OLD_TDX_KERNEL = annotation('witan.dev/allow-old-tdx-kernel', asSwitch);

/** Adds the initializer, its volumes, and a shared group if containers run as other users. */
export const initializer: Injector = {
  annotations: [RESOURCES, ALLOW_OLD_TDX_KERNEL],
  containers: { [INITIALIZER_NAME]: 'initializer' },
  inject,
};

function inject(pod: PodDraft): void {
  const container = initializerContainer(pod, INITIALIZER_NAME);
  for (const name of Object.keys(pod.measured.contents ?? {})) {
    addMounts(
      container,
      { name: HOST_PREFIX + name, mountPath: `${HOST_DIRECTORY}/${name}`, readOnly: true },
      { name, mountPath: `${CONTENTS_DIRECTORY}/${name}` },
    );
  }
  if (pod.applications.some(usesLauncher)) addVariables(container, { WITAN_LAUNCHER: 'true' });
  if (initializerUser(pod).needsGroup) addOutputGroup(pod);
  addContainer(pod, container, 'init');
  // In a confidential virtual machine this is encrypted memory that ends with the pod.
  addVolume(pod, { name: OUTPUT_VOLUME, emptyDir: { medium: 'Memory', sizeLimit: '16Mi' } });
  // The downward API is untrusted: the bytes must hash to the HOST_DATA in the pod's evidence.
  const fieldPath = `metadata.annotations['${INITDATA_ANNOTATION}']`;
  // `items` is replaced as a whole, so without the default every apply would report a change.
  const fieldRef = { apiVersion: 'v1', fieldPath };
  const downwardAPI = { items: [{ path: INITDATA_FILE, fieldRef }] };
  addVolume(pod, { name: INITDATA_VOLUME, downwardAPI });
  addEvidenceVolume(pod);
}

/** Also removes the volume of an earlier run's settings: Pod Security checks unmounted ones too. */
function addEvidenceVolume(pod: PodDraft): void {
  const wanted = evidenceAccess(pod)?.volume;
  const stale = [SIMULATED_VOLUME, CONFIGFS_VOLUME.name].filter((name) => name !== wanted?.name);
  const spec = pod.spec.value;
  if (pod.previous.size > 0) spec.volumes &&= spec.volumes.filter((v) => !stale.includes(v.name));
  if (wanted !== undefined) addVolume(pod, wanted);
}

/**
 * Evidence comes from the guest's configfs. A peer pod, or one that forbids root, has no such
 * volume; its initializer asks the guest components.
 */
function evidenceAccess(pod: PodDraft): { volume: Volume; mount: VolumeMount } | undefined {
  const { simulated } = pod.settings;
  if (simulated !== undefined) {
    return {
      volume: { name: SIMULATED_VOLUME, secret: { secretName: simulated.secretName } },
      mount: { name: SIMULATED_VOLUME, mountPath: SIMULATED_DIRECTORY, readOnly: true },
    };
  }
  if (pod.measured.peerPod || initializerUser(pod).runAsNonRoot) return undefined;
  return { volume: { ...CONFIGFS_VOLUME }, mount: { ...CONFIGFS_MOUNT } };
}

/** A container that runs the initializer's program. It meets Pod Security where the pod does. */
export function initializerContainer(
  pod: PodDraft,
  name: string,
  size: Size = initializerSize(pod),
  sizeOverride: Annotation<Partial<Amounts>> = RESOURCES,
): Container {
  const { settings, requested } = pod;
  const { runAsUser, runAsNonRoot, needsGroup } = initializerUser(pod);
  const evidence = evidenceAccess(pod);
  const resources = resourcesOf(pod, size, requested(sizeOverride));
  const container: Container = {
    name,
    image: settings.initializerImage,
    env: pod.measured.peerPod ? [{ ...PLATFORM_VARIABLE }] : [],
    ...(resources && { resources }),
    securityContext: {
      runAsUser,
      runAsNonRoot,
      allowPrivilegeEscalation: false,
      readOnlyRootFilesystem: true,
      capabilities: { drop: ['ALL'] },
      seccompProfile: { type: 'RuntimeDefault' },
    },
    volumeMounts: [
      { name: OUTPUT_VOLUME, mountPath: OUTPUT_PATH },
      { name: INITDATA_VOLUME, mountPath: INITDATA_DIRECTORY, readOnly: true },
      ...(evidence === undefined ? [] : [evidence.mount]),
    ],
  };
  addVariables(container, {
    WITAN_INITDATA: `${INITDATA_DIRECTORY}/${INITDATA_FILE}`,
    WITAN_OUTPUT: OUTPUT_PATH,
    ...(needsGroup && { WITAN_OUTPUT_GROUP: String(OUTPUT_GROUP) }),
    ...(settings.simulated && { WITAN_SIM_KEYS: SIMULATED_DIRECTORY }),
    ...(requested(ALLOW_OLD_TDX_KERNEL) && { WITAN_ALLOW_OLD_TDX_KERNEL: 'true' }),
  });
  return container;
}

/** An init container runs alone. Up to the largest limit of another, it adds nothing to the pod. */
function initializerSize(pod: PodDraft): Size {
  const limits = pod.applications.map((one) => limitOf(one, 'cpu'));
  const millis = Math.ceil(Math.max(hasNativeSidecars(pod) ? 500 : 250, ...limits));
  const cpu = millis >= 1000 ? '1' : `${millis}m`;
  return { requests: { cpu: '100m', memory: '64Mi' }, limits: { cpu, memory: '256Mi' } };
}
