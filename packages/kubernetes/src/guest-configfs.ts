/**
 * Mounts the guest's configfs in a Kata container. Kata does not mount it by default and never
 * shares paths under /sys from the host, so this hostPath volume exposes the guest's own.
 */

const DIRECTORY = '/sys/kernel/config';

/** The volume; Pod Security allows it in privileged namespaces alone. */
export const CONFIGFS_VOLUME: {
  readonly name: string;
  readonly hostPath: { readonly path: string };
} = {
  name: 'witan-configfs',
  hostPath: { path: DIRECTORY },
};

/** Its mount in a container that runs as root. */
export const CONFIGFS_MOUNT: { readonly name: string; readonly mountPath: string } = {
  name: 'witan-configfs',
  mountPath: DIRECTORY,
};
