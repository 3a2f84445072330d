/**
 * A pod that prints its TDX quote. It needs no Coordinators, but has initdata with a policy: a
 * closed guest runs no other pod, and the initdata's disk is part of RTMR0.
 */
import { AGENT_POLICY_ENTRY, writeInitdata } from '@witan/manifest';
import type { ContainerRuntime } from '../container-runtimes.ts';
import type { Fields } from '../fields.ts';
import { CONFIGFS_MOUNT, CONFIGFS_VOLUME } from '../guest-configfs.ts';
import { INITDATA_ANNOTATION, initdataAnnotation } from '../initdata.ts';
import { kernelParameters, pullTexts, type PullSettings } from '../objects/image-pull.ts';
import { MIB, type PodLimits } from '../objects/machine-size.ts';
import { podPolicy } from '../policy/build.ts';
import { ownImage } from '../policy/own-images.ts';
import { policyRego } from '../policy/rego.ts';
import { toYaml } from './document.ts';

interface QuotePod {
  readonly name: string;
  /** The CLI's image, pinned by digest. */
  readonly image: string;
  readonly runtimeClass: string;
  readonly containerRuntime?: ContainerRuntime | undefined;
  readonly commandLine: string;
  readonly limits: PodLimits;
  readonly pull: PullSettings;
}

const CONTAINER = 'quote';

/** @returns one YAML document, for any namespace */
export function quotePod(pod: QuotePod): string {
  const { name, containerRuntime } = pod;
  const path = `Pod ${name}`;
  const spec = specOf(pod);
  const policy = podPolicy({
    kind: 'Pod',
    name,
    isNameGenerated: false,
    namespace: undefined,
    spec: { value: spec, path },
    labels: {},
    annotations: {},
    // The images differ in their entrypoints and directories, and the pod sets both.
    imageOf: () => ownImage('coordinator'),
    contents: () => undefined,
    logs: new Set([CONTAINER]),
    changing: new Set(),
    containerRuntime,
  });
  const initdata = writeInitdata({
    ...pullTexts(pod.pull, kernelParameters(pod.commandLine)),
    [AGENT_POLICY_ENTRY]: policyRego(policy, path),
  });
  const annotations = { [INITDATA_ANNOTATION]: initdataAnnotation(initdata, path) };
  return toYaml({
    about: 'Prints a TDX quote, and exits. Add a nodeSelector for a host that you trust.',
    object: { apiVersion: 'v1', kind: 'Pod', metadata: { name, annotations }, spec },
  });
}

function specOf({ image, runtimeClass, limits: { cpuMillis, memoryBytes } }: QuotePod): Fields {
  const limits = {
    ...(cpuMillis > 0 && { cpu: `${cpuMillis}m` }),
    ...(memoryBytes > 0 && { memory: `${memoryBytes / MIB}Mi` }),
  };
  const container = {
    name: CONTAINER,
    image,
    command: ['/usr/local/bin/node', '/opt/witan/dist/bin/witan.js', 'evidence', 'collect'],
    workingDir: '/',
    resources: { limits },
    securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } },
    volumeMounts: [CONFIGFS_MOUNT],
  };
  return {
    runtimeClassName: runtimeClass,
    restartPolicy: 'Never',
    automountServiceAccountToken: false,
    enableServiceLinks: false,
    securityContext: { runAsUser: 0, runAsGroup: 0 },
    containers: [container],
    volumes: [CONFIGFS_VOLUME],
  };
}
