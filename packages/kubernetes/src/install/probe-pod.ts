/**
 * The confidential pods of `witan check`. Their initdata has a policy, which a closed guest needs,
 * but no settings: they name no workload and no Coordinators.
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
import { networkVariables, riskVariables } from './stateful-set.ts';

/** The machine of a probe. */
export interface ProbeMachine {
  /** One of Witan's images, pinned by digest. Only a script can run in the Coordinator's. */
  readonly image: string;
  readonly runtimeClass: string;
  readonly containerRuntime: ContainerRuntime;
  readonly commandLine: string;
  readonly limits: PodLimits;
  readonly network: PullSettings;
  readonly allowOldTdxKernel: boolean;
}

/** What a pod runs. */
export type Probe =
  | { readonly kind: 'guest'; readonly args: readonly string[] }
  | { readonly kind: 'kernel'; readonly claim: string | undefined }
  | { readonly kind: 'script'; readonly args: readonly string[] };

const NODE = '/usr/local/bin/node';
const INITDATA_MOUNT = { name: 'witan-initdata', mountPath: '/run/witan-initdata', readOnly: true };
const RESTRICTED = {
  allowPrivilegeEscalation: false,
  readOnlyRootFilesystem: true,
  capabilities: { drop: ['ALL'] },
};

/** The parts of a pod with any name, in any namespace. Its main container is `probe`. */
export function probePod(
  machine: ProbeMachine,
  probe: Probe,
): { readonly annotations: Readonly<Record<string, string>>; readonly spec: Fields } {
  const path = `the ${probe.kind} probe`;
  const spec = {
    runtimeClassName: machine.runtimeClass,
    restartPolicy: 'Never',
    automountServiceAccountToken: false,
    enableServiceLinks: false,
    securityContext: { runAsUser: 0, runAsGroup: 0 },
    ...containersOf(machine, probe),
  };
  const policy = podPolicy({
    kind: 'Pod',
    name: 'witan-check-',
    isNameGenerated: true,
    namespace: undefined,
    spec: { value: spec, path },
    labels: {},
    annotations: {},
    // The images differ only in their entrypoints, which a script replaces.
    imageOf: () => ownImage('initializer'),
    contents: () => undefined,
    logs: new Set(['firewall', 'probe']),
    changing: new Set(),
    containerRuntime: machine.containerRuntime,
  });
  const initdata = writeInitdata({
    ...pullTexts(machine.network, kernelParameters(machine.commandLine)),
    [AGENT_POLICY_ENTRY]: policyRego(policy, path),
  });
  return { annotations: { [INITDATA_ANNOTATION]: initdataAnnotation(initdata, path) }, spec };
}

function containersOf(machine: ProbeMachine, probe: Probe): Fields {
  const { cpuMillis, memoryBytes } = machine.limits;
  const limits = {
    ...(cpuMillis > 0 && { cpu: `${cpuMillis}m` }),
    ...(memoryBytes > 0 && { memory: `${memoryBytes / MIB}Mi` }),
  };
  const base = {
    name: 'probe',
    image: machine.image,
    resources: { limits },
    securityContext: RESTRICTED,
  };
  if (probe.kind === 'script') return { containers: [{ ...base, command: [NODE, ...probe.args] }] };
  if (probe.kind === 'kernel') return kernelContainers(base, probe.claim);
  const env = [
    ...riskVariables(machine),
    ...networkVariables(machine),
    { name: 'WITAN_INITDATA', value: `${INITDATA_MOUNT.mountPath}/initdata` },
  ];
  const fieldRef = { fieldPath: `metadata.annotations['${INITDATA_ANNOTATION}']` };
  const args = ['probe', 'guest', ...probe.args];
  return {
    containers: [{ ...base, args, env, volumeMounts: [INITDATA_MOUNT, CONFIGFS_MOUNT] }],
    volumes: [
      { name: INITDATA_MOUNT.name, downwardAPI: { items: [{ path: 'initdata', fieldRef }] } },
      CONFIGFS_VOLUME,
    ],
  };
}

/** The guest asks the registry for the second container's image through the firewall. */
function kernelContainers(base: Fields, claimName: string | undefined): Fields {
  const securityContext = { ...RESTRICTED, capabilities: { drop: ['ALL'], add: ['NET_ADMIN'] } };
  const initContainers = [
    { ...base, name: 'firewall', args: ['probe', 'firewall'], securityContext },
  ];
  if (claimName === undefined)
    return { initContainers, containers: [{ ...base, command: [NODE, '--version'] }] };
  const volume = {
    args: ['probe', 'volume'],
    // As in the volume sidecar.
    securityContext: { privileged: true, readOnlyRootFilesystem: true },
    volumeDevices: [{ name: 'disk', devicePath: '/dev/witan-probe' }],
  };
  const volumes = [{ name: 'disk', persistentVolumeClaim: { claimName } }];
  return { initContainers, containers: [{ ...base, ...volume }], volumes };
}
