/** A workload that a manifest leaves out gets nothing from then on, and what it had is revoked. */
import type { Operation } from '../operation.ts';
import type { CheckResult } from '../report/run-report.ts';
import type { FinalState } from './final-state.ts';
import { issuedBy } from './answers.ts';
import { Claim } from './claim.ts';

const CLAIM = new Claim(
  'revoked',
  'A withdrawn workload gets no certificate, and each that it had before stays revoked.',
);

/** See above. */
export function checkRevoked({ operations, last }: FinalState): CheckResult {
  const withdrawals = withdrawnAt(operations, last[0]?.history ?? []);
  const asked = operations.filter(
    ({ name, asked: one }) =>
      (name === 'issue' || name === 'renew') && 'workload' in one && withdrawals.has(one.workload),
  );
  for (const operation of asked) {
    const issued = issuedBy(operation);
    if (issued === undefined) continue;
    const { workload, answer } = issued;
    const generations = withdrawals.get(workload) ?? [];
    if (generations.includes(answer.generation)) {
      const found = `${workload} was served by generation ${answer.generation}, which withdraws it`;
      return CLAIM.isBroken(found, [operation]);
    }
    if (answer.generation > (generations.at(-1) ?? 0)) continue;
    // A leader whose clock is a day behind issues certificates that expire during the scenario.
    const lenient = last.find(
      ({ revoked, revokedAsOfMs }) =>
        answer.notAfterMs > revokedAsOfMs && !revoked.has(answer.serial),
    );
    if (lenient === undefined) continue;
    return CLAIM.isBroken(`${lenient.slot} does not list this certificate at the end`, [operation]);
  }
  const count = [...withdrawals.values()].flat().length;
  if (count === 0) return CLAIM.isOpen('no manifest withdrew a workload');
  return CLAIM.holds(`${count} manifests without it, ${asked.length} calls`);
}

/** Generations that leave a workload out, in ascending order. */
function withdrawnAt(
  operations: readonly Operation[],
  history: FinalState['last'][number]['history'],
): ReadonlyMap<string, readonly number[]> {
  const withdrawn = new Map<string, readonly string[]>();
  for (const { name, asked } of operations) {
    if (name === 'update' || name === 'approve') withdrawn.set(asked.change, asked.withdrawn);
  }
  const generations = new Map<string, number[]>();
  history.forEach(({ change }, index) => {
    for (const workload of withdrawn.get(change) ?? []) {
      generations.set(workload, [...(generations.get(workload) ?? []), index + 1]);
    }
  });
  return generations;
}
