/**
 * The recovery shares that the cluster has issued. The leader creates them, because that needs the
 * seed and random numbers. Every replica checks that it did so exactly when the recovery owners or
 * threshold changed, for those owners, and under the next number. Each share is encrypted to its
 * owner, so only the owners can verify that the shares reconstruct the seed.
 */
import { badValue, type CanonicalReader, type CanonicalWriter, type ClusterId } from '@witan/core';
import {
  decodeRecoveryHeaderUnverified,
  encodeRecoveryHeader,
  isDealtTo,
  ManifestError,
  RECOVERY_HEADER_BYTES_MAX,
  shareHolders,
  type ManifestContent,
  type RecoveryHeader,
  type ShareHolders,
} from '@witan/manifest';
import { refused, type Refused } from '../refusals.ts';

/** The replicated record of the recovery shares. */
export interface GivenShares {
  /** Number of the latest set of shares; 0 before the first. Never decreases. */
  readonly resharing: number;
  /** The current set, or undefined if the manifest has no recovery owners. */
  readonly header: RecoveryHeader | undefined;
}

/** The state before the first manifest with recovery owners. */
export const NO_SHARES: GivenShares = { resharing: 0, header: undefined };

type Owners = Pick<ManifestContent, 'owners' | 'recoveryThreshold'>;

/**
 * Returns the shares that are valid under the next manifest.
 *
 * @param headerBytes the new shares from the leader, if any
 * @param isSeedNew true if a new seed is being activated, which always needs new shares
 */
export function nextShares(
  cluster: ClusterId,
  given: GivenShares,
  manifest: Owners,
  headerBytes: Uint8Array | undefined,
  isSeedNew = false,
): GivenShares | Refused {
  const { resharing, header } = given;
  const holders = shareHolders(manifest);
  const isDue =
    holders !== undefined && (isSeedNew || header === undefined || !isDealtTo(header, holders));
  if (isDue && headerBytes !== undefined) {
    return dealt(headerBytes, { clusterId: cluster, resharing: resharing + 1 }, holders);
  }
  if (isDue) return refused('RECOVERY_HEADER_MISSING', PATH, 'shares for new owners', 'nothing');
  if (headerBytes !== undefined) {
    const expected = 'nothing, as recovery owners and threshold stay';
    return refused('RECOVERY_HEADER_UNDUE', PATH, expected, 'a header');
  }
  return { resharing, header: holders === undefined ? undefined : header };
}

const PATH = 'recoveryHeader';

function dealt(
  bytes: Uint8Array,
  expected: Pick<RecoveryHeader, 'clusterId' | 'resharing'>,
  holders: ShareHolders,
): GivenShares | Refused {
  const unfit = (what: string, wanted: string | number, found: string | number): Refused =>
    refused('RECOVERY_HEADER_UNFIT', `${PATH}.${what}`, wanted, found);
  const header = readHeader(bytes);
  if (header === undefined) return unfit('encoding', 'a recovery header', 'other bytes');
  const { clusterId, resharing } = header;
  if (clusterId !== expected.clusterId) return unfit('clusterId', expected.clusterId, clusterId);
  if (resharing !== expected.resharing) return unfit('resharing', expected.resharing, resharing);
  if (!isDealtTo(header, holders)) {
    const { owners, threshold } = holders;
    const found = `${header.threshold} of ${header.shares.length}, or other owners`;
    return unfit('shares', `${threshold} of the ${owners.length} recovery owners`, found);
  }
  return { resharing, header };
}

function readHeader(bytes: Uint8Array): RecoveryHeader | undefined {
  try {
    return decodeRecoveryHeaderUnverified(bytes);
  } catch (error) {
    if (!(error instanceof ManifestError)) throw error;
    return undefined;
  }
}

/** Appends the record of the shares. */
export function writeShares(writer: CanonicalWriter, { resharing, header }: GivenShares): void {
  writer.u32(resharing);
  writer.optional(header, (to, present) => to.bytes(encodeRecoveryHeader(present)));
}

/**
 * Reads the shares and checks that they belong to exactly the manifest's recovery owners.
 *
 * @param manifest the active manifest
 * @throws CanonicalError, ManifestError
 */
export function readShares(
  reader: CanonicalReader,
  cluster: ClusterId,
  manifest: Owners,
): GivenShares {
  const given = readGiven(reader);
  const { resharing, header } = given;
  const holders = shareHolders(manifest);
  if (holders === undefined && header === undefined) return given;
  if (holders === undefined || header === undefined || !isDealtTo(header, holders)) {
    throw badValue('shares that do not match the recovery owners');
  }
  if (header.clusterId !== cluster || header.resharing !== resharing) {
    throw badValue('shares with the wrong cluster ID or number');
  }
  return given;
}

function readGiven(reader: CanonicalReader): GivenShares {
  const resharing = reader.u32();
  const bytes = reader.optional((from) => from.bytes(RECOVERY_HEADER_BYTES_MAX));
  const header = bytes === undefined ? undefined : decodeRecoveryHeaderUnverified(bytes);
  return { resharing, header };
}
