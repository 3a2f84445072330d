/**
 * Keys and secrets that a rotation creates derive from its number. A recovery that loses changes
 * takes that number back, so the next rotation would repeat a value that was already in use, and
 * perhaps retired because it leaked. Such rotations therefore get a salt (I9).
 */
import { field, type Sha256Hex } from '@witan/core';
import type { RotationStep } from '@witan/manifest';
import type { Section, Sections } from '../../encoding/sections.ts';
import type { StateView } from '../view.ts';
import { RECORDS_STORED_MAX, subjectOf, type Rotations } from './rotations.ts';

/** The state version from which rotations are salted. Earlier ones keep their values (I8). */
export const SALTS_SINCE: number = 4;

interface Salt {
  /** The number of the rotation step. */
  readonly number: number;
  readonly salt: Sha256Hex;
}

export const SALTS: Section<readonly Salt[]> = {
  tag: 4,
  codec: field.list(
    RECORDS_STORED_MAX,
    field.struct<Salt>({ number: field.u64, salt: field.digest }),
  ),
};

/** The epoch of the latest recovery that may have lost changes; 0 if there was none. */
export function lossEpochOf({ recoveries }: Pick<StateView, 'recoveries'>): number {
  const loss = recoveries.findLast(({ recovery }) => recovery.acceptedMissing.length > 0);
  return loss?.recovery.epoch ?? 0;
}

/**
 * The salt that a step needs now: the hash of the latest recovery, which differs even between two
 * restores of one backup.
 */
export function saltFor(
  view: Pick<StateView, 'recoveries' | 'recoveryHead'>,
  step: RotationStep,
): Sha256Hex | undefined {
  const derives = step.target !== 'confirm' && subjectOf(step) !== undefined;
  return derives && lossEpochOf(view) > 0 ? view.recoveryHead : undefined;
}

/**
 * The salt of a CA or of a version of a secret, if it has one.
 *
 * @param version the CA's number or the secret's version
 */
export function saltOf(
  { rotations, sections }: Pick<StateView, 'rotations' | 'sections'>,
  name: 'root' | 'mesh-ca' | `secret ${string}`,
  version: number,
): Sha256Hex | undefined {
  const salts = version === 0 ? undefined : sections.get(SALTS);
  const step = salts && rotations.stepOf(name, version);
  return step && salts.findLast(({ number }) => number === step.number)?.salt;
}

/** Stores the salt of the latest step, and drops those of steps that are no longer stored. */
export function addSalt(sections: Sections, rotations: Rotations, salt: Sha256Hex): void {
  const stored = new Set(rotations.stored().map(({ number }) => number));
  const kept = sections.get(SALTS)?.filter(({ number }) => stored.has(number)) ?? [];
  sections.set(SALTS, [...kept, { number: rotations.count, salt }]);
}
