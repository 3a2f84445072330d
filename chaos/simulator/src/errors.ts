/** Errors of the simulator. */
import { CodedError, type ErrorDetails } from '@witan/core';

const ERRORS = {
  SIMULATOR_HISTORY_MALFORMED: 'the recorded history is malformed',
  SIMULATOR_INVARIANT_VIOLATED:
    'an invariant was violated; run the printed command to replay the events',
  SIMULATOR_NOT_LIVE:
    'timed out waiting for the cluster to recover; run the printed command to replay the events',
  SIMULATOR_ARGUMENT_INVALID: 'the argument is not an integer; see --help',
  SIMULATOR_WORKER_ENDED: 'a worker process exited early; rerun its seeds with --jobs 1',
} as const;

/** What a simulation or a checker reports. */
export type SimulatorErrorCode = keyof typeof ERRORS;

/** What was wrong with a run, or with how it was asked for. */
export class SimulatorError extends CodedError<SimulatorErrorCode> {
  constructor(code: SimulatorErrorCode, ...details: ErrorDetails) {
    super(code, ERRORS[code], ...details);
  }
}
