/** Reads a recovery header that an owner has fetched or found in a backup or volume label. */
import {
  decodeRecoveryHeaderUnverified as decodeHeader,
  ManifestError,
  type RecoveryHeader,
} from '@witan/manifest';
import { KeysError } from '../errors.ts';

/** Reads a header without checking it. @throws KeysError KEYS_RECOVERY_HEADER_MALFORMED */
export function decodeRecoveryHeaderUnverified(bytes: Uint8Array): RecoveryHeader {
  try {
    return decodeHeader(bytes);
  } catch (cause) {
    if (!(cause instanceof ManifestError)) throw cause;
    throw new KeysError('KEYS_RECOVERY_HEADER_MALFORMED', {
      fields: { check: String(cause.fields['path']) },
      cause,
    });
  }
}
