/** Every check of a scenario, in the order in which a report shows them. */
import type { CheckResult } from '../report/run-report.ts';
import type { FinalState } from './final-state.ts';
import {
  checkAnswering,
  checkDeadlines,
  checkFloors,
  checkMesh,
  checkSameCredentials,
} from './answers.ts';
import { checkApprovals } from './approvals.ts';
import { checkHistory } from './history.ts';
import { checkLost } from './lost.ts';
import { checkUsage } from './processes.ts';
import { checkRevoked } from './revoked.ts';
import { checkSecrets } from './search.ts';

/** See above. */
export async function checkAll(finalState: FinalState): Promise<readonly CheckResult[]> {
  const { operations, last, silent = [], found, usage } = finalState;
  return await Promise.resolve([
    checkAnswering(silent),
    checkHistory(operations, last[0]?.history ?? []),
    checkLost(finalState),
    checkApprovals(operations),
    checkFloors(operations),
    checkSameCredentials(operations),
    checkRevoked(finalState),
    checkDeadlines(operations),
    checkMesh(operations),
    checkSecrets(found),
    checkUsage(usage),
  ]);
}
