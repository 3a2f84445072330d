/** Nothing that was acknowledged is lost (I3), at any replica and for every look-up meanwhile. */
import type { Operation } from '../operation.ts';
import type { CheckResult } from '../report/run-report.ts';
import type { FinalState, LastAnswers } from './final-state.ts';
import { issuedBy } from './answers.ts';
import { Claim } from './claim.ts';

const CLAIM = new Claim(
  'nothing-lost',
  'Every replica knows each certificate, receipt and manifest that was ever acknowledged (I3).',
);

/** See above. */
export function checkLost({ operations, last }: FinalState): CheckResult {
  for (const operation of operations) {
    const missing = last.find((answers) => !knows(answers, operation));
    if (missing !== undefined) {
      const found = `${missing.slot} has lost the result of this call`;
      return CLAIM.isBroken(found, [operation]);
    }
  }
  const other = otherHistory(last);
  if (other !== undefined) return CLAIM.isBroken(other);
  const stale = missedLookUp(operations);
  if (stale !== undefined) {
    return CLAIM.isBroken('a look-up missed what was known before it began', stale);
  }
  const issued = operations.filter((operation) => issuedBy(operation) !== undefined);
  return CLAIM.holds(`${issued.length} certificates at ${last.length} replicas`);
}

function knows({ serials, leaves, history }: LastAnswers, operation: Operation): boolean {
  const issued = issuedBy(operation);
  if (issued !== undefined) return serials.has(issued.answer.serial);
  const { name, asked, outcome } = operation;
  if (outcome.kind !== 'ok') return true;
  if (name === 'receipt') {
    // Not every one is asked for again.
    const leaf = leaves.get(asked.serial) ?? outcome.answer.leaf;
    return leaf === outcome.answer.leaf;
  }
  if (name !== 'update') return true;
  const { generation, transition } = outcome.answer;
  return history[generation - 1]?.transition === transition;
}

function otherHistory([first, ...others]: readonly LastAnswers[]): string | undefined {
  const headOf = ({ history }: LastAnswers): string => history.at(-1)?.transition ?? 'none';
  const other = others.find((one) => first !== undefined && headOf(one) !== headOf(first));
  if (first === undefined || other === undefined) return undefined;
  return `${first.slot} ends at ${headOf(first)}, ${other.slot} at ${headOf(other)}`;
}

/** A look-up without a result, behind the call that shows that there had to be one. */
function missedLookUp(operations: readonly Operation[]): readonly Operation[] | undefined {
  const knownBy = new Map<string, Operation>();
  // They come by the time at which they ended: the first to know a certificate is the earliest.
  for (const operation of operations) {
    const { name, asked, outcome } = operation;
    const isKnown = name === 'lookUp' && outcome.kind === 'ok' && outcome.answer.isKnown;
    const serial = isKnown ? asked.serial : issuedBy(operation)?.answer.serial;
    if (serial !== undefined && !knownBy.has(serial)) knownBy.set(serial, operation);
  }
  for (const operation of operations) {
    const { name, asked, outcome, startedMs } = operation;
    if (name !== 'lookUp' || outcome.kind !== 'ok' || outcome.answer.isKnown) continue;
    const known = knownBy.get(asked.serial);
    if (known !== undefined && known.endedMs < startedMs) return [known, operation];
  }
  return undefined;
}
