/**
 * Single files that a container mounts with `subPath`. Each has a volume in the guest's memory
 * with a trusted copy. The container either gets that copy, or the launcher compares the host's
 * file with it.
 */
import { createHash } from 'node:crypto';

/** Starts the name of such a volume. */
export const FILE_PREFIX = 'witan-file-';
/** The name of the file in it. */
export const FILE_NAME = 'file';
/** A container mounts the volume for the file at PATH in this directory, at PATH. */
export const FILES_PATH = '/witan-files';

/**
 * Kata's agent keeps the memory volumes here. Both runtimes pass a path below /proc to the guest
 * instead of copying it from the host.
 */
const GUEST_VOLUMES = '/proc/self/root/run/kata-containers/sandbox/ephemeral';
const GUEST_FILE = new RegExp(`^${GUEST_VOLUMES}/(${FILE_PREFIX}[0-9a-f]+)/${FILE_NAME}$`);

/** The name of the volume for one file of another volume. */
export function fileVolumeName(volume: string, subPath: string): string {
  const hash = createHash('sha256').update(`${volume}/${subPath}`).digest('hex');
  return FILE_PREFIX + hash.slice(0, 12);
}

/** The path of a volume's file in the guest, outside all containers. */
export function guestPathOf(volume: string, file: string = FILE_NAME): string {
  return `${GUEST_VOLUMES}/${volume}/${file}`;
}

/** The volume whose file a mount binds, if any. */
export function boundVolumeOf({
  type,
  source = '',
}: {
  readonly type?: string;
  readonly source?: string;
}): string | undefined {
  return type === 'bind' ? GUEST_FILE.exec(source)?.[1] : undefined;
}
