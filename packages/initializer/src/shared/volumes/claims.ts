/** The pod's encrypted volumes as its measured settings list them, and their paths in the pod. */
import type { JsonField } from '@witan/core';
import type { ClusterBinding } from '@witan/manifest';

/** A directory of a volume, and the in-memory `emptyDir` that it is mounted over. */
export interface ClaimMount {
  readonly name: string;
  /** Relative path in the volume; empty for all of it. */
  readonly subPath: string;
}

/** The owner of the directories that the sidecar creates. */
export interface Ownership {
  readonly uid: number;
  readonly gid: number;
  /** Replaces `gid`, and makes directories writable for the group. */
  readonly fsGroup?: number;
}

/** One encrypted volume. */
export interface Claim {
  readonly name: string;
  readonly ownership: Ownership;
  readonly mounts: readonly ClaimMount[];
}

/** The member `volumes` of the measured settings. */
export interface PodVolumes {
  /** Whether the pod's hostname ends in its ordinal. Otherwise the ordinal is 0. */
  readonly ordinals: boolean;
  readonly claims: readonly Claim[];
}

/** Directories that `witan generate` mounts into Witan's containers. */
export interface VolumeDirectories {
  /** Has a block device for each claim. */
  readonly devices: string;
  /** Has a directory for each mount. */
  readonly mounts: string;
  /** Guest memory that only Witan's containers share. It never holds a key. */
  readonly state: string;
  /** The mount table of this process. */
  readonly mountTable: string;
}

/** The paths in a pod. */
export const VOLUME_DIRECTORIES: VolumeDirectories = {
  devices: '/dev/witan',
  mounts: '/run/witan-mounts',
  state: '/run/witan-volumes',
  mountTable: '/proc/self/mountinfo',
};

const CLAIMS_MAX = 8;
const MOUNTS_MAX = 32;
const SUB_PATH_BYTES_MAX = 1024;
/** The last two IDs mean "no change" and "unknown" to the kernel. */
const ID_MAX = 0xffff_fffd;
const DNS_LABEL = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/;

/** @throws the error that `field` makes */
export function readPodVolumes(field: JsonField, binding: ClusterBinding): PodVolumes {
  // Otherwise the host could found a cluster and supply a blank volume under a key it can export.
  if (binding.firstOwners === undefined && binding.rootCertificatePem === undefined) {
    throw field.invalid('a pod that is bound to its cluster (I12)', 'a pod for any cluster');
  }
  const volumes = field.object(['ordinals', 'claims']);
  const claimNames = new Set<string>();
  const mountNames = new Set<string>();
  const readMount = (item: JsonField): ClaimMount => {
    const mount = item.object(['name', 'subPath']);
    const name = uniqueName(mount.field('name'), mountNames);
    return { name, subPath: readSubPath(mount.field('subPath')) };
  };
  const readClaim = (item: JsonField): Claim => {
    const claim = item.object(['name', 'uid', 'gid', 'fsGroup', 'mounts']);
    const fsGroup = claim.optional('fsGroup')?.integer(0, ID_MAX);
    return {
      name: uniqueName(claim.field('name'), claimNames),
      ownership: {
        uid: claim.field('uid').integer(0, ID_MAX),
        gid: claim.field('gid').integer(0, ID_MAX),
        ...(fsGroup !== undefined && { fsGroup }),
      },
      mounts: claim.field('mounts').list(1, MOUNTS_MAX).map(readMount),
    };
  };
  return {
    ordinals: volumes.field('ordinals').boolean(),
    claims: volumes.field('claims').list(1, CLAIMS_MAX).map(readClaim),
  };
}

function uniqueName(field: JsonField, taken: Set<string>): string {
  const name = field.string();
  if (!DNS_LABEL.test(name) || taken.has(name)) throw field.invalid('a unique DNS label');
  taken.add(name);
  return name;
}

function readSubPath(field: JsonField): string {
  const path = field.string();
  const isInside = path.split('/').every((part) => !['', '.', '..'].includes(part));
  const fits = Buffer.byteLength(path) <= SUB_PATH_BYTES_MAX && !path.includes('\0');
  if (path === '' || (isInside && fits)) return path;
  throw field.invalid(`a relative path in the volume of at most ${SUB_PATH_BYTES_MAX} bytes`);
}
