/**
 * Chooses the initializer's user and who can read its output.
 *
 * A container's user is its own `runAsUser`, else the pod's, else the image's. The key and secrets
 * therefore belong to a shared group, unless all containers are known to run as the initializer's
 * user. In pods that forbid root (`runAsNonRoot`, as Pod Security `restricted` requires), the
 * initializer runs as non-root and has no `hostPath` volume.
 */
import { field, optionalList, type Fields, type Located } from '../fields.ts';
import { mapIn } from '../objects/pods.ts';
import type { PodDraft } from './injector.ts';

/** Group of key and secrets. Debian reserves ids from 65000 on; user namespaces end at 65535. */
export const OUTPUT_GROUP = 65_430;

/** The user of Witan's images. */
const IMAGE_USER = 65_532;

/** The initializer's user, derived from the pod's users. */
export interface InitializerUser {
  readonly runAsUser: number;
  readonly runAsNonRoot: boolean;
  /** Whether other users must be able to read its output. */
  readonly needsGroup: boolean;
}

/**
 * Where the pod allows it, the initializer is root if it needs to be: to reach the configfs on real
 * hardware, or to read and copy root's private files. With a firewall it is always root, because
 * NET_ADMIN has no effect for another user.
 */
export function initializerUser(pod: PodDraft): InitializerUser {
  const { spec, applications, settings, source } = pod;
  const needsRoot = settings.simulated === undefined || hasPrivateMode(spec.value.volumes);
  const settingOf = (name: string): readonly unknown[] =>
    applications.map((container) => inContext(container, name) ?? inContext(spec, name));
  const users = new Set(settingOf('runAsUser'));
  const allowsRoot = !settingOf('runAsNonRoot').every((value) => value === true);
  const hasFirewall = source.isMeshed === true || pod.blocksEvidencePort === true;
  const isRoot = hasFirewall || (needsRoot && allowsRoot);
  const [user] = users;
  const isOneUser = users.size === 1 && typeof user === 'number' && user > 0;
  // For a user that the image lacks, CRI-O mounts an /etc/passwd, which the policy refuses.
  const mayShareUser = isOneUser && settings.containerRuntime !== 'cri-o';
  const runAsUser = isRoot ? 0 : mayShareUser ? user : IMAGE_USER;
  const needsGroup = users.size !== 1 || user !== runAsUser;
  return { runAsUser, runAsNonRoot: !isRoot, needsGroup };
}

/** Whether a volume, at any depth, gives a file a mode that is not world-readable. */
function hasPrivateMode(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return false;
  return Object.entries(value).some(([key, item]) =>
    (key === 'mode' || key === 'defaultMode') && typeof item === 'number'
      ? (item & 0o004) === 0
      : hasPrivateMode(item),
  );
}

function inContext(owner: Located<Fields>, name: string): unknown {
  return field(mapIn(owner, 'securityContext'), name)?.value;
}

/** Adds the group to the pod's security context, which makes every container a member. */
export function addOutputGroup({ spec }: PodDraft): void {
  const groups = optionalList(mapIn(spec, 'securityContext'), 'supplementalGroups');
  if (groups.some(({ value }) => value === OUTPUT_GROUP)) return;
  ((spec.value.securityContext ??= {}).supplementalGroups ??= []).push(OUTPUT_GROUP);
}
