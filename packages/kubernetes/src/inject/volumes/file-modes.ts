/** The modes of the files that the initializer copies out of ConfigMap and Secret volumes. */
import { field, invalid, type Fields, type Located } from '../../fields.ts';
import { VARIABLES_PREFIX } from '../../launcher/placeholders.ts';
import { mapIn } from '../../objects/pods.ts';
import type { PodDraft } from '../injector.ts';
import { initializerUser } from '../users.ts';

const KINDS: readonly string[] = ['configMap', 'secret', 'downwardAPI', 'projected'];
const DEFAULT_MODE = 0o644;
/** Like the pod's key, a variable's value is not for processes that have dropped their groups. */
const VARIABLE_MODE = 0o440;
/** What the kubelet adds to the files of a read-only volume in a pod with `fsGroup`. */
const FS_GROUP_BITS = 0o440;

/**
 * The mode that Kubernetes gives each file, by path.
 *
 * @throws KubernetesError KUBERNETES_FIELD_INVALID
 */
export function copyModes(
  pod: PodDraft,
  volume: Located<Fields>,
  files: ReadonlyMap<string, { readonly mode?: Located | undefined }>,
): Readonly<Record<string, number>> {
  if (String(volume.value['name']).startsWith(VARIABLES_PREFIX)) {
    return Object.fromEntries([...files.keys()].map((path) => [path, VARIABLE_MODE]));
  }
  const [defaultMode] = KINDS.flatMap((kind) => field(mapIn(volume, kind), 'defaultMode') ?? []);
  const hasFsGroup = field(mapIn(pod.spec, 'securityContext'), 'fsGroup') !== undefined;
  const modes = [...files].map(([path, { mode = defaultMode }]) => {
    const bits = mode === undefined ? DEFAULT_MODE : asMode(mode);
    return [path, hasFsGroup ? bits | FS_GROUP_BITS : bits] as const;
  });
  const { runAsUser, runAsNonRoot, needsGroup } = initializerUser(pod);
  if (namesOtherOwner(volume.value, runAsUser)) {
    pod.warnings.push(
      `the verified files of volume ${String(volume.value['name'])} belong to user ${runAsUser}, ` +
        'whatever defaultUser and user say; grant access with fsGroup instead',
    );
  }
  if (runAsNonRoot && !hasFsGroup && modes.some(([, mode]) => isPrivate(mode))) {
    pod.warnings.push(
      `volume ${String(volume.value['name'])} has files that only root can read, and the ` +
        'initializer that verifies them is not root; set fsGroup, or the pod may not start',
    );
  }
  if (!runAsNonRoot || needsGroup) return Object.fromEntries(modes);
  // The copies belong to the application's user instead of root. PostgreSQL and OpenSSH refuse a
  // key of their own user that a group can read, so the group's bits move to the owner.
  const moved = (mode: number): number => (mode | (mode << 3)) & 0o700;
  return Object.fromEntries(
    modes.map(([path, mode]) => [path, isPrivate(mode) ? moved(mode) : mode]),
  );
}

/** Whether a volume, at any depth, gives a file to another user than this one. */
function namesOtherOwner(value: unknown, user: number): boolean {
  if (typeof value !== 'object' || value === null) return false;
  return Object.entries(value).some(([key, item]) =>
    (key === 'user' || key === 'defaultUser') && typeof item === 'number'
      ? item !== user
      : namesOtherOwner(item, user),
  );
}

function isPrivate(mode: number): boolean {
  return (mode & 0o004) === 0;
}

function asMode(located: Located): number {
  const { value } = located;
  if (typeof value === 'number' && (value & 0o777) === value) return value;
  throw invalid(located, 'a file mode from 0 to 0777 (511 in decimal)');
}
