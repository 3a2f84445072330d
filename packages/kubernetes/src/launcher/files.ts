/**
 * Single files that a container mounts with `subPath`. Each has a volume in the guest's memory
 * with a trusted copy. The container either gets that copy, or the launcher compares the host's
 * file with it.
 */
import { createHash } from 'node:crypto';
import { asFields, optionalList, type Fields, type Located } from '../fields.ts';
import { mountPathOf } from '../inject/volume-uses.ts';
import type { ContainerPolicy, MountPolicy } from '../policy/document.ts';
import { parseLaunch } from './command.ts';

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
export function boundVolumeOf({ type, source = '' }: MountPolicy): string | undefined {
  return type === 'bind' ? GUEST_FILE.exec(source)?.[1] : undefined;
}

/** The paths of a container's files from the host that have a verified copy. */
export function filesToCheck(container: Located<Fields>): readonly string[] {
  const mounts = optionalList(container, 'volumeMounts').map(asFields);
  return mounts.filter((mount) => hasVerifiedCopy(mount, mounts)).map(mountPathOf);
}

/** Whether a mount is such a file. @param mounts all mounts of its container */
export function hasVerifiedCopy(
  mount: Located<Fields>,
  mounts: readonly Located<Fields>[],
): boolean {
  const isCopy = (one: Located<Fields>): boolean =>
    String(one.value['name']).startsWith(FILE_PREFIX);
  return (
    Boolean(mount.value['subPath'] || mount.value['subPathExpr']) &&
    !isCopy(mount) &&
    mounts.some((one) => isCopy(one) && mountPathOf(one) === FILES_PATH + mountPathOf(mount))
  );
}

/**
 * Whether the launcher checks the host's file before every process of the container, and the policy
 * refuses further copies of it.
 *
 * @param changing the names that the host may copy again while the pod runs
 */
export function isFileChecked(
  { arguments: words, commands, mounts }: ContainerPolicy,
  path: string,
  changing: readonly string[],
): boolean {
  const copy = mounts[FILES_PATH + path];
  const others = Object.keys(mounts).filter((other) => other.startsWith(`${FILES_PATH}${path}/`));
  return (
    [words, ...commands].every((command) => parseLaunch(command)?.files.includes(path)) &&
    copy?.memory?.startsWith(FILE_PREFIX) === true &&
    copy.optional !== true &&
    others.length === 0 &&
    !changing.includes(mounts[path]?.copied ?? '')
  );
}
