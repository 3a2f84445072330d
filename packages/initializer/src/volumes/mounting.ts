/**
 * Mounts a volume's directories over the pod's `emptyDir` volumes, from where they propagate to the
 * other containers. They are never unmounted: that would uncover the empty directories.
 */
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { explainError } from '@witan/core';
import { InitializerError } from '../errors.ts';
import type { Claim, VolumeDirectories } from '../shared/volumes/claims.ts';
import { EncryptedDevice } from './device-mapper.ts';
import { DATA_DIRECTORY, prepareDirectories } from './directories.ts';
import { missingMounts } from '../shared/volumes/mount-table.ts';
import type { AttachedVolume } from '../shared/volumes/state.ts';
import { runTool } from './tools.ts';

/** Adds the mounts that are missing, so a restarted sidecar leaves a running pod undisturbed. */
export async function mountVolume(
  directories: VolumeDirectories,
  claim: Claim,
  volume: AttachedVolume,
  log: (line: string) => void,
): Promise<void> {
  const device = new EncryptedDevice(volume.disk);
  const missing = await missingMounts(directories, claim, volume.decrypted);
  if (missing.length === 0) return;
  // This mount ends with the container, because the state directory does not propagate mounts.
  const root = join(directories.state, `${claim.name}.root`);
  await mkdir(root, { recursive: true, mode: 0o700 });
  await device.mount(root);
  await device.growFileSystem(volume.sizeBytes).catch((error: unknown) => {
    if (!(error instanceof InitializerError)) throw error;
    log(`${claim.name}: the file system keeps its former size: ${explainError(error)}`);
  });
  await prepareDirectories(root, claim);
  for (const { name, subPath } of missing) {
    const source = join(root, DATA_DIRECTORY, subPath);
    await runTool('mount', ['-n', '--bind', source, join(directories.mounts, name)]);
  }
  await device.detachWhenUnused();
}

/** Flushes the volume's file system with syncfs(2). */
export async function flushVolume(
  directories: VolumeDirectories,
  { mounts }: Claim,
): Promise<void> {
  const [directory = ''] = mounts.map(({ name }) => join(directories.mounts, name));
  await runTool('sync', ['--file-system', directory]);
}
