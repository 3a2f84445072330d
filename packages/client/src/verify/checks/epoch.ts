/** Full recoveries are visible (I7): their chain was verified with the history. */
import { NEWER_STATE_GIVEN_UP } from '@witan/manifest';
import { longestOf, type VerifyFacts } from '../facts.ts';
import { passed, skipped, type Outcome } from './outcome.ts';

export function checkEpoch({ settled, before }: VerifyFacts): Outcome {
  const longest = longestOf(settled);
  if (longest === undefined) return skipped('no replica could be verified');
  const { epoch } = longest.history.mark;
  const { recoveries } = longest.history.recovered;
  if (recoveries.length === 0) return passed('1: no full recovery');
  const missing = new Set(recoveries.flatMap(({ acceptedMissing }) => acceptedMissing));
  const loss = recoveries.findLast(({ acceptedMissing: names }) =>
    names.includes(NEWER_STATE_GIVEN_UP),
  );
  missing.delete(NEWER_STATE_GIVEN_UP);
  const lost = missing.size === 0 ? '' : `, without ${[...missing].toSorted().join(', ')}`;
  const since = before.floor === undefined ? '' : `, was ${before.floor.epoch} when last seen`;
  const given =
    loss === undefined
      ? ''
      : `; in epoch ${loss.epoch}, OWNERS GAVE UP ALL CHANGES after generation ` +
        `${loss.from.generation}, index ${loss.from.index}`;
  return passed(`${epoch}: fully recovered ${recoveries.length} time(s)${lost}${since}${given}`);
}
