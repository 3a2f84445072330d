/** Checks of single answers: none had to be distrusted, none changed what a workload holds. */
import { isTrustFailure, type ClientErrorCode } from '@witan/client';
import type { Answers, Operation } from '../operation.ts';
import type { CheckResult } from '../report/run-report.ts';
import { callMs } from '../work/caller.ts';
import { Claim } from './claim.ts';

/** A busy machine ends a call late. What hangs does so for much longer than this. */
const OVERRUN_MS = 10_000;

const ANSWERING = new Claim('answering', 'Every replica responds at the end.');

/** @param silent replicas that did not, each with what it said instead */
export function checkAnswering(silent: readonly string[]): CheckResult {
  return silent.length === 0 ? ANSWERING.holds('all do') : ANSWERING.isBroken(silent.join('; '));
}

const FLOORS = new Claim(
  'floors',
  'No response was older than one its client had seen, or failed another verification (I6).',
);

/** What clients say of a certificate that is not valid yet, or no longer. */
const NOT_NOW = 'valid now';

/** Clients verify every answer against their own floor; here is what they found. */
export function checkFloors(operations: readonly Operation[]): CheckResult {
  const refused = operations.find(({ outcome }) => {
    if (outcome.kind === 'ok') return false;
    // The leader's clock is its host's: clients refuse what a wrong one has dated, as they should.
    if (outcome.code === 'CLIENT_CERTIFICATE_INVALID' && outcome.detail === NOT_NOW) return false;
    // Codes of this package's clients are the SDK's.
    return isTrustFailure(outcome.code as ClientErrorCode);
  });
  if (refused === undefined) return FLOORS.holds(`${operations.length} calls`);
  const { outcome } = refused;
  const why = outcome.kind === 'ok' ? '' : `${outcome.code} ${outcome.detail ?? ''}`;
  return FLOORS.isBroken(`a client rejected a response: ${why}`, [refused]);
}

const SAME = new Claim(
  'same-credentials',
  'Certificates chain to one root throughout, and no version of a secret ever changes (I8).',
);

/** Compares what workloads were given. */
export function checkSameCredentials(operations: readonly Operation[]): CheckResult {
  const first = new Map<string, readonly [value: string, operation: Operation]>();
  let answers = 0;
  for (const operation of operations) {
    const issued = issuedBy(operation);
    if (issued === undefined) continue;
    answers += 1;
    const { workload } = issued;
    const secrets = Object.entries(issued.answer.secrets).map(
      ([name, value]) => [`the secret ${name} of ${workload}`, value] as const,
    );
    for (const [what, value] of [['the root', issued.answer.root] as const, ...secrets]) {
      const before = first.get(what);
      if (before === undefined) first.set(what, [value, operation]);
      else if (before[0] !== value) return SAME.isBroken(`${what} changed`, [before[1], operation]);
    }
  }
  return SAME.holds(`${answers} answers, ${first.size} values`);
}

/** What a workload was given, with its name. */
export function issuedBy(
  operation: Operation,
): { readonly workload: string; readonly answer: Answers['issue'] } | undefined {
  const { name, asked, outcome } = operation;
  if ((name !== 'issue' && name !== 'renew') || outcome.kind !== 'ok') return undefined;
  return { workload: asked.workload, answer: outcome.answer };
}

const DEADLINES = new Claim(
  'deadlines',
  'No call hangs beyond its timeout, whatever happens to the cluster.',
);

/** Nothing hangs. */
export function checkDeadlines(operations: readonly Operation[]): CheckResult {
  let longest: Operation | undefined;
  const lengthOf = ({ startedMs, endedMs }: Operation): number => endedMs - startedMs;
  for (const operation of operations) {
    if (operation.name === 'talk') continue;
    if (longest === undefined || lengthOf(operation) > lengthOf(longest)) longest = operation;
  }
  if (longest === undefined) return DEADLINES.isOpen('there were no calls');
  const found = `the longest took ${Math.round(lengthOf(longest))} ms`;
  if (lengthOf(longest) <= callMs() + OVERRUN_MS) return DEADLINES.holds(found);
  return DEADLINES.isBroken(found, [longest]);
}

const MESH = new Claim(
  'mesh',
  'Workloads keep their connection, whatever happens to the Coordinators (I8).',
);

/** Clients tell it once they have stopped. */
export function checkMesh(operations: readonly Operation[]): CheckResult {
  const talk = operations.findLast(({ name }) => name === 'talk');
  if (talk?.name !== 'talk') return MESH.isOpen('no workload connection was tested');
  const { outcome } = talk;
  if (outcome.kind === 'ok') return MESH.holds(`${outcome.answer.messages} messages`);
  return MESH.isBroken(`${outcome.code} ${outcome.detail ?? ''}`, [talk]);
}
