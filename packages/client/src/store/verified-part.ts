/**
 * A summary of a fully verified history, from which the next verification continues (I6). It grows
 * with the number of rotations, recoveries and slot changes, but not with that of manifests.
 */
import {
  epoch,
  sha256Hex,
  type Epoch,
  type JsonField,
  type JsonFields,
  type Sha256Hex,
} from '@witan/core';
import { GENERATION_MAX, TRANSITIONS_HELD_MAX } from '@witan/manifest';
import { ClientError } from '../errors.ts';

export interface VerifiedPart {
  /**
   * Transition hashes by ascending generation: those that recoveries, rotations and slot changes
   * refer to, and finally the one from which the next verification continues.
   */
  readonly hashes: ReadonlyMap<number, Sha256Hex>;
  /** Epoch of the last of them. */
  readonly epoch: Epoch;
  /** Hash of the history keys, and the links between them, by which it was verified. */
  readonly keys: Sha256Hex;
  /**
   * Up to this generation some approvals were verified only by the replicas, because the cluster no
   * longer retained the manifests. 0 if this client verified all of them.
   */
  readonly recordedUpTo: number;
  /** Up to this generation only milestones were seen, so `hashes` may lack some. */
  readonly omittedUpTo?: number;
}

/** Version of the JSON format. On any other version, a client verifies the whole history again. */
const VERSION = 1;
/** With `omittedUpTo`. Earlier releases would take the missing hashes for a forgery. */
const VERSION_WITH_GAPS = 2;

/** @throws ClientError CLIENT_HISTORY_FORKED if both end at one generation with different hashes */
export function laterPart(
  stored: VerifiedPart | undefined,
  offered: VerifiedPart | undefined,
): VerifiedPart | undefined {
  if (stored === undefined || offered === undefined) return stored ?? offered;
  const [[before, expected], [after, found]] = [newestOf(stored), newestOf(offered)];
  if (before === after && expected !== found) {
    throw new ClientError('CLIENT_HISTORY_FORKED', { check: 'transitions', expected, found });
  }
  return after < before ? stored : offered;
}

/** Generation and hash of the transition from which to go on. */
export function newestOf({ hashes }: VerifiedPart): readonly [number, Sha256Hex] {
  const newest = [...hashes].at(-1);
  if (newest === undefined) throw new Error('a verified part has a transition');
  return newest;
}

export function partToJson(part: VerifiedPart): object {
  const version = part.omittedUpTo === undefined ? VERSION : VERSION_WITH_GAPS;
  return { version, ...part, hashes: Object.fromEntries(part.hashes) };
}

/**
 * @returns undefined for another version
 * @throws IdError, and what the fields refuse with
 */
export function partFromJson(part: JsonFields): VerifiedPart | undefined {
  const omitted = part.optional('omittedUpTo');
  if (part.field('version').value !== (omitted ? VERSION_WITH_GAPS : VERSION)) return undefined;
  const hashes = part.field('hashes');
  const numbered = hashes
    .object()
    .entries(TRANSITIONS_HELD_MAX)
    .map(
      ([number, hash]) => [generationOf(Number(number), hash), sha256Hex(hash.string())] as const,
    );
  if (numbered.length === 0) throw hashes.invalid('at least one verified transition');
  return {
    hashes: new Map(numbered.toSorted(([left], [right]) => left - right)),
    epoch: epoch(part.field('epoch').integer(0, Number.MAX_SAFE_INTEGER)),
    keys: sha256Hex(part.field('keys').string()),
    ...(omitted && { omittedUpTo: omitted.integer(1, GENERATION_MAX) }),
    recordedUpTo: part.field('recordedUpTo').integer(0, GENERATION_MAX),
  };
}

function generationOf(number: number, hash: JsonField): number {
  if (Number.isSafeInteger(number) && number >= 1 && number <= GENERATION_MAX) return number;
  throw hash.invalid('the hash of a generation');
}
