/**
 * Leaves of the audit log: one canonical record per cluster event. A leaf never contains a secret.
 * Leaves are in the order of the replicated log, so their counters are monotonic.
 */
import {
  CanonicalWriter,
  epoch,
  fromHex,
  generation,
  incarnationId,
  sha256Hex,
  slotName,
  toHex,
  unixMillis,
  unreachable,
  type CanonicalReader,
  type Epoch,
  type Generation,
  type IncarnationId,
  type Sha256Hex,
  type SlotName,
  type UnixMillis,
} from '@witan/core';
import type { SecretVersion } from '../approvals/secret-change.ts';
import { VOLUME_ID_BYTES } from '../approvals/volume-change.ts';
import { ManifestError } from '../errors.ts';
import { LOG_LEAF_BYTES_MAX } from '../limits.ts';
import { decodeRecord, readDigest, writeDigest } from '../records.ts';

const VERSION = 1;
const SERIAL_BYTES = 16;
const NAME_BYTES_MAX = 253;
const TEXT_BYTES_MAX = 512;
const MEASUREMENT_BYTES_MAX = 64;
const ITEMS_MAX = 1024;

/** Fields common to all leaves. None decreases from one leaf to the next. */
export interface LeafPosition {
  /** Index in the replicated log; leaves of one command share it. */
  readonly index: number;
  readonly epoch: Epoch;
  /** Active manifest generation after the event. */
  readonly generation: Generation;
  /** The leader's time; the latest known time if the event has no timestamp. */
  readonly timeMs: UnixMillis;
}

/** A replica's incarnation in its slot. */
export interface LeafMember {
  readonly slot: SlotName;
  readonly incarnation: IncarnationId;
}

/** The event that a leaf records. */
export type LeafEvent =
  /**
   * One owner's approval of the next leaf with the same index or, if the action is `proposal ID …`,
   * of a change that still needs more approvals.
   */
  | { readonly kind: 'approval'; readonly owner: Sha256Hex; readonly action: string }
  | {
      readonly kind: 'update';
      readonly transitionHash: Sha256Hex;
      readonly manifestDigest: Sha256Hex;
    }
  | {
      readonly kind: 'issuance';
      /** 32 hex digits. */
      readonly serial: string;
      readonly workload: string;
      readonly spkiSha256: Sha256Hex;
      readonly evidenceSha256: Sha256Hex;
      /** Hex; empty where the issuer named none. */
      readonly measurement: string;
      readonly notBeforeMs: UnixMillis;
      readonly notAfterMs: UnixMillis;
      readonly servedBy: SlotName;
    }
  /** Secrets delivered together with a certificate. */
  | {
      readonly kind: 'release';
      readonly serial: string;
      readonly workload: string;
      /** A name may appear with several versions. */
      readonly secrets: readonly SecretVersion[];
    }
  | {
      readonly kind: 'membership';
      readonly added: readonly LeafMember[];
      readonly removed: readonly LeafMember[];
      /** Voting slots after the change, including the outgoing half of a joint configuration. */
      readonly voters: readonly SlotName[];
    }
  /** The list of slots was changed by owners. */
  | { readonly kind: 'slots'; readonly number: number; readonly slots: readonly SlotName[] }
  /** A rotation step, as text. */
  | {
      readonly kind: 'rotation';
      readonly number: number;
      readonly step: string;
      readonly version: number;
    }
  | {
      readonly kind: 'recovery';
      readonly recoveryHash: Sha256Hex;
      readonly key: string;
      readonly owners: readonly Sha256Hex[];
      readonly participants: readonly LeafMember[];
      readonly acceptedMissing: readonly SlotName[];
    }
  /** An update removed these workloads or their reference values, revoking earlier certificates. */
  | { readonly kind: 'revocation'; readonly workloads: readonly string[] }
  /** An owner withdrew their approvals of a change. */
  | {
      readonly kind: 'withdrawal';
      readonly owner: Sha256Hex;
      /** SHA-256 of what the owners sign. */
      readonly proposal: Sha256Hex;
    }
  /** A pod or the owners changed an encrypted volume. `create` and `open` release its data key. */
  | {
      readonly kind: 'volume';
      /** `create`, `ready`, `open`, `grow`, `accept`, `reset` or `erase`. */
      readonly action: string;
      /** `WORKLOAD/VOLUME/ORDINAL`. */
      readonly volume: string;
      /** The volume ID as hex; empty if there is none. */
      readonly id: string;
      readonly counter: number;
    }
  /** Owners changed imported secrets. `action` is `set` or `delete`. */
  | {
      readonly kind: 'secret';
      readonly action: string;
      readonly secrets: readonly SecretVersion[];
    };

/** One leaf of the audit log. */
export type LogLeaf = LeafPosition & LeafEvent;
/** Event type of a leaf. */
export type LeafKind = LeafEvent['kind'];

/** All kinds, in the order of their numbers on the wire. */
export const LEAF_KINDS: readonly LeafKind[] = [
  'approval',
  'update',
  'issuance',
  'release',
  'membership',
  'slots',
  'rotation',
  'recovery',
  'revocation',
  'withdrawal',
  'volume',
  'secret',
];

/** The canonical encoding, which is hashed. */
export function leafBytes(leaf: LogLeaf): Uint8Array {
  const writer = new CanonicalWriter().u8(VERSION).u8(LEAF_KINDS.indexOf(leaf.kind));
  writer.u64(leaf.index).u64(leaf.epoch).u64(leaf.generation).u64(leaf.timeMs);
  writeEvent(writer, leaf);
  return writer.finish();
}

/** @throws ManifestError RECORD_MALFORMED */
export function decodeLeaf(bytes: Uint8Array): LogLeaf {
  return decodeRecord('log leaf', bytes, LOG_LEAF_BYTES_MAX, (reader) => {
    const version = reader.u8();
    if (version !== VERSION) throw malformed('version', VERSION, version);
    const kind = LEAF_KINDS[reader.u8()];
    if (kind === undefined) throw malformed('kind', LEAF_KINDS.join(', '), 'another');
    const place: LeafPosition = {
      index: reader.u64(),
      epoch: epoch(reader.u64()),
      generation: generation(reader.u64()),
      timeMs: unixMillis(reader.u64()),
    };
    return { ...place, ...readEvent(reader, kind) };
  });
}

function writeEvent(writer: CanonicalWriter, event: LeafEvent): void {
  switch (event.kind) {
    case 'approval':
      writeDigest(writer, event.owner);
      writer.text(event.action);
      return;
    case 'update':
      writeDigest(writer, event.transitionHash);
      return writeDigest(writer, event.manifestDigest);
    case 'issuance':
      writer.fixed(fromHex(event.serial)).text(event.workload);
      writeDigest(writer, event.spkiSha256);
      writeDigest(writer, event.evidenceSha256);
      writer.bytes(fromHex(event.measurement)).u64(event.notBeforeMs).u64(event.notAfterMs);
      writer.text(event.servedBy);
      return;
    case 'release':
      writer.fixed(fromHex(event.serial)).text(event.workload);
      writer.list(event.secrets, writeSecret);
      return;
    case 'membership':
      writer.list(event.added, writeMember).list(event.removed, writeMember);
      writer.list(event.voters, (to, slot) => to.text(slot));
      return;
    case 'slots':
      writer.u64(event.number).list(event.slots, (to, slot) => to.text(slot));
      return;
    case 'rotation':
      writer.u64(event.number).text(event.step).u64(event.version);
      return;
    case 'recovery':
      writeDigest(writer, event.recoveryHash);
      writer.text(event.key).list(event.owners, writeDigest);
      writer.list(event.participants, writeMember);
      writer.list(event.acceptedMissing, (to, slot) => to.text(slot));
      return;
    case 'revocation':
      writer.list(event.workloads, (to, name) => to.text(name));
      return;
    case 'withdrawal':
      writeDigest(writer, event.owner);
      return writeDigest(writer, event.proposal);
    case 'volume':
      writer.text(event.action).text(event.volume).bytes(fromHex(event.id)).u64(event.counter);
      return;
    case 'secret':
      writer.text(event.action).list(event.secrets, writeSecret);
      return;
    default:
      return unreachable(event);
  }
}

/** In one piece: one case for each kind, in the order of `writeEvent`. */
function readEvent(reader: CanonicalReader, kind: LeafKind): LeafEvent {
  switch (kind) {
    case 'approval':
      return { kind, owner: readHash(reader), action: reader.text(TEXT_BYTES_MAX) };
    case 'update':
      return { kind, transitionHash: readHash(reader), manifestDigest: readHash(reader) };
    case 'issuance':
      return {
        kind,
        serial: toHex(reader.fixed(SERIAL_BYTES)),
        workload: reader.text(NAME_BYTES_MAX),
        spkiSha256: readHash(reader),
        evidenceSha256: readHash(reader),
        measurement: toHex(reader.bytes(MEASUREMENT_BYTES_MAX)),
        notBeforeMs: unixMillis(reader.u64()),
        notAfterMs: unixMillis(reader.u64()),
        servedBy: readSlot(reader),
      };
    case 'release':
      return {
        kind,
        serial: toHex(reader.fixed(SERIAL_BYTES)),
        workload: reader.text(NAME_BYTES_MAX),
        secrets: reader.list(ITEMS_MAX, readSecret),
      };
    case 'membership':
      return {
        kind,
        added: reader.list(ITEMS_MAX, readMember),
        removed: reader.list(ITEMS_MAX, readMember),
        voters: reader.list(ITEMS_MAX, readSlot),
      };
    case 'slots':
      return { kind, number: reader.u64(), slots: reader.list(ITEMS_MAX, readSlot) };
    case 'rotation':
      return {
        kind,
        number: reader.u64(),
        step: reader.text(TEXT_BYTES_MAX),
        version: reader.u64(),
      };
    case 'recovery':
      return {
        kind,
        recoveryHash: readHash(reader),
        key: reader.text(NAME_BYTES_MAX),
        owners: reader.list(ITEMS_MAX, readHash),
        participants: reader.list(ITEMS_MAX, readMember),
        acceptedMissing: reader.list(ITEMS_MAX, readSlot),
      };
    case 'revocation':
      return { kind, workloads: reader.list(ITEMS_MAX, (from) => from.text(NAME_BYTES_MAX)) };
    case 'withdrawal':
      return { kind, owner: readHash(reader), proposal: readHash(reader) };
    case 'volume':
      return {
        kind,
        action: reader.text(NAME_BYTES_MAX),
        volume: reader.text(NAME_BYTES_MAX),
        id: toHex(reader.bytes(VOLUME_ID_BYTES)),
        counter: reader.u64(),
      };
    case 'secret':
      return {
        kind,
        action: reader.text(NAME_BYTES_MAX),
        secrets: reader.list(ITEMS_MAX, readSecret),
      };
    default:
      return unreachable(kind);
  }
}

function writeSecret(writer: CanonicalWriter, { name, version }: SecretVersion): void {
  writer.text(name).u64(version);
}

function readSecret(reader: CanonicalReader): SecretVersion {
  return { name: reader.text(TEXT_BYTES_MAX), version: reader.u64() };
}

function writeMember(writer: CanonicalWriter, { slot, incarnation }: LeafMember): void {
  writeDigest(writer.text(slot), incarnation);
}

function readMember(reader: CanonicalReader): LeafMember {
  return { slot: readSlot(reader), incarnation: incarnationId(readDigest(reader)) };
}

const readHash = (reader: CanonicalReader): Sha256Hex => sha256Hex(readDigest(reader));
const readSlot = (reader: CanonicalReader): SlotName => slotName(reader.text(NAME_BYTES_MAX));

function malformed(part: string, expected: string | number, found: string | number) {
  return new ManifestError('RECORD_MALFORMED', { path: `leaf.${part}`, expected, found });
}
