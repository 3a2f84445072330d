/** The components of the state, and the snapshot format. */
import {
  CanonicalWriter,
  field,
  inOrder,
  writeBytes,
  type CanonicalReader,
  type ClusterId,
  type Epoch,
  type Slices,
} from '@witan/core';
import type { HistoryKeys, Recovery } from '@witan/manifest';
import { ATTEMPTS } from './revisions/attempts.ts';
import { AUDIT_ARCHIVE } from './tables/audit-archive.ts';
import { FORGOTTEN_VOLUMES } from './tables/erased-volumes.ts';
import { AuditLog } from './tables/audit-log.ts';
import { decodeSlices } from '../encoding/codec.ts';
import { COMMAND_TYPES, STATE_VERSION } from './commands/commands.ts';
import { StateMachineError } from '../errors.ts';
import { IssuedTable } from './tables/issued-table.ts';
import { Ledger } from './tables/ledger.ts';
import { Lifecycle } from './lifecycle.ts';
import { SNAPSHOT_BYTES_MAX } from '../limits.ts';
import type { MemberInfo } from './tables/members.ts';
import { Membership } from './membership.ts';
import type { SnapshotOptions } from './options.ts';
import { ProposalTable } from './tables/proposals.ts';
import { RequestTable } from './tables/request-table.ts';
import { REVISIONS } from './tables/revision-table.ts';
import { SecretTable } from './tables/secret-table.ts';
import { Sections, type TableSection } from '../encoding/sections.ts';
import { Seeds } from './tables/seeds.ts';
import { Versions } from './commands/versions.ts';
import type { StateView } from './view.ts';
import { VolumeTable } from './tables/volume-table.ts';
import { LAST_APPROVED } from './tables/last-approved.ts';
import { OWNER_UPDATES } from './tables/owner-updates.ts';
import { REMOVALS } from './tables/removal-table.ts';
import { SCOPES } from './tables/scopes.ts';
import { DEPLOYER_RATES } from './deployers/rate.ts';

/** The snapshot format with imported secrets, and a flag for the volume table. */
const SNAPSHOT_VERSION_SECRETS = 10;
/** The snapshot format with the volume table. A cluster writes it once that has an entry. */
const SNAPSHOT_VERSION_VOLUMES = 9;
/** The snapshot format that includes seed rotations and the active state version. */
const SNAPSHOT_VERSION = 8;
/** The format without them. A cluster writes it until it activates a state version. */
const SNAPSHOT_VERSION_UNANNOUNCED = 7;

/** Formats 9 and 10 give these tables fixed places. A new table takes a tag, and no new format. */
export const SECRETS: TableSection<SecretTable> = { tag: undefined, table: SecretTable };
export const VOLUMES: TableSection<VolumeTable> = { tag: undefined, table: VolumeTable };

/** The complete state. */
export interface Parts {
  readonly clusterId: ClusterId;
  readonly epoch: Epoch;
  readonly appliedIndex: number;
  readonly membership: Membership;
  readonly ledger: Ledger;
  readonly issued: IssuedTable;
  readonly requests: RequestTable;
  readonly lifecycle: Lifecycle;
  readonly log: AuditLog;
  readonly proposals: ProposalTable;
  readonly versions: Versions;
  readonly sections: Sections;
}

/** Reads the snapshot after its version byte. */
function* readParts(
  reader: CanonicalReader,
  options: SnapshotOptions & { readonly version: number },
): Slices<Parts> {
  const cluster = field.clusterId.read(reader);
  const era = field.epoch.read(reader);
  const appliedIndex = reader.u64();
  const membership = Membership.read(reader);
  const ledger = yield* Ledger.read(reader, { clusterId: cluster, epoch: era, ...options });
  const seeds = new Seeds();
  const issued = yield* IssuedTable.read(
    reader,
    appliedIndex,
    new IssuedTable(options.certificateLimits?.records),
  );
  const parts = {
    clusterId: cluster,
    epoch: era,
    appliedIndex,
    membership,
    ledger,
    issued,
    requests: yield* RequestTable.read(reader, appliedIndex, issued),
    lifecycle: Lifecycle.read(reader, seeds),
    log: yield* AuditLog.read(reader, options.crypto),
    proposals: yield* ProposalTable.read(reader, ledger.head),
  };
  const hasSecrets = options.version === SNAPSHOT_VERSION_SECRETS;
  const sections = new Sections();
  if (hasSecrets) yield* sections.readTable(reader, SECRETS);
  const hasVolumes = hasSecrets ? reader.bool() : options.version === SNAPSHOT_VERSION_VOLUMES;
  if (hasVolumes) yield* sections.readTable(reader, VOLUMES);
  const isAnnounced = options.version >= SNAPSHOT_VERSION;
  if (isAnnounced) seeds.restore(reader);
  const versions = isAnnounced ? Versions.read(reader) : new Versions();
  // Verified last, because each seed has its own history key.
  const links = seeds.records.map(({ signed }) => signed);
  yield* ledger.verify(links, { clusterId: cluster, epoch: era, ...options });
  const supported = options.stateVersion ?? STATE_VERSION;
  if (versions.inUse > supported) {
    // This build would apply the rest of the log differently from the other replicas.
    const fields = { expected: `up to ${supported}`, found: versions.inUse };
    throw new StateMachineError('STATE_VERSION_UNKNOWN', fields);
  }
  const known = COMMAND_TYPES.flatMap(({ section }) => section ?? []);
  yield* sections.read(reader, [
    REVISIONS,
    REMOVALS,
    LAST_APPROVED,
    AUDIT_ARCHIVE,
    SCOPES,
    DEPLOYER_RATES,
    OWNER_UPDATES,
    ATTEMPTS,
    ...known,
  ]);
  sections.table(VOLUMES).forgottenUpTo = sections.get(FORGOTTEN_VOLUMES) ?? 0;
  return { ...parts, versions, sections };
}

/**
 * @returns the size limit in bytes
 * @throws StateMachineError SNAPSHOT_TOO_LARGE, SNAPSHOT_VERSION_UNKNOWN
 */
function checkSnapshotHead(bytes: Uint8Array, bytesMax: number = SNAPSHOT_BYTES_MAX): number {
  if (bytes.byteLength > bytesMax) {
    const fields = { expected: bytesMax, found: bytes.byteLength };
    throw new StateMachineError('SNAPSHOT_TOO_LARGE', fields);
  }
  const version = bytes[0];
  const known = [
    undefined,
    SNAPSHOT_VERSION_UNANNOUNCED,
    SNAPSHOT_VERSION,
    SNAPSHOT_VERSION_VOLUMES,
    SNAPSHOT_VERSION_SECRETS,
  ];
  if (known.includes(version)) return bytesMax;
  const fields = { expected: SNAPSHOT_VERSION_SECRETS, found: Number(version) };
  throw new StateMachineError('SNAPSHOT_VERSION_UNKNOWN', fields);
}

/**
 * Returns the membership of a recovered cluster: the same slots with new members (I7).
 *
 * @throws StateMachineError RECOVERY_MISFIT if the members violate I2
 */
export function membershipOf(before: Membership, members: readonly MemberInfo[]): Membership {
  const membership = before.vacated();
  const voters = members.map((member) => member.nodeId);
  const change = { voters, votersOutgoing: [], learners: [], added: members };
  const violation = membership.check(change);
  if (violation !== undefined) {
    const fields = { expected: 'members that I2 allows', found: violation.kind };
    throw new StateMachineError('RECOVERY_MISFIT', fields);
  }
  membership.apply(change);
  return membership;
}

/**
 * Returns the history keys of the state that a recovery continues from.
 *
 * @throws StateMachineError RECOVERY_MISFIT if the recovery names a different state
 */
export function historyKeysFor(
  { from }: Recovery,
  state: Pick<StateView, 'epoch' | 'appliedIndex' | 'head' | 'historyKeys'>,
): HistoryKeys {
  const found = [from.epoch, from.index, from.transitionHash].join(' ');
  const expected = [state.epoch, state.appliedIndex, state.head].join(' ');
  const { historyKeys } = state;
  if (historyKeys !== undefined && found === expected) return historyKeys;
  throw new StateMachineError('RECOVERY_MISFIT', { expected, found });
}

/**
 * Encodes the state as it is at the time of the call. Records are immutable, so shallow copies of
 * the lists are enough to keep writing while later commands are applied.
 */
export function writeSnapshot(parts: Parts): Slices<readonly Uint8Array[]> {
  const { seeds } = parts.lifecycle.rotations;
  const volumes = parts.sections.table(VOLUMES);
  const secrets = parts.sections.table(SECRETS);
  const hasVolumes = !volumes.isEmpty;
  const hasSecrets = !secrets.isEmpty;
  const isAnnounced = parts.versions.inUse > 0 || !seeds.isUntouched || hasVolumes || hasSecrets;
  let version = isAnnounced ? SNAPSHOT_VERSION : SNAPSHOT_VERSION_UNANNOUNCED;
  if (hasVolumes) version = SNAPSHOT_VERSION_VOLUMES;
  if (hasSecrets) version = SNAPSHOT_VERSION_SECRETS;
  const writer = new CanonicalWriter().u8(version);
  const volumesFlag = new CanonicalWriter(1).bool(hasVolumes).finish();
  field.clusterId.write(writer, parts.clusterId);
  writer.u64(parts.epoch).u64(parts.appliedIndex);
  const { membership, ledger, issued, requests, lifecycle, log, proposals, versions } = parts;
  membership.write(writer);
  const keys = new CanonicalWriter();
  lifecycle.write(keys);
  const tail = new CanonicalWriter();
  if (isAnnounced) {
    seeds.write(tail);
    versions.write(tail);
  }
  return inPieces(writer, [
    ledger.write(writer),
    issued.write(writer),
    requests.write(writer),
    writeBytes(writer, keys.finish()),
    log.write(writer),
    proposals.write(writer),
    ...(hasSecrets ? [secrets.write(writer), writeBytes(writer, volumesFlag)] : []),
    ...(hasVolumes ? [volumes.write(writer)] : []),
    writeBytes(writer, tail.finish()),
    parts.sections.write(writer),
  ]);
}

function* inPieces(
  writer: CanonicalWriter,
  parts: readonly Slices[],
): Slices<readonly Uint8Array[]> {
  yield* inOrder(parts);
  return writer.finishPieces();
}

/** Reads and verifies a snapshot. @throws StateMachineError like `decodeSnapshot` */
export function* readSnapshot(bytes: Uint8Array, options: SnapshotOptions): Slices<Parts> {
  const bytesMax = checkSnapshotHead(bytes, options.bytesMax);
  return yield* decodeSlices('SNAPSHOT_MALFORMED', bytes, bytesMax, (reader) =>
    readParts(reader, { ...options, version: reader.u8() }),
  );
}
