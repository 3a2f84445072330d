/** The errors of this package. */
import { CodedError, type ErrorFields } from '@witan/core';

const ERRORS = {
  FLOOR_KEEPER_ANSWER_UNUSABLE:
    "the floor keeper's value is not a valid checkpoint; check that the endpoints belong to the right etcd cluster, and who else has write access",
  FLOOR_KEEPER_FULL:
    'the floor keeper is out of space; compact and defragment etcd, or raise its quota, and disarm the alarm',
  FLOOR_KEEPER_REFUSED:
    'the floor keeper refuses this client; add the CA certificate that witan floor identity prints to etcd, and grant the user that it names the role for its key',
  FLOOR_KEEPER_SETTINGS_INVALID: 'a setting of the floor keeper is not valid',
  FLOOR_KEEPER_UNREACHABLE:
    'the floor keeper is not responding; check the members, the network, and that their certificates are issued by the configured CA',
} as const;

/** Error codes for reading and writing a checkpoint. */
export type FloorKeeperErrorCode = keyof typeof ERRORS;

/** A checkpoint could not be read or written. Fields contain addresses, never a key. */
export class FloorKeeperError extends CodedError<FloorKeeperErrorCode> {
  constructor(code: FloorKeeperErrorCode, fields: ErrorFields, cause?: unknown) {
    super(code, ERRORS[code], { fields, cause });
  }
}
