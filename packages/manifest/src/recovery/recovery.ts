/**
 * Recovery records: the signed, hash-linked log of full recoveries (I7). The replica that unseals
 * the cluster writes one before anything is acknowledged in the new epoch. It records the recovered
 * state, who authorised the recovery, and which replicas took part.
 */
import {
  field,
  itemPath,
  slotName,
  type ClusterId,
  type Crypto,
  type Epoch,
  type Generation,
  type IncarnationId,
  type Sha256Hex,
  type SlotName,
  type UnixMillis,
} from '@witan/core';
import { ManifestError } from '../errors.ts';
import { RECOVERIES_MAX, RECOVERY_MEMBERS_MAX, SIGNED_RECOVERY_BYTES_MAX } from '../limits.ts';
import { labelled, NO_TRANSITION, signedFormat, type SignedFormat } from '../records.ts';
import { HistoryKeys } from '../seeds/seed-link.ts';

/** Source of the seed. */
export type RecoveryKey =
  /** A surviving incarnation still had it in attested memory: no share was needed. */
  | 'memory'
  /** A threshold of owners submitted their shares. */
  | 'shares'
  /** A sealing provider decrypted it (auto-unseal); no owner took part. */
  | 'provider';

const KEYS: readonly RecoveryKey[] = ['memory', 'shares', 'provider'];

/** One full recovery. */
export interface Recovery {
  readonly clusterId: ClusterId;
  /** The new epoch; greater than the previous one. */
  readonly epoch: Epoch;
  /** Hash of the recovery record before; `NO_TRANSITION` in the first. */
  readonly previous: Sha256Hex;
  /** The state that the cluster was recovered from. */
  readonly from: {
    readonly epoch: Epoch;
    readonly term: number;
    readonly index: number;
    readonly generation: Generation;
    readonly transitionHash: Sha256Hex;
  };
  readonly key: RecoveryKey;
  /** SHA-256 of the public keys of the owners who authorised it; ascending, each once. */
  readonly owners: readonly Sha256Hex[];
  /** The replicas that took part; they are the first voters of the epoch. Ascending by slot. */
  readonly participants: readonly {
    readonly slot: SlotName;
    readonly incarnation: IncarnationId;
  }[];
  /**
   * Slots of the last configuration whose state was unavailable and which the owners explicitly
   * accepted as missing. Their replicas may still take part with empty disks.
   */
  readonly acceptedMissing: readonly SlotName[];
  /** Time on the replica that unsealed the cluster; informational only. */
  readonly timeMs: UnixMillis;
}

/** A recovery signed by the cluster's history key. */
export interface SignedRecovery {
  readonly recovery: Recovery;
  /** ECDSA P-256 with SHA-256 over `recoveryBytes`, r || s, 64 bytes. */
  readonly signature: Uint8Array;
}

const PARTICIPANT = field.struct({ slot: field.slot, incarnation: field.incarnation });
const FIELDS = labelled<Recovery>('witan/recovery/v1', {
  clusterId: field.clusterId,
  epoch: field.epoch,
  previous: field.digest,
  from: field.struct<Recovery['from']>({
    epoch: field.epoch,
    term: field.u64,
    index: field.u64,
    generation: field.generationNumber,
    transitionHash: field.digest,
  }),
  key: field.oneOf(KEYS, () => malformed('key', KEYS.join(' or '), 'another value')),
  owners: field.list(RECOVERY_MEMBERS_MAX, field.digest),
  participants: field.list(RECOVERY_MEMBERS_MAX, PARTICIPANT),
  acceptedMissing: field.list(RECOVERY_MEMBERS_MAX, field.slot),
  timeMs: field.time,
});
const CODEC = field.checked(FIELDS, checkLists);

type Format = SignedFormat<'recovery', Recovery>;
const FORMAT: Format = signedFormat(
  'signed recovery',
  'recovery',
  SIGNED_RECOVERY_BYTES_MAX,
  CODEC,
);

/** The canonical encoding, which is hashed and signed. */
export const recoveryBytes: Format['bytes'] = FORMAT.bytes;

/** SHA-256 of `recoveryBytes`. */
export const recoveryHash: Format['hash'] = FORMAT.hash;

/** Whether the history key made the signature. Links are checked by `verifyRecoveries`. */
export const isRecoverySignatureValid: Format['isValid'] = FORMAT.isValid;

/** Canonical encoding of a recovery and its signature. */
export const encodeSignedRecovery: Format['encode'] = FORMAT.encode;

/** @throws ManifestError RECORD_MALFORMED */
export const decodeSignedRecovery: Format['decode'] = FORMAT.decode;

/**
 * Verifies that recoveries form an unbroken signed chain in which the epoch increases and no
 * recovery starts from an earlier state than its predecessor.
 *
 * @param recoveries of one cluster, oldest first
 * @param history DER SubjectPublicKeyInfo; or several keys, each valid for its period
 * @returns the hash of the newest; `NO_TRANSITION` for none
 * @throws ManifestError RECOVERY_LINK_BROKEN, RECOVERY_GOES_BACK, RECOVERY_SIGNATURE_INVALID,
 *   RECOVERIES_TOO_MANY
 */
export function verifyRecoveries(
  recoveries: readonly SignedRecovery[],
  cluster: ClusterId,
  history: Uint8Array | HistoryKeys,
  crypto: Crypto,
): Sha256Hex {
  const keys = history instanceof HistoryKeys ? history : HistoryKeys.single(history);
  if (recoveries.length > RECOVERIES_MAX) {
    const fields = { path: 'recoveries', expected: RECOVERIES_MAX, found: recoveries.length };
    throw new ManifestError('RECOVERIES_TOO_MANY', fields);
  }
  let head = NO_TRANSITION;
  for (const [index, { recovery, signature }] of recoveries.entries()) {
    const path = itemPath('recoveries', index);
    checkLink(recovery, recoveries[index - 1]?.recovery, cluster, head, path);
    const publicKey = keys.ofRecovery(recovery.epoch);
    if (!isRecoverySignatureValid({ recovery, signature }, publicKey, crypto)) {
      const fields = { path, expected: 'a signature by the history key', found: 'another' };
      throw new ManifestError('RECOVERY_SIGNATURE_INVALID', fields);
    }
    head = recoveryHash(recovery, crypto);
  }
  return head;
}

function checkLink(
  recovery: Recovery,
  before: Recovery | undefined,
  cluster: ClusterId,
  head: Sha256Hex,
  path: string,
): void {
  const { from, epoch: next } = recovery;
  if (recovery.clusterId !== cluster || recovery.previous !== head) {
    const [expected, found] =
      recovery.clusterId === cluster ? [head, recovery.previous] : [cluster, recovery.clusterId];
    throw new ManifestError('RECOVERY_LINK_BROKEN', { path, expected, found });
  }
  const least = before === undefined ? 1 : before.epoch;
  const goesBack =
    from.epoch < least ||
    next <= from.epoch ||
    (before !== undefined &&
      (from.index <= before.from.index || from.generation < before.from.generation));
  if (goesBack) {
    const expected = `above epoch ${least} and index ${before?.from.index ?? 0}`;
    const found = `epoch ${next} from epoch ${from.epoch} and index ${from.index}`;
    throw new ManifestError('RECOVERY_GOES_BACK', { path, expected, found });
  }
}

/** Each list is a set in ascending order. */
function checkLists(recovery: Recovery): Recovery {
  const { owners, participants, acceptedMissing } = recovery;
  const slots = participants.map(({ slot }) => slot);
  for (const [name, list] of Object.entries({ owners, participants: slots, acceptedMissing })) {
    if (list.some((item, at) => at > 0 && item <= (list[at - 1] ?? ''))) {
      throw malformed(name, 'ascending, each once', 'another order');
    }
  }
  if (participants.length === 0) throw malformed('participants', 'at least one', 0);
  return recovery;
}

function malformed(part: string, expected: string, found: string | number): ManifestError {
  return new ManifestError('RECORD_MALFORMED', { path: `recovery.${part}`, expected, found });
}

/**
 * In a recovery record: a threshold of owners gave up all changes after the recovered state, so
 * clients follow the cluster below their floors (I6).
 */
export const NEWER_STATE_GIVEN_UP: SlotName = slotName('newer-state');
