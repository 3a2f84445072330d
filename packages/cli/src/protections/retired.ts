/** Whether an update stops accepting Coordinators that may hold the seed. */
import { isObject } from '@witan/core';
import type { Guests } from './subjects.ts';

const ADVICE =
  'This update retires a Coordinator build, configuration or firmware level. Replicas that ' +
  'ran it have seen the seed. If it may have been compromised, run witan rotate seed once ' +
  'the update is active, and generate the pods again with --refuse-retired.';

/** @returns advice for the signer, or nothing */
export function adviceOn(before: Guests | undefined, after: Guests): readonly string[] {
  const isKept = (former: unknown): boolean =>
    after.coordinators.some((values) => covers(values, former, false));
  return (before?.coordinators ?? []).every(isKept) ? [] : [ADVICE];
}

/** Whether `now` accepts all that `former` did. In doubt it does not. */
function covers(now: unknown, former: unknown, isMinimum: boolean): boolean {
  if (now === former || now === 'any') return true;
  if (Array.isArray(now) && Array.isArray(former)) {
    const [all, some] = isMinimum ? [former, now] : [now, former];
    return some.every((item) => all.includes(item));
  }
  if (typeof now === 'number' && typeof former === 'number') return isMinimum && now < former;
  if (!isObject(now) || !isObject(former)) return false;
  return Object.keys({ ...now, ...former }).every((key) =>
    covers(now[key], former[key], isMinimum || /minimum|^platform(Required|Forbidden)/i.test(key)),
  );
}
