/**
 * Keeps a pod without its encrypted volumes from getting a certificate or secrets, and thereby from
 * passing the start gate. A startup probe cannot do this, because the host runs probes.
 */
import { InitializerError } from '../../errors.ts';
import { VOLUME_DIRECTORIES, type PodVolumes, type VolumeDirectories } from './claims.ts';
import { missingMounts } from './mount-table.ts';
import { readAttached, readHolder } from './state.ts';

/** The fields of a credentials request that identify the holder of the volumes. */
export interface HolderProof {
  readonly ordinal: number;
  readonly volumeToken: Uint8Array;
}

/**
 * @param isRenewer the renewer mounts no volume; it runs only after the initializer has succeeded
 * @throws InitializerError INITIALIZER_VOLUME_NOT_MOUNTED
 */
export async function holderProof(
  { claims }: PodVolumes,
  isRenewer: boolean,
  directories: VolumeDirectories = VOLUME_DIRECTORIES,
): Promise<HolderProof> {
  const holder = await readHolder(directories.state);
  if (holder === undefined) throw notMounted('', 'the volume sidecar has not started');
  for (const claim of isRenewer ? [] : claims) {
    const attached = await readAttached(directories.state, claim.name);
    if (attached === undefined) throw notMounted(claim.name, 'the sidecar has not opened it');
    const [missing] = await missingMounts(directories, claim, attached.decrypted);
    if (missing !== undefined) {
      throw notMounted(claim.name, `another file system at the mount ${missing.name}`);
    }
  }
  return { ordinal: holder.ordinal, volumeToken: holder.token };
}

function notMounted(volume: string, found: string): InitializerError {
  const fields = { ...(volume !== '' && { volume }), expected: 'the decrypted volume', found };
  return new InitializerError('INITIALIZER_VOLUME_NOT_MOUNTED', { fields });
}
