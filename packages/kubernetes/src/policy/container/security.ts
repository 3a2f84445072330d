/** A container's user, groups and capabilities, from its security context and the pod's. */
import type { ImageUser } from '@witan/oci';
import {
  asFields,
  asText,
  field,
  invalid,
  optionalList,
  type Fields,
  type Located,
} from '../../fields.ts';
import { mapIn } from '../../objects/pods.ts';
import type { ContainerPolicy } from '../document.ts';

/** containerd's default capabilities. */
export const USUAL_CAPABILITIES: readonly string[] = [
  'AUDIT_WRITE',
  'CHOWN',
  'DAC_OVERRIDE',
  'FOWNER',
  'FSETID',
  'KILL',
  'MKNOD',
  'NET_BIND_SERVICE',
  'NET_RAW',
  'SETFCAP',
  'SETGID',
  'SETPCAP',
  'SETUID',
  'SYS_CHROOT',
];

/** The other Linux capabilities, up to CAP_CHECKPOINT_RESTORE. */
const OTHER_CAPABILITIES: readonly string[] = [
  'AUDIT_CONTROL',
  'AUDIT_READ',
  'BLOCK_SUSPEND',
  'BPF',
  'CHECKPOINT_RESTORE',
  'DAC_READ_SEARCH',
  'IPC_LOCK',
  'IPC_OWNER',
  'LEASE',
  'LINUX_IMMUTABLE',
  'MAC_ADMIN',
  'MAC_OVERRIDE',
  'NET_ADMIN',
  'NET_BROADCAST',
  'PERFMON',
  'SYSLOG',
  'SYS_ADMIN',
  'SYS_BOOT',
  'SYS_MODULE',
  'SYS_NICE',
  'SYS_PACCT',
  'SYS_PTRACE',
  'SYS_RAWIO',
  'SYS_RESOURCE',
  'SYS_TIME',
  'SYS_TTY_CONFIG',
  'WAKE_ALARM',
];

/**
 * A privileged container gets only the capabilities that containerd has. Linux before 5.9 lacks the
 * first three, and nodes that run in a sandbox the last. None is needed to give up privileges.
 */
export const NODE_DEPENDENT_CAPABILITIES: readonly string[] = [
  'BPF',
  'CHECKPOINT_RESTORE',
  'PERFMON',
  'SYS_RESOURCE',
];

/** Users and groups as the rules compare them. */
export type Users = Pick<ContainerPolicy, 'uid' | 'gids' | 'groups' | 'moreGroups'>;

/** @param owner a container, or the pod itself for its sandbox */
export function usersOf(
  owner: Located<Fields>,
  spec: Located<Fields>,
  image: { readonly user: ImageUser },
  isOwn: boolean = false,
): Users {
  const setting = (name: string): number | undefined =>
    numberIn(mapIn(owner, 'securityContext'), name) ??
    numberIn(mapIn(spec, 'securityContext'), name);
  const uid = setting('runAsUser');
  const gid = setting('runAsGroup');
  // Read the image's user only if needed, because its id may be unknown. Witan's own images define
  // their user in /etc/passwd, which a node that unpacks images reads.
  const isOfImage = uid === undefined || (isOwn && uid === image.user.uid);
  const user = isOfImage ? image.user : { uid, gid: 0, groups: [] };
  // Without the image's files containerd falls back to the group of root.
  const gids = gid === undefined ? [...new Set([user.gid, 0])] : [gid];
  return { uid: user.uid, gids, groups: groupsOf(spec), moreGroups: user.groups };
}

/** Groups that the pod gives to all of its containers. */
function groupsOf(spec: Located<Fields>): readonly number[] {
  const context = mapIn(spec, 'securityContext');
  const listed = optionalList(context, 'supplementalGroups').map(asNumber);
  const group = numberIn(context, 'fsGroup');
  return [...new Set([...listed, ...(group === undefined ? [] : [group])])];
}

/** An optional whole number. */
export function numberIn(parent: Located<Fields>, key: string): number | undefined {
  const found = field(parent, key);
  return found === undefined ? undefined : asNumber(found);
}

function asNumber(located: Located): number {
  const { value } = located;
  if (typeof value === 'number' && Number.isSafeInteger(value) && value >= 0) return value;
  throw invalid(located, 'a whole number');
}

/** Applies additions and drops in the order of containerd and CRI-O. */
export function capabilitiesOf(
  context: Located<Fields>,
  defaults: readonly string[] = USUAL_CAPABILITIES,
): readonly string[] {
  const all = [...USUAL_CAPABILITIES, ...OTHER_CAPABILITIES];
  if (context.value['privileged'] === true) return all.toSorted();
  const changes = mapIn(context, 'capabilities');
  const listed = (key: string): readonly string[] =>
    optionalList(changes, key).map((item) => {
      const name = asText(item).toUpperCase();
      if (name === 'ALL' || all.includes(name)) return name;
      // containerd puts CAP_ before any name: it would drop nothing, or add what does not exist.
      throw invalid(item, 'ALL or the name of a capability without CAP_, such as NET_ADMIN');
    });
  const [added, dropped] = [listed('add'), listed('drop')];
  const first = added.includes('ALL') ? all : defaults;
  const kept = new Set(dropped.includes('ALL') ? [] : first);
  for (const one of added) if (one !== 'ALL') kept.add(one);
  for (const one of dropped) kept.delete(one);
  return [...kept].toSorted();
}

/**
 * A guest cannot share the node's namespaces, and Kata has no user namespaces.
 *
 * @throws KubernetesError KUBERNETES_FIELD_INVALID
 */
export function refuseNodeNamespaces(spec: Located<Fields>): void {
  const needed = { hostNetwork: false, hostIPC: false, hostPID: false, hostUsers: true };
  for (const [key, value] of Object.entries(needed)) {
    const found = field(spec, key);
    if (found?.value === !value) throw invalid(found, `${value}, as a Kata pod needs it`);
  }
}

/** The kubelet swaps slashes and dots in a name whose first separator is a slash. */
function withDots(name: string): string {
  if (!/^[^.]*\//.test(name)) return name;
  return name.replaceAll(/[./]/g, (sign) => (sign === '/' ? '.' : '/'));
}

/** The sysctls that the pod requests. */
export function sysctlsOf(spec: Located<Fields>): Readonly<Record<string, string>> {
  const entries = optionalList(mapIn(spec, 'securityContext'), 'sysctls').map((item) => {
    const { value } = asFields(item);
    return [withDots(String(value['name'])), String(value['value'])] as const;
  });
  return Object.fromEntries(entries);
}
