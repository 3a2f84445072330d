/** The initializer's own errors, about settings and files. */
import { CodedError, type ErrorDetails } from '@witan/core';

const ERRORS = {
  INITIALIZER_USAGE: 'an option or environment variable is missing or invalid; see --help',
  INITIALIZER_INITDATA_UNREADABLE:
    'cannot read the initdata; check WITAN_INITDATA, and that the runtime mounts the file',
  INITIALIZER_INITDATA_INVALID:
    'the initdata has no valid Witan settings; rerun witan generate and deploy its output',
  INITIALIZER_INITDATA_NOT_MEASURED:
    'the initdata is not the one that was measured at launch; start the pod with the initdata from witan generate',
  INITIALIZER_CONTENT_DIFFERS:
    'a volume differs from the files that this pod was generated from; apply those files, rerun witan generate and set the new manifest, or list the volume in witan.dev/changing',
  INITIALIZER_GROUP_FORBIDDEN:
    "the initializer is not in this group; add the group to the pod's supplementalGroups",
  INITIALIZER_OUTPUT_FAILED:
    'the credentials cannot be written; check the output volume and its free space',
  INITIALIZER_SOCKET_FAILED:
    'cannot create the Workload API socket; use a short, unused path in a writable directory, and a group of this process',
  INITIALIZER_TRANSIT_FAILED:
    'cannot listen for the transit API; check that no other program in the pod uses this port',
  INITIALIZER_MESH_FAILED:
    "the mesh's firewall or proxy cannot start; deploy the pod as witan generate wrote it, on Kata 3.23 or later",
  INITIALIZER_RELOAD_FAILED:
    'the reload signal or command failed; check that the process is running, in the same process namespace and as the same user',
  INITIALIZER_VOLUME_NO_DEVICE_MAPPER:
    'the kernel has no device mapper with dm-crypt and dm-integrity, which encrypted volumes need; use a guest kernel (in a simulated cluster, a node) that has both, and keep the sidecar privileged',
  INITIALIZER_VOLUME_DISK_UNKNOWN:
    'the disk is not blank and has no Witan label, so it was left unchanged; attach the right disk, or a new claim for a new volume',
  INITIALIZER_VOLUME_DISK_TOO_SMALL:
    "the disk is too small, so it was left unchanged; increase the claim's size",
  INITIALIZER_VOLUME_DISK_DAMAGED:
    "the disk's dm-integrity superblock is damaged, so the disk was left unchanged; restore a snapshot, or recover the files with witan volume restore",
  INITIALIZER_VOLUME_SUBPATH_INVALID:
    'a subPath of an encrypted volume is not a directory; choose another subPath',
  INITIALIZER_VOLUME_IO_FAILED:
    'cannot read or write an encrypted volume; check that its claim is attached as a block device, and that the storage is healthy',
  INITIALIZER_VOLUME_TOOL_FAILED:
    'a program that sets up encrypted volumes failed; see its output, and if the disk is damaged, restore a snapshot or use witan volume restore',
  INITIALIZER_VOLUME_NOT_MOUNTED:
    'an encrypted volume is not mounted, so the pod gets no credentials; see the log of the witan-volumes container, and check that the runtime supports mount propagation',
} as const;

/** Error codes for failures other than requests to the Coordinators. */
export type InitializerErrorCode = keyof typeof ERRORS;

/** An initializer error. Its message includes the next step to take. */
export class InitializerError extends CodedError<InitializerErrorCode> {
  constructor(code: InitializerErrorCode, ...details: ErrorDetails) {
    super(code, ERRORS[code], ...details);
  }
}

/** The error for a failed system call on a volume's device or files. */
export function ioFailed(path: string, cause: unknown): InitializerError {
  return new InitializerError('INITIALIZER_VOLUME_IO_FAILED', { fields: { path }, cause });
}
