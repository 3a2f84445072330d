/** The initializer's own errors, about settings and files. */
import { CodedError, type ErrorDetails } from '@witan/core';

const ERRORS = {
  INITIALIZER_USAGE: 'an option or environment variable is missing or invalid; see --help',
  INITIALIZER_INITDATA_UNREADABLE:
    'cannot read the initdata; check WITAN_INITDATA, and that the runtime mounts the file',
  INITIALIZER_INITDATA_INVALID:
    'the initdata has no valid Witan settings; rerun witan generate and deploy its output',
  INITIALIZER_INITDATA_NOT_MEASURED:
    'the initdata is not the one that was measured at launch; start the pod with the initdata from witan generate',
  INITIALIZER_CONTENT_DIFFERS:
    'a volume differs from the files that this pod was generated from; apply those files, rerun witan generate and set the new manifest, or list the volume in witan.dev/changing',
  INITIALIZER_GROUP_FORBIDDEN:
    "the initializer is not in this group; add the group to the pod's supplementalGroups",
  INITIALIZER_OUTPUT_FAILED:
    'the credentials cannot be written; check the output volume and its free space',
  INITIALIZER_SOCKET_FAILED:
    'cannot create the Workload API socket; use a short, unused path in a writable directory, and a group of this process',
  INITIALIZER_RELOAD_FAILED:
    'the reload signal or command failed; check that the process is running, in the same process namespace and as the same user',
} as const;

/** Error codes for failures other than requests to the Coordinators. */
export type InitializerErrorCode = keyof typeof ERRORS;

/** An initializer error. Its message includes the next step to take. */
export class InitializerError extends CodedError<InitializerErrorCode> {
  constructor(code: InitializerErrorCode, ...details: ErrorDetails) {
    super(code, ERRORS[code], ...details);
  }
}
