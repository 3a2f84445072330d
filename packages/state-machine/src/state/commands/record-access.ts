/**
 * The `record-access` command: logs that owners read or compare values, before they get the answer.
 * The replica that serves them has checked their signatures, which are bound to its connection.
 */
import { field, type Sha256Hex, type UnixMillis } from '@witan/core';
import {
  IMPORTED_NAME_CHARS_MAX,
  OWNERS_MAX,
  REVISIONS_SINCE,
  VALUES_PER_READ_MAX,
  valuesSummary,
  deployerOf,
  type SecretVersion,
} from '@witan/manifest';
import type { Section, Sections } from '../../encoding/sections.ts';
import { COMPARISON_MISSES_MAX } from '../../limits.ts';
import { refused } from '../refusals.ts';
import type { CommandType, Effect } from './command-type.ts';
import { metered } from '../deployers/rate.ts';

export interface RecordAccessCommand {
  readonly kind: 'record-access';
  readonly owners: readonly Sha256Hex[];
  /** `read` or `compare`. */
  readonly purpose: string;
  readonly secrets: readonly SecretVersion[];
  /** For a comparison by fewer owners than the threshold: the most wrong guesses at one name. */
  readonly misses: number | undefined;
  /** The leader's clock. */
  readonly timeMs: UnixMillis;
}

export interface AccessRecorded {
  readonly kind: 'access-recorded';
}

/** The owner has made too many comparisons with other values. */
export type RecordAccessCode = 'COMPARISONS_EXHAUSTED';

interface Misses {
  readonly owner: Sha256Hex;
  /** The anchor, so that deployers cannot renew the guesses. */
  readonly generation: number;
  readonly count: number;
}

/** Time does not renew an owner's guesses, because the host controls the clock. */
const MISSES: Section<readonly Misses[]> = {
  tag: 32,
  codec: field.list(
    OWNERS_MAX,
    field.struct<Misses>({
      owner: field.digest,
      generation: field.u64,
      count: field.u64,
    }),
  ),
};

export function setMisses(sections: Sections, misses: Misses): void {
  const others = (sections.get(MISSES) ?? []).filter(
    ({ owner, generation }) => owner !== misses.owner && generation === misses.generation,
  );
  sections.set(MISSES, misses.count === 0 ? others : [...others, misses]);
}

export const RECORD_ACCESS: CommandType<RecordAccessCommand, AccessRecorded> = {
  tag: 13,
  section: MISSES,
  since: () => REVISIONS_SINCE,
  codec: field.variant<RecordAccessCommand>('record-access', {
    owners: field.list(OWNERS_MAX, field.digest),
    purpose: field.text(16),
    secrets: field.list(
      VALUES_PER_READ_MAX,
      field.struct<SecretVersion>({
        name: field.text(IMPORTED_NAME_CHARS_MAX),
        version: field.u64,
      }),
    ),
    misses: field.optional(field.u32),
    timeMs: field.time,
  }),
  result: { codec: field.variant<AccessRecorded>('access-recorded', {}) },

  decide({ owners, purpose, secrets, misses, timeMs }, { view }) {
    const { manifest } = view;
    const { generation } = view.scopes.anchor;
    const counts = view.sections.get(MISSES)?.filter((one) => one.generation === generation);
    const countOf = (owner: Sha256Hex): number =>
      counts?.find((one) => one.owner === owner)?.count ?? 0;
    const deployer = deployerOf(manifest, owners[0]);
    for (const owner of deployer ? [] : owners) {
      if (manifest?.owners.some(({ fingerprint }) => fingerprint === owner) !== true)
        return refused('APPROVAL_UNKNOWN_OWNER', 'owners', 'an owner in the manifest', owner);
      // Also for a right guess, or the refusal itself would be the answer.
      if (misses === undefined || countOf(owner) < COMPARISON_MISSES_MAX) continue;
      const expected =
        `fewer than ${COMPARISON_MISSES_MAX} comparisons that differ; ` +
        'a manifest update or an approved witan secret get resets the count';
      return refused('COMPARISONS_EXHAUSTED', owner, expected, countOf(owner));
    }
    const summary = `secret ${purpose} ${valuesSummary(secrets)}`;
    const asked = owners.map((owner) => ({ kind: 'approval', owner, action: summary }) as const);
    const logged: Effect<AccessRecorded> = {
      result: { kind: 'access-recorded' },
      audit: () => ({ timeMs, events: [...asked, { kind: 'secret', action: purpose, secrets }] }),
    };
    if (deployer !== undefined) return metered(logged, deployer, view, timeMs);
    return {
      ...logged,
      apply({ sections }) {
        for (const owner of owners)
          setMisses(sections, { owner, generation, count: countOf(owner) + (misses ?? 0) });
      },
    };
  },
};
