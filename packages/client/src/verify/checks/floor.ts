/** Reports rollbacks and forks by replica (I6). Each response was already checked on arrival. */
import type { ClientErrorCode } from '../../errors.ts';
import type { VerifyFacts } from '../facts.ts';
import { failed, passed, skipped, type Outcome } from './outcome.ts';

const BELOW: readonly ClientErrorCode[] = ['CLIENT_BELOW_FLOOR', 'CLIENT_HISTORY_FORKED'];

/** Descriptions of the values of an error's `check` field. */
const KINDS: Readonly<Record<string, string>> = {
  'lower-epoch': 'shows a lower epoch',
  'lower-index': 'shows a lower index',
  'lower-generation': 'shows a lower generation',
  'recovered-from-lower-epoch': 'was recovered from a lower epoch',
  'recovered-from-lower-index': 'was recovered from a lower index',
  transitions: 'forked: a different transition than seen before',
  recoveries: 'forked: a different recovery than seen before',
};

export function checkFloor({ replicas, settled, before }: VerifyFacts): Outcome {
  for (const facts of replicas) {
    if (facts.kind !== 'failed' || !BELOW.includes(facts.error.code)) continue;
    const { code, fields } = facts.error;
    const kind = KINDS[String(fields['check'])] ?? String(fields['check']);
    const detail = `${facts.endpoint} ${kind}`;
    return { ...failed(detail, String(fields['expected']), String(fields['found'])), code };
  }
  const [first] = settled;
  if (first === undefined) return skipped('no replica could be verified');
  const { commitIndex, generation } = first.deployment.mark;
  const now = `index ${commitIndex}, generation ${generation}`;
  const { floor } = before;
  if (floor === undefined) return passed(`${now}; saved as the new floor`);
  const isOld =
    floor.generation > 0 && floor.generation <= (first.history.history.omittedUpTo ?? 0);
  const how = isOld ? ', checked against the recoveries because of its age' : '';
  return passed(`${now}; floor ${floor.commitIndex}, ${floor.generation}${how}`);
}
