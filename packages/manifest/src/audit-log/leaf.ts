/**
 * Leaves of the audit log: one canonical record per cluster event. A leaf never contains a secret.
 * Leaves are in the order of the replicated log, so their counters are monotonic.
 */
import {
  CanonicalWriter,
  field,
  type Epoch,
  type Generation,
  type IncarnationId,
  type Sha256Hex,
  type SlotName,
  type UnixMillis,
} from '@witan/core';
import type { SecretVersion } from '../approvals/secret-change.ts';
import { VOLUME_ID_BYTES } from '../volume-name.ts';
import { ManifestError } from '../errors.ts';
import { LOG_LEAF_BYTES_MAX } from '../limits.ts';
import { decodeRecord } from '../records.ts';

const VERSION = 1;
const SERIAL_BYTES = 16;
const NAME_BYTES_MAX = 253;
const TEXT_BYTES_MAX = 512;
const MEASUREMENT_BYTES_MAX = 64;
const ITEMS_MAX = 1024;

/** Fields common to all leaves. Only the time can decrease, when a wrong clock is corrected. */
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
  /**
   * Owners used imported secrets. `action` is `set`, `delete`, `grant`, `read` or `compare`, or
   * `delete-transit-key` with names of the form `WORKLOAD/KEY`.
   */
  | {
      readonly kind: 'secret';
      readonly action: string;
      readonly secrets: readonly SecretVersion[];
    };

/** One leaf of the audit log. */
export type LogLeaf = LeafPosition & LeafEvent;
/** Event type of a leaf. */
export type LeafKind = LeafEvent['kind'];

/** The fields that leaves share. */
const { digest, u64, time, struct } = field;
const name = field.text(NAME_BYTES_MAX);
const text = field.text(TEXT_BYTES_MAX);
const serial = field.hex(SERIAL_BYTES);
const slots = field.list(ITEMS_MAX, field.slot);
const secrets = field.list(ITEMS_MAX, struct({ name: text, version: u64 }));
const members = field.list(ITEMS_MAX, struct({ slot: field.slot, incarnation: field.incarnation }));

/** A kind is encoded as its position here, so new kinds go at the end. */
const EVENTS: { readonly [One in LeafEvent as One['kind']]: field.Fields<Omit<One, 'kind'>> } = {
  approval: { owner: digest, action: text },
  update: { transitionHash: digest, manifestDigest: digest },
  issuance: {
    serial,
    workload: name,
    spkiSha256: digest,
    evidenceSha256: digest,
    measurement: field.hexBytes(MEASUREMENT_BYTES_MAX),
    notBeforeMs: time,
    notAfterMs: time,
    servedBy: field.slot,
  },
  release: { serial, workload: name, secrets },
  membership: { added: members, removed: members, voters: slots },
  slots: { number: u64, slots },
  rotation: { number: u64, step: text, version: u64 },
  recovery: {
    recoveryHash: digest,
    key: name,
    owners: field.list(ITEMS_MAX, digest),
    participants: members,
    acceptedMissing: slots,
  },
  revocation: { workloads: field.list(ITEMS_MAX, name) },
  withdrawal: { owner: digest, proposal: digest },
  volume: { action: name, volume: name, id: field.hexBytes(VOLUME_ID_BYTES), counter: u64 },
  secret: { action: name, secrets },
};

/** All kinds, in the order of their numbers on the wire. */
export const LEAF_KINDS: readonly LeafKind[] = Object.keys(EVENTS) as LeafKind[];

const POSITION: field.Fields<LeafPosition> = {
  index: u64,
  epoch: field.epoch,
  generation: field.generationNumber,
  timeMs: time,
};
const LEAF = field.union<LogLeaf>(
  LEAF_KINDS.map((kind, tag) => {
    const fields = { ...POSITION, kind: field.constant(kind), ...EVENTS[kind] };
    return { tag, codec: { kind, ...struct<LogLeaf>(fields as field.Fields<LogLeaf>) } };
  }),
  () => malformed('kind', LEAF_KINDS.join(', '), 'another'),
);

/** The canonical encoding, which is hashed. */
export function leafBytes(leaf: LogLeaf): Uint8Array {
  const writer = new CanonicalWriter().u8(VERSION);
  LEAF.write(writer, leaf);
  return writer.finish();
}

/** @throws ManifestError RECORD_MALFORMED */
export function decodeLeaf(bytes: Uint8Array): LogLeaf {
  return decodeRecord('log leaf', bytes, LOG_LEAF_BYTES_MAX, (reader) => {
    const version = reader.u8();
    if (version !== VERSION) throw malformed('version', VERSION, version);
    return LEAF.read(reader);
  });
}

/** The kinds that pods or the host can add at any rate. */
export const ROUTINE_KINDS: readonly LeafKind[] = ['issuance', 'release', 'membership'];

/** Whether an encoded leaf records something that owners did. These are retained longer. */
export function isOwnersLeaf(bytes: Uint8Array): boolean {
  const kind = LEAF_KINDS[bytes[1] ?? -1];
  if (kind === undefined || ROUTINE_KINDS.includes(kind)) return false;
  const leaf = decodeLeaf(bytes);
  return leaf.kind !== 'volume' || ['accept', 'reset', 'erase'].includes(leaf.action);
}

function malformed(part: string, expected: string | number, found: string | number) {
  return new ManifestError('RECORD_MALFORMED', { path: `leaf.${part}`, expected, found });
}
