/** The `grant-read` command: the update threshold lets one owner read some values for a while. */
import { field, unixMillis, type Sha256Hex } from '@witan/core';
import {
  READ_CHANGE,
  READ_GRANT_HOURS,
  REVISIONS_SINCE,
  type ReadAction,
  type ValueRef,
} from '@witan/manifest';
import { READ_GRANTS_MAX } from '../../limits.ts';
import { approvedBy } from '../log-leaves.ts';
import { refused } from '../refusals.ts';
import { resetAttempts } from '../revisions/attempts.ts';
import { findValue, type FoundValue } from '../revisions/content.ts';
import { GRANTS } from '../tables/read-grants.ts';
import type { StateView } from '../view.ts';
import { approvedCommand } from './approved-command.ts';
import type { ApprovedCommand, ApprovedCommandType } from './approved-command.ts';
import { setAccessCount } from './record-access.ts';

export type GrantReadCommand = ApprovedCommand<'grant-read', ReadAction>;

export interface ReadGranted {
  readonly kind: 'read-granted';
  /** Number of owners who approved. */
  readonly count: number;
}

/** The reader was granted one of the values after the owners signed. */
export type GrantReadCode = 'READ_NUMBER_STALE';

/** Whether the reader may read all these values alone. */
export function isGranted(
  view: StateView,
  reader: Sha256Hex,
  values: readonly FoundValue[],
  nowMs: number,
): boolean {
  const valid = (view.sections.get(GRANTS) ?? []).filter(
    (one) => one.reader === reader && one.epoch === view.epoch && one.untilMs >= nowMs,
  );
  return values.every(({ name, id }) => valid.some((one) => one.name === name && one.id === id));
}

/** The log index of the reader's latest grant of any of these names, or a later one if evicted. */
export function readNumber(
  { sections }: Pick<StateView, 'sections'>,
  reader: Sha256Hex,
  values: readonly ValueRef[],
): number {
  const grants = sections.get(GRANTS) ?? [];
  const names = new Set(values.map(({ name }) => name));
  const oldest = grants.length === READ_GRANTS_MAX ? grants[0] : undefined;
  const latest = grants.findLast((one) => one.reader === reader && names.has(one.name));
  return (latest ?? oldest)?.index ?? 0;
}

type Definition = ApprovedCommandType<GrantReadCommand, ReadGranted, ReadAction>;

export const GRANT_READ: Definition = approvedCommand({
  kind: 'grant-read',
  change: READ_CHANGE,
  tag: 12,
  section: GRANTS,
  since: () => REVISIONS_SINCE,
  result: { tag: 8, codec: field.variant<ReadGranted>('read-granted', { count: field.u64 }) },

  precheck({ reader, number, values }, { view, crypto }) {
    const missing = values.find((ref) => findValue(view, ref, crypto) === undefined);
    if (missing) return refused('SECRET_NOT_SET', missing.name, 'a secret with a value', 'none');
    const expected = readNumber(view, reader, values);
    return number === expected ? undefined : refused('READ_NUMBER_STALE', 'read', expected, number);
  },

  outcome(_action, view, { requestKey }) {
    const result = view.resultOf(requestKey);
    return result?.kind === 'read-granted' ? { count: result.count } : undefined;
  },

  effect(command, { view, crypto, index }) {
    const { reader, approvals, timeMs } = command;
    const found = command.values.flatMap((ref) => findValue(view, ref, crypto) ?? []);
    const untilMs = unixMillis(timeMs + READ_GRANT_HOURS * 3_600_000);
    const added = found.map(({ name, id }) => ({
      name,
      id,
      reader,
      epoch: view.epoch,
      index,
      untilMs,
    }));
    const summary = READ_CHANGE.summary({ ...command, kind: 'read' }, crypto);
    const secrets = found.map(({ name, version }) => ({ name, version }));
    return {
      result: { kind: 'read-granted', count: approvals.length },
      apply({ sections, proposals }) {
        sections.set(GRANTS, [...(sections.get(GRANTS) ?? []), ...added].slice(-READ_GRANTS_MAX));
        setAccessCount(sections, {
          owner: reader,
          generation: view.scopes.anchor.generation,
          count: 0,
        });
        resetAttempts(sections, reader, found);
        proposals.drop('read', (one) => one.number !== readNumber(view, one.reader, one.values));
      },
      audit: () => ({
        timeMs,
        events: [...approvedBy(approvals, summary), { kind: 'secret', action: 'grant', secrets }],
      }),
    };
  },
});
