/**
 * Transitions: the hash-linked, signed history of manifests (I6). A transition's hash excludes its
 * signature, so two valid signatures over one transition do not create two histories.
 */
import {
  field,
  generation,
  type ClusterId,
  type Epoch,
  type Generation,
  type Sha256Hex,
  type UnixMillis,
} from '@witan/core';
import {
  areOrdered,
  distinctApprovals,
  ORDERED_APPROVALS,
  type Approval,
} from '../approvals/approvals.ts';
import { ManifestError } from '../errors.ts';
import { SIGNED_TRANSITION_BYTES_MAX } from '../limits.ts';
import { labelled, NO_TRANSITION, signedFormat, type SignedFormat } from '../records.ts';

/** One entry of the history: the manifest that became active, and who approved it. */
export interface Transition {
  readonly clusterId: ClusterId;
  readonly epoch: Epoch;
  /** 1 for the first manifest, incremented by each update. */
  readonly generation: Generation;
  readonly manifestDigest: Sha256Hex;
  /** Hash of the transition before; `NO_TRANSITION` in the first. */
  readonly previous: Sha256Hex;
  /** One per owner, in ascending order of fingerprints. */
  readonly approvals: readonly Approval[];
  /** The leader's time; informational only, as the hash links define the order. */
  readonly timeMs: UnixMillis;
}

/** A transition signed by the cluster's history key. */
export interface SignedTransition {
  readonly transition: Transition;
  /** ECDSA P-256 with SHA-256 over `transitionBytes`, r || s, 64 bytes. */
  readonly signature: Uint8Array;
}

/** Input of `nextTransition`. */
export interface NextTransition {
  readonly clusterId: ClusterId;
  readonly epoch: Epoch;
  readonly previousGeneration: Generation;
  /** Hash of the newest transition; `NO_TRANSITION` where there is none. */
  readonly previous: Sha256Hex;
  readonly manifestDigest: Sha256Hex;
  /** In any order, duplicates allowed; the first of each owner is used. */
  readonly approvals: readonly Approval[];
  readonly timeMs: UnixMillis;
}

/** Builds the next transition. The leader and all replicas use this function. */
export function nextTransition(next: NextTransition): Transition {
  return {
    clusterId: next.clusterId,
    epoch: next.epoch,
    generation: generation(next.previousGeneration + 1),
    manifestDigest: next.manifestDigest,
    previous: next.previous,
    approvals: distinctApprovals(next.approvals),
    timeMs: next.timeMs,
  };
}

const FIELDS = labelled<Transition>('witan/transition/v1', {
  clusterId: field.clusterId,
  epoch: field.epoch,
  generation: field.generationNumber,
  manifestDigest: field.digest,
  previous: field.digest,
  approvals: ORDERED_APPROVALS,
  timeMs: field.time,
});
const CODEC = field.checked(FIELDS, checkTransition);

type Format = SignedFormat<'transition', Transition>;
const FORMAT: Format = signedFormat(
  'signed transition',
  'transition',
  SIGNED_TRANSITION_BYTES_MAX,
  CODEC,
);

/** The canonical encoding, which is hashed and signed. */
export const transitionBytes: Format['bytes'] = FORMAT.bytes;

/** SHA-256 of `transitionBytes`. */
export const transitionHash: Format['hash'] = FORMAT.hash;

/** Whether the history key made the signature. Links are checked by `verifyHistory`. */
export const isTransitionSignatureValid: Format['isValid'] = FORMAT.isValid;

/** Canonical encoding of a transition and its signature. */
export const encodeSignedTransition: Format['encode'] = FORMAT.encode;

/** @throws ManifestError RECORD_MALFORMED */
export const decodeSignedTransition: Format['decode'] = FORMAT.decode;

function checkTransition(transition: Transition): Transition {
  const isFirst = transition.previous === NO_TRANSITION;
  if (transition.generation === 0 || isFirst !== (transition.generation === 1)) {
    throw new ManifestError('RECORD_MALFORMED', {
      path: 'transition.generation',
      expected: isFirst ? 1 : 'at least 2, as there is a previous transition',
      found: transition.generation,
    });
  }
  if (!areOrdered(transition.approvals)) {
    throw new ManifestError('RECORD_MALFORMED', {
      path: 'transition.approvals',
      expected: 'ascending fingerprints, each once',
      found: 'another order',
    });
  }
  return transition;
}
