/** Names of the containers, volumes and files that Witan adds to a pod. */

/** Name of the init container that is added. */
export const INITIALIZER_NAME: string = 'witan-initializer';
/** Name of the sidecar that renews the initializer's output while the pod runs. */
export const RENEWER_NAME: string = 'witan-renewer';
/** Name of the init container that copies the directories of a `subPath`. */
export const COPIER_NAME: string = 'witan-sub-paths';
/** Name of the sidecar that opens encrypted volumes. */
export const VOLUMES_NAME: string = 'witan-volumes';

/** Name of the volume with certificate, key and secrets. */
export const OUTPUT_VOLUME: string = 'witan';
/** Its mount path in every container. */
export const OUTPUT_PATH: string = '/witan';

/** Path of the launcher that discards a container's output; the initializer writes it. */
export const LAUNCHER_PATH: string = '/witan/.discard-output';

/** Name prefix of host-provided volumes that only the initializer mounts. */
export const HOST_PREFIX: string = 'witan-host-';

/** Label of the headless Service that the mesh adds; its value is the original Service. */
export const TWIN_LABEL: string = 'witan.dev/headless-for';
