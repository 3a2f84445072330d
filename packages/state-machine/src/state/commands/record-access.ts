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
import { LOGGED_ACCESSES_MAX } from '../../limits.ts';
import { refused } from '../refusals.ts';
import { addAttempts, ATTEMPT, ATTEMPTS, type Attempt } from '../revisions/attempts.ts';
import type { CommandType, Effect } from '../command-type.ts';
import { metered } from '../deployers/rate.ts';

export interface RecordAccessCommand {
  readonly kind: 'record-access';
  readonly owners: readonly Sha256Hex[];
  /** `read` or `compare`. */
  readonly purpose: string;
  readonly secrets: readonly SecretVersion[];
  /** Present if the owners are fewer than the threshold. */
  readonly attempts: readonly Attempt[] | undefined;
  /** The leader's clock. */
  readonly timeMs: UnixMillis;
}

export interface AccessRecorded {
  readonly kind: 'access-recorded';
}

/** The owner has made too many comparisons with other values. */
export type RecordAccessCode = 'COMPARISONS_EXHAUSTED';

interface AccessCount {
  readonly owner: Sha256Hex;
  /** The anchor, so that deployers cannot reset the count. */
  readonly generation: number;
  readonly count: number;
}

/** Time does not reset a count, because the host controls the clock. */
const ACCESS_COUNTS: Section<readonly AccessCount[]> = {
  tag: 32,
  codec: field.list(
    OWNERS_MAX,
    field.struct<AccessCount>({
      owner: field.digest,
      generation: field.u64,
      count: field.u64,
    }),
  ),
};

export function setAccessCount(sections: Sections, next: AccessCount): void {
  const others = (sections.get(ACCESS_COUNTS) ?? []).filter(
    ({ owner, generation }) => owner !== next.owner && generation === next.generation,
  );
  sections.set(ACCESS_COUNTS, next.count === 0 ? others : [...others, next]);
}

export const RECORD_ACCESS: CommandType<RecordAccessCommand, AccessRecorded> = {
  tag: 13,
  section: ACCESS_COUNTS,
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
    attempts: field.optional(field.list(VALUES_PER_READ_MAX, ATTEMPT)),
    timeMs: field.time,
  }),
  result: { codec: field.variant<AccessRecorded>('access-recorded', {}) },

  decide({ owners, purpose, secrets: named, attempts, timeMs }, { view, crypto }) {
    const { manifest } = view;
    const { generation } = view.scopes.anchor;
    const counts = view.sections.get(ACCESS_COUNTS)?.filter((one) => one.generation === generation);
    const countOf = (owner: Sha256Hex): number =>
      counts?.find((one) => one.owner === owner)?.count ?? 0;
    const deployer = deployerOf(manifest, owners[0]);
    for (const owner of deployer ? [] : owners) {
      if (manifest?.owners.some(({ fingerprint }) => fingerprint === owner) !== true)
        return refused('APPROVAL_UNKNOWN_OWNER', 'owners', 'an owner in the manifest', owner);
      // Also for a right guess, or the refusal itself would be the answer.
      if (attempts === undefined || countOf(owner) < LOGGED_ACCESSES_MAX) continue;
      const expected =
        `fewer than ${LOGGED_ACCESSES_MAX} accesses to values; ` +
        'a manifest update with --previous or an approved witan secret get resets the count';
      return refused('COMPARISONS_EXHAUSTED', owner, expected, countOf(owner));
    }
    const added = attempts && addAttempts(owners, attempts, { view, crypto });
    if (added !== undefined && 'kind' in added) return added;
    if (added?.names.size === 0) return { result: { kind: 'access-recorded' } };
    const secrets = named.filter(({ name }) => added?.names.has(name) ?? true);
    const summary = `secret ${purpose} ${valuesSummary(secrets)}`;
    const asked = owners.map((owner) => ({ kind: 'approval', owner, action: summary }) as const);
    const logged: Effect<AccessRecorded> = {
      result: { kind: 'access-recorded' },
      audit: () => ({ timeMs, events: [...asked, { kind: 'secret', action: purpose, secrets }] }),
    };
    if (deployer !== undefined) return metered(logged, deployer, view, timeMs);
    if (added === undefined) return logged;
    return {
      ...logged,
      apply({ sections }) {
        sections.set(ATTEMPTS, added.table);
        for (const owner of owners)
          setAccessCount(sections, { owner, generation, count: countOf(owner) + secrets.length });
      },
    };
  },
};
