/** Finds out from the kernel whether a volume is mounted; see proc_pid_mountinfo(5). */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Claim, ClaimMount, VolumeDirectories } from './claims.ts';

interface MountEntry {
  readonly id: string;
  readonly parent: string;
  readonly device: string;
  readonly mountPoint: string;
}

/**
 * The mounts of a claim that this process does not see on top of their mount points.
 *
 * @param decrypted number of the decrypted device
 */
export async function missingMounts(
  directories: VolumeDirectories,
  claim: Claim,
  decrypted: string,
): Promise<readonly ClaimMount[]> {
  const entries = (await readFile(directories.mountTable, 'utf8')).split('\n').map(parseEntry);
  return claim.mounts.filter(({ name }) => {
    const stack = entries.filter(({ mountPoint }) => mountPoint === join(directories.mounts, name));
    const [top, ...others] = stack.filter(({ id }) => !stack.some(({ parent }) => parent === id));
    return others.length > 0 || top?.device !== decrypted;
  });
}

function parseEntry(line: string): MountEntry {
  const [id = '', parent = '', device = '', , mountPoint = ''] = line.split(' ');
  return { id, parent, device, mountPoint: unescaped(mountPoint) };
}

/** The kernel writes white space and backslashes in octal. */
function unescaped(path: string): string {
  return path.replaceAll(/\\([0-7]{3})/g, (_all, octal: string) =>
    String.fromCodePoint(Number.parseInt(octal, 8)),
  );
}
