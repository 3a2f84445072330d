/**
 * Kubernetes mounts every Secret read-only, but not the in-memory volume that replaces it. A
 * container could then replace a key that another one reads, or plant links for the renewer.
 */
import { asFields, optionalList } from '../../fields.ts';
import type { Injector, PodDraft } from '../injector.ts';
import { importedFiles } from './pinned-contents.ts';
import type { VolumeMount } from '../../objects/api-types.ts';
import { below, mountPathOf } from './volume-uses.ts';

/** Kubernetes mounts the service account token here; /var/run is usually a link to /run. */
const TOKEN_PATHS = ['/var/run/secrets/kubernetes.io', '/run/secrets/kubernetes.io'];

/** Makes the application's mounts of held Secrets read-only. */
export const heldMounts: Injector = { inject };

function inject({ applications, measured }: PodDraft): void {
  const held = importedFiles(measured.contents);
  if (held.size === 0) return;
  for (const container of applications) {
    const mounts = optionalList(container, 'volumeMounts').map(asFields);
    const paths = mounts.map(mountPathOf);
    for (const mount of mounts.filter(({ value }) => held.has(String(value['name'])))) {
      if (mayStayWritable(mountPathOf(mount), paths)) continue;
      Object.assign(mount.value, { readOnly: true } satisfies Partial<VolumeMount>);
    }
  }
}

/**
 * The runtime cannot create a mount point in a read-only directory.
 *
 * @param paths of all mounts of the container
 */
export function mayStayWritable(path: string, paths: readonly string[]): boolean {
  return [...paths, ...TOKEN_PATHS].some((other) => below(path, other) !== undefined);
}
