/** The modes of the files that the initializer copies out of ConfigMap and Secret volumes. */
import { field, invalid, type Fields, type Located } from '../fields.ts';
import { mapIn } from '../pods.ts';
import type { PodDraft } from './injector.ts';
import { initializerUser } from './users.ts';

const KINDS: readonly string[] = ['configMap', 'secret', 'downwardAPI', 'projected'];
const DEFAULT_MODE = 0o644;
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
  const [defaultMode] = KINDS.flatMap((kind) => field(mapIn(volume, kind), 'defaultMode') ?? []);
  const hasFsGroup = field(mapIn(pod.spec, 'securityContext'), 'fsGroup') !== undefined;
  const entries = [...files].map(([path, { mode = defaultMode }]) => {
    const bits =
      (mode === undefined ? DEFAULT_MODE : asMode(mode)) | (hasFsGroup ? FS_GROUP_BITS : 0);
    return [path, forOwner(pod, bits)] as const;
  });
  return Object.fromEntries(entries);
}

/**
 * Kubernetes' files belong to root, but a copy belongs to the initializer's user. If that is not
 * root, the bits of a private file move to where the application needs them.
 */
function forOwner(pod: PodDraft, mode: number): number {
  const { runAsNonRoot, needsGroup } = initializerUser(pod);
  if (!runAsNonRoot) return mode;
  const [owner, group, others] = [(mode >> 6) & 7, (mode >> 3) & 7, mode & 7];
  if (others !== 0) return mode | (others << 6);
  // PostgreSQL and OpenSSH refuse a key of their own user that a group can read.
  return needsGroup ? mode | ((owner & 5) << 3) : (owner | group) << 6;
}

function asMode(located: Located): number {
  const { value } = located;
  if (typeof value === 'number' && (value & 0o777) === value) return value;
  throw invalid(located, 'a file mode from 0 to 0777 (511 in decimal)');
}
