/** The errors of this package. */
import { CodedError, type ErrorDetails } from '@witan/core';

const ERRORS = {
  TEESIM_USAGE: 'the command line is not understood; follow the usage line',
  TEESIM_ALREADY_RUNNING: 'another daemon serves this directory; use it, or stop it first',
  TEESIM_NOT_RUNNING:
    'no daemon serves this directory; start one with packages/tee-sim/src/main.ts serve',
  TEESIM_DIRECTORY_UNSAFE:
    'the directory is a symbolic link or belongs to another user; choose a directory of your own',
  TEESIM_PATH_TOO_LONG:
    'the path of the control socket is too long; use a directory with a shorter path',
  TEESIM_STATE_CORRUPT:
    'the development hierarchy cannot be read; restore the file, or remove it and put the new fingerprint into manifests',
  TEESIM_PRODUCT_MISMATCH:
    'the directory holds another product line; use another directory or the product it names',
  TEESIM_REQUEST_MALFORMED: 'the control request is not understood',
  TEESIM_REQUEST_TOO_LARGE: 'the request is too long; send less',
  TEESIM_ANSWER_MALFORMED:
    'the other side speaks another version of the protocol; start daemon, client and guests from the same checkout',
  TEESIM_LIMIT: 'a limit of the simulated hardware was reached',
  TEESIM_PROGRAM_UNKNOWN:
    'there is no program with that name; take one from the table or describe it',
  TEESIM_PROGRAM_INVALID:
    "the program's description has a link, a file outside its root, or an unmeasured entry point",
  TEESIM_PROGRAM_UNREADABLE:
    'a file that belongs to the program cannot be read; check the checkout',
  TEESIM_ENV_REFUSED: 'the environment variable would bypass the measurement; unset it',
  TEESIM_OVERRIDE_REFUSED:
    'the launch forges a field that no host can choose, or starts the program through another; start the daemon with --allow-overrides if that is the point of the test',
  TEESIM_SIGNAL_REFUSED: 'the signal may not be sent to a guest; use one of those listed',
  TEESIM_LAUNCH_FAILED:
    'the guest cannot be started; check the working directory and the output paths',
  TEESIM_GUEST_UNKNOWN: 'there is no guest with that id; ask for the list',
  TEESIM_GUEST_EXITED: 'the guest has exited; launch another',
  TEESIM_STOPPING: 'the daemon is stopping; start it again',
  TEESIM_DISCONNECTED: 'the daemon or the simulated hardware is gone; start it again',
  TEESIM_NO_HARDWARE:
    'the process has no simulated hardware: launch it through the daemon, or give its pod the Secret that witan install --simulated writes, and name its directory in WITAN_SIM_KEYS',
  TEESIM_INTERNAL: 'internal error in the daemon; see its standard error',
} as const;

/** Error codes of the simulated hardware, its client and its guests. */
export type TeeSimErrorCode = keyof typeof ERRORS;

/** All codes, to recognize them in a response from the daemon. */
export const TEE_SIM_ERROR_CODES = Object.keys(ERRORS) as readonly TeeSimErrorCode[];

/** An operating error of the simulated hardware. */
export class TeeSimError extends CodedError<TeeSimErrorCode> {
  constructor(code: TeeSimErrorCode, ...details: ErrorDetails) {
    super(code, ERRORS[code], ...details);
  }
}
