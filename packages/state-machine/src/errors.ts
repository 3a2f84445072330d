/** The errors of this package. A refused command is a result, not an error (see results.ts). */
import { CodedError, type ErrorFields } from '@witan/core';

const ERRORS = {
  COMMAND_MALFORMED: 'invalid command encoding',
  RECOVERY_MISFIT: 'the recovery record does not match this state or these members; report it',
  REQUEST_KEY_MALFORMED:
    'the request key has the wrong length; send 16 random bytes, and reuse them when you retry',
  SNAPSHOT_MALFORMED: 'invalid snapshot; use the snapshot of another replica',
  SNAPSHOT_TOO_LARGE: 'the snapshot exceeds the size limit; use the snapshot of another replica',
  SNAPSHOT_VERSION_UNKNOWN:
    'unsupported snapshot format version; run the version that wrote the snapshot',
  STATE_VERSION_UNKNOWN:
    'the cluster uses a state version that this build does not support; run a build that supports at least the version in the error (docs/operate/upgrade.md)',
} as const;

/** Stable error codes. */
export type StateMachineErrorCode = keyof typeof ERRORS;

/** Thrown for invalid external input. */
export class StateMachineError extends CodedError<StateMachineErrorCode> {
  constructor(code: StateMachineErrorCode, fields: ErrorFields, cause?: unknown) {
    super(code, ERRORS[code], { fields, cause });
  }
}
