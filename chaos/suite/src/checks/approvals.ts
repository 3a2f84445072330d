/** No approval is forgotten: the last one that a change needs puts it into force. */
import type { Operation } from '../operation.ts';
import type { CheckResult } from '../report/run-report.ts';
import { Claim } from './claim.ts';

const CLAIM = new Claim(
  'approvals',
  "A change is active once every owner's approval has been acknowledged.",
);

type Approval = Operation & { readonly name: 'approve' };

/** Every owner who approves anything has to approve everything. */
export function checkApprovals(operations: readonly Operation[]): CheckResult {
  const taken = operations.filter(
    (one): one is Approval => one.name === 'approve' && one.outcome.kind === 'ok',
  );
  const owners = new Set(taken.map(({ asked }) => asked.owner));
  if (owners.size < 2) return CLAIM.isOpen('no change waited for a second owner');
  const changes = Map.groupBy(taken, ({ asked }) => asked.change);
  for (const approvals of changes.values()) {
    const heard = new Set(approvals.map(({ asked }) => asked.owner));
    const isComplete = approvals.some(
      ({ outcome }) => outcome.kind === 'ok' && outcome.answer.isComplete,
    );
    if (heard.size < owners.size || isComplete) continue;
    return CLAIM.isBroken('all owners approved, but the change is still pending', approvals);
  }
  return CLAIM.holds(`${taken.length} approvals of ${changes.size} changes`);
}
