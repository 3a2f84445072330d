/** Names of the containers, volumes and files that Witan adds to a pod. */

/** Name of the init container that is added. */
export const INITIALIZER_NAME: string = 'witan-initializer';
/** Name of the sidecar that renews the initializer's output while the pod runs. */
export const RENEWER_NAME: string = 'witan-renewer';
/** Name of the init container that copies the directories of a `subPath`. */
export const COPIER_NAME: string = 'witan-sub-paths';
/** Name of the sidecar that opens encrypted volumes. */
export const VOLUMES_NAME: string = 'witan-volumes';
/** The sidecar that encrypts the other containers' output. */
export const LOGS_NAME: string = 'witan-logs';

/**
 * Makes the initializer close the evidence port. It is an argument, because initializers before
 * 0.4.0 exit on an unknown one, but ignore unknown variables and settings.
 */
export const BLOCK_EVIDENCE_PORT: string = '--block-evidence-port';

/** Name of the volume with certificate, key and secrets. */
export const OUTPUT_VOLUME: string = 'witan';
/** Its mount path in every container. */
export const OUTPUT_PATH: string = '/witan';

/** Name prefix of host-provided volumes that only the initializer mounts. */
export const HOST_PREFIX: string = 'witan-host-';

/** Label of the headless Service that the mesh adds; its value is the original Service. */
export const TWIN_LABEL: string = 'witan.dev/headless-for';

/**
 * Mounted at `/etc/hosts` in the mesh. Both Kata runtimes bind a path below `/proc` from the guest
 * instead of copying it from the host; runtime-rs drops `/dev/null`. This one holds an empty line
 * unless the pod sets that sysctl. Files in `/sys` report a wrong size.
 */
export const EMPTY_GUEST_FILE: string = '/proc/sys/net/ipv4/ip_local_reserved_ports';

/** On a Secret: `true`, or the keys to hold, separated by commas. */
export const HELD_ANNOTATION = 'witan.dev/held';
