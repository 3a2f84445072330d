/** No application of a meshed pod has a way around the firewall or the resolver. */
import { isObject } from '@witan/core';
import { MESH_GROUP } from '@witan/manifest';
import { objectsIn } from '../fields.ts';
import { FORBIDDEN_CAPABILITIES, isAliasAddress } from '../inject/mesh.ts';
import { boundVolumeOf } from '../launcher/files.ts';
import { HOSTS_PATH, RESOLVER_PATH, RESOLVER_SOURCE } from '../name-files.ts';
import { EMPTY_GUEST_FILE, INITIALIZER_NAME, RENEWER_NAME } from '../objects/names.ts';
import { SANDBOX, type ContainerPolicy, type MountPolicy } from '../policy/document.ts';
import { isRequired, isWritable, ofApplications, READ_ONLY } from './condition.ts';
import { resolvedMounts, unless, type Guest, type Problems } from './condition.ts';

/** The firewall relies on the routing of loopback addresses, on marks, and on conntrack. */
const FIREWALL_SYSCTL =
  /route_localnet|accept_local|forward|fwmark|conntrack_(?!.*(?:timeout|max))/;
/** Through these, root can change the kernel's settings or move into the agent's cgroup. */
const KERNEL_PATH = /^\/(?:proc(?:\/|$)|sys\/fs\/cgroup(?:\/|$))/;
/**
 * The agent makes only the top of a recursive bind mount read-only. These paths contain further
 * mounts, such as the cgroups and binfmt_misc, or lead to the root directory of a process.
 */
const ABOVE_KERNEL_MOUNTS: readonly RegExp[] = [
  /^\/(?:sys|sys\/fs|proc|proc\/sys|proc\/sys\/fs)$/,
  /^\/(?:proc\/(?:\d+|self|thread-self)|dev\/fd)(?:\/|$)/,
];

/** None for a pod outside the mesh. */
export function meshProblems({ pod, settings: { mesh } }: Guest): Problems {
  if (!isObject(mesh)) return [];
  const renewer = pod.containers[RENEWER_NAME];
  const sysctls = Object.keys(pod.sysctls).filter((name) => FIREWALL_SYSCTL.test(name));
  const aliases = objectsIn(mesh['hostAliases']).map(({ ip }) => String(ip));
  return [
    ...unless(pod.mesh === true, 'the policy lacks the rules for the mesh'),
    ...unless(
      renewer?.ended.includes(INITIALIZER_NAME) === true,
      `no ${RENEWER_NAME} runs the proxy after ${INITIALIZER_NAME}`,
    ),
    ...unless(
      pod.domain === undefined || /^[^.]+\.[^.]+\.svc\./.test(pod.domain),
      `the hostname can have the domain ${pod.domain}`,
    ),
    ...unless(
      !pod.sharesProcesses || pod.containers[SANDBOX]?.unmasked !== true,
      'its containers can write to /proc/sys through the sandbox',
    ),
    ...sysctls.map((name) => `the pod sets the sysctl ${name}`),
    ...aliases.filter((ip) => !isAliasAddress(ip)).map((ip) => `a host alias points to ${ip}`),
    ...ofApplications(pod, confinementProblems),
  ];
}

function confinementProblems(container: ContainerPolicy): Problems {
  const { capabilities, gids, groups, moreGroups, mounts } = container;
  const all = resolvedMounts(container);
  const isFixed = (path: string): boolean =>
    [EMPTY_GUEST_FILE, RESOLVER_SOURCE].includes(mounts[path]?.source ?? '') &&
    isRequired(mounts[path], READ_ONLY) &&
    all.filter(([other]) => other === path).length === 1;
  const kernel = all.filter(([, mount]) => canChangeKernel(mount));
  return [
    ...FORBIDDEN_CAPABILITIES.filter((one) => capabilities.includes(one)).map(
      (one) => `has ${one}`,
    ),
    ...unless(
      ![...gids, ...groups, ...moreGroups].includes(MESH_GROUP),
      `is in the proxy’s group ${MESH_GROUP}`,
    ),
    ...unless(!container.unmasked, 'can write to /proc/sys'),
    ...kernel.map(([path]) => `can change the guest’s kernel through ${path}`),
    ...[HOSTS_PATH, RESOLVER_PATH]
      .filter((path) => !isFixed(path))
      .map((path) => `can get the host’s ${path}`),
    ...unless(container.services !== 'all', 'gets the addresses of Services from the host'),
  ];
}

function canChangeKernel(mount: MountPolicy): boolean {
  const { type, source = '' } = mount;
  if (type !== 'bind') return type !== undefined && isWritable(mount);
  if (boundVolumeOf(mount) !== undefined) return false;
  if (source === RESOLVER_SOURCE) return isWritable(mount);
  if (ABOVE_KERNEL_MOUNTS.some((pattern) => pattern.test(source))) return true;
  return KERNEL_PATH.test(source) && isWritable(mount);
}
