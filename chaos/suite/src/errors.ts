/** Errors of the chaos suite. */
import { CodedError, type ErrorDetails } from '@witan/core';

const ERRORS = {
  SUITE_ABILITY_LACKING:
    'the target does not support this fault; add the requirement to the scenario',
  SUITE_ARGUMENT_INVALID: 'invalid option; see npm run chaos -- --help',
  SUITE_COMMAND_FAILED: 'a command failed; run it manually for details',
  SUITE_NETWORK_FAILED: 'cannot change the test network',
  SUITE_NO_KUBERNETES:
    'no Kubernetes cluster is reachable; start one, for example with kind create cluster, or set KUBECONFIG',
  SUITE_POD_ENDED: 'a pod exited unexpectedly',
  SUITE_SLOT_BUSY:
    "the slot's process is still running; stop it before starting another on its disk",
  SUITE_STEP_LATE: 'a step timed out; retry if the machine was busy, or check the pod logs',
} as const;

/** What can go wrong with a run, beside what a run finds. */
export type SuiteErrorCode = keyof typeof ERRORS;

/** Says what was found, what was expected, and what to do. */
export class SuiteError extends CodedError<SuiteErrorCode> {
  constructor(code: SuiteErrorCode, ...details: ErrorDetails) {
    super(code, ERRORS[code], ...details);
  }
}
