/** Builds the pod-specific part of a policy: the host requests that the guest agent allows. */
import { INITDATA_ANNOTATION } from '@witan/manifest';
import { entrypointOf } from '@witan/oci';
import {
  asFields,
  asText,
  field,
  invalid,
  optionalList,
  requiredField,
  type Fields,
  type Located,
} from '../fields.ts';
import { isPeerPodClass } from '../objects/peer-pods.ts';
import { mapIn, textIn } from '../objects/pods.ts';
import { SANDBOX, type ContainerPolicy, type PodPolicy } from './document.ts';
import {
  CRI_O_CAPABILITIES,
  CRI_O_SANDBOX,
  MARKER_FILE,
  refusePrivileged,
  refuseSharedProcesses,
} from './container/cri-o.ts';
import { DEFAULT_PATH, environmentOf, type Environment } from './container/environment.ts';
import { expand, expandStatic, type LookUp } from './container/expansion.ts';
import { gpusOf } from './container/gpus.ts';
import { hostnamePattern, hostnameVariables } from './container/hostname.ts';
import {
  devicesOf,
  mountsOf,
  rootPropagationOf,
  sandboxMounts,
  terminationLogOf,
  TOKEN,
} from './container/mounts.ts';
import { inOrder, type Ordered } from './container/order.ts';
import {
  capabilitiesOf,
  NODE_DEPENDENT_CAPABILITIES,
  numberIn,
  refuseNodeNamespaces,
  sysctlsOf,
  USUAL_CAPABILITIES,
  usersOf,
} from './container/security.ts';
import type { PolicySource } from './subject.ts';

/** User of the pause container in the nodes' standard images. */
const PAUSE_USER = { uid: 65_535, gid: 65_535, groups: [] };
/** Files that Kubernetes makes for every container. */
const USUAL_FILES: readonly string[] = ['hosts', 'hostname', 'resolv.conf'];
const PASSED_ON = 'io.katacontainers.';

/** @throws KubernetesError for a pod whose specification the guest cannot enforce */
export function podPolicy(source: PolicySource): PodPolicy {
  const { spec } = source;
  refuseNodeNamespaces(spec);
  const ordered = inOrder(spec, source.injected);
  const containers = Object.fromEntries(
    ordered.map((one) => [one.name, containerPolicy(one, source)] as const),
  );
  const copied = Object.values(containers).flatMap(({ mounts }) =>
    Object.values(mounts).flatMap((mount) => mount.copied ?? []),
  );
  const workload = optionalList(spec, 'containers').map((item) =>
    String(asFields(item).value['name']),
  );
  const fsGroup = numberIn(mapIn(spec, 'securityContext'), 'fsGroup');
  const isCriO = source.containerRuntime === 'cri-o';
  if (isCriO) refuseSharedProcesses(source);
  const sandbox = { ...sandboxPolicy(source, workload), ...(isCriO && CRI_O_SANDBOX) };
  return {
    hostname: hostnamePattern(source),
    ...(source.isMeshed === true && { mesh: true }),
    ...(isPeerPodClass(spec.value['runtimeClassName']) && { peerPod: true }),
    ...(isCriO && { containerRuntime: 'cri-o' }),
    ...(source.domain !== undefined && { domain: source.domain }),
    sharesProcesses: spec.value['shareProcessNamespace'] === true,
    fsGroups: fsGroup === undefined ? [] : [fsGroup],
    sysctls: sysctlsOf(spec),
    annotations: passedOn(source.annotations),
    copied: [...new Set([...USUAL_FILES, ...(isCriO ? [MARKER_FILE] : []), ...copied])].toSorted(),
    changing: changingNames(containers, ordered, source),
    containers: { [SANDBOX]: sandbox, ...containers },
  };
}

/** Annotations that configure the pod's VM. Kata removes the initdata annotation itself. */
function passedOn(annotations: Fields): Readonly<Record<string, string>> {
  const kept = Object.entries(annotations).filter(
    ([key, value]) =>
      key.startsWith(PASSED_ON) && key !== INITDATA_ANNOTATION && typeof value === 'string',
  );
  return Object.fromEntries(kept) as Readonly<Record<string, string>>;
}

/** Names that the host may copy again while the pod runs. */
function changingNames(
  containers: Readonly<Record<string, ContainerPolicy>>,
  ordered: readonly Ordered[],
  { changing }: PolicySource,
): readonly string[] {
  const names = ordered.flatMap(({ name, container }) =>
    optionalList(container, 'volumeMounts').flatMap((item) => {
      const { value } = asFields(item);
      if (!changing.has(String(value['name']))) return [];
      const place = String(value['mountPath']).replace(/\/+$/, '');
      return containers[name]?.mounts[place]?.copied ?? [];
    }),
  );
  const hasToken = Object.values(containers).some(({ mounts }) =>
    Object.values(mounts).some((mount) => mount.copied === TOKEN),
  );
  return [...new Set([...names, ...(hasToken ? [TOKEN] : [])])].toSorted();
}

function containerPolicy(
  { name, container, place }: Ordered,
  source: PolicySource,
): ContainerPolicy {
  const { spec } = source;
  const reference = requiredField(container, 'image');
  const image = source.imageOf(reference);
  const context = mapIn(container, 'securityContext');
  const isPrivileged = context.value['privileged'] === true;
  const environment = environmentOf(container, image, source);
  const services = field(spec, 'enableServiceLinks')?.value === false ? 'kubernetes' : 'all';
  const isCriO = source.containerRuntime === 'cri-o';
  if (isCriO) refusePrivileged(container);
  // For a volume of the image, CRI-O only creates the directory.
  const mounts = mountsOf(container, spec, isCriO ? { ...image, volumes: [] } : image);
  return {
    image: fullReference(asText(reference)),
    arguments: argumentsOf(container, image, environment.lookUp),
    environment: environment.fixed,
    shadowed: environment.shadowed,
    fromHost: environment.fromHost,
    fromHostname: hostnameVariables(container, source),
    services,
    ...usersOf(container, spec, image, source.injected?.has(name)),
    capabilities: capabilitiesOf(context, isCriO ? CRI_O_CAPABILITIES : USUAL_CAPABILITIES),
    optionalCapabilities: isPrivileged ? NODE_DEPENDENT_CAPABILITIES : [],
    noNewPrivileges: context.value['allowPrivilegeEscalation'] === false,
    directory: textIn(container, 'workingDir') ?? (image.workingDirectory || '/'),
    terminal: container.value['tty'] === true,
    readonlyRoot: context.value['readOnlyRootFilesystem'] === true,
    unmasked: isPrivileged || context.value['procMount'] === 'Unmasked',
    sysctls: {},
    mounts,
    rootPropagation: rootPropagationOf(mounts),
    terminationLog: terminationLogOf(container),
    devices: devicesOf(container),
    gpus: gpusOf(container),
    commands: commandsOf(container, environment),
    logs: source.logs.has(name),
    ...place,
  };
}

/**
 * Normalizes a reference as containerd does. A digest overrides the tag; bare tags are only for
 * simulated hardware.
 */
function fullReference(reference: string): string {
  if (reference.includes('@')) return reference;
  const [first = '', ...rest] = reference.split('/');
  const hasRegistry = rest.length > 0 && /[.:]|^localhost$/.test(first);
  const path = rest.length === 0 ? `library/${reference}` : reference;
  const full = hasRegistry ? reference : `docker.io/${path}`;
  return /:[^/]*$/.test(full) ? full : `${full}:latest`;
}

function argumentsOf(
  container: Located<Fields>,
  image: { readonly entrypoint: readonly string[]; readonly command: readonly string[] },
  lookUp: LookUp,
): ContainerPolicy['arguments'] {
  const listed = (key: string) =>
    optionalList(container, key).map((item) => expand(asText(item), lookUp));
  const [command, args] = [listed('command'), listed('args')];
  const whole =
    command.length > 0
      ? [...command, ...args]
      : [...entrypointOf(image), ...(args.length > 0 ? args : image.command)];
  if (whole.length > 0) return whole;
  throw invalid(container, 'a command, as the image names none');
}

/** Commands that the kubelet executes in a container: probes, and hooks without expansion. */
function commandsOf(
  container: Located<Fields>,
  { lookUpStatic }: Environment,
): ContainerPolicy['commands'] {
  const commandIn = (owner: Located<Fields>, key: string): readonly string[] =>
    optionalList(mapIn(mapIn(owner, key), 'exec'), 'command').map((item) => asText(item));
  const hooks = mapIn(container, 'lifecycle');
  return [
    ...['startupProbe', 'readinessProbe', 'livenessProbe'].map((key) =>
      commandIn(container, key).map((text) => expandStatic(text, lookUpStatic)),
    ),
    ...['postStart', 'preStop'].map((key) => commandIn(hooks, key)),
  ].filter((command) => command.length > 0);
}

/** The guest runs its own pause program, provided that the request asks for nothing else. */
function sandboxPolicy({ spec }: PolicySource, workload: readonly string[]): ContainerPolicy {
  const users = usersOf(spec, spec, { user: PAUSE_USER });
  const gid = numberIn(mapIn(spec, 'securityContext'), 'runAsGroup');
  return {
    image: 'pause',
    arguments: ['/pause'],
    environment: [DEFAULT_PATH],
    shadowed: [],
    fromHost: [],
    fromHostname: {},
    services: 'none',
    ...users,
    // If the pod sets no group, it is that of the node's pause image, or root.
    gids: gid === undefined ? [0, PAUSE_USER.gid] : [gid],
    groups: [],
    moreGroups: users.groups,
    capabilities: USUAL_CAPABILITIES,
    optionalCapabilities: [],
    noNewPrivileges: true,
    directory: '/',
    terminal: false,
    readonlyRoot: true,
    unmasked: false,
    sysctls: sysctlsOf(spec),
    mounts: sandboxMounts(spec),
    rootPropagation: '',
    terminationLog: null,
    devices: [],
    gpus: 0,
    commands: [],
    logs: false,
    ended: [],
    running: [],
    before: [],
    neededBy: workload,
  };
}
