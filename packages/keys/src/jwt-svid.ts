/** Signs JWT-SVIDs (github.com/spiffe/spiffe, standards/JWT-SVID.md) with `jose`. */
import type { KeyObject } from 'node:crypto';
import { KeysError } from './errors.ts';

export const ALGORITHM = 'ES256';
const AUDIENCES_MAX = 16;
const AUDIENCE_BYTES_MAX = 512;

/** @throws KeysError KEYS_TOKEN_AUDIENCE_INVALID */
export function checkAudiences(audiences: readonly string[]): void {
  const refuse = (expected: string, found: string | number): KeysError =>
    new KeysError('KEYS_TOKEN_AUDIENCE_INVALID', { fields: { expected, found } });
  if (audiences.length === 0 || audiences.length > AUDIENCES_MAX) {
    throw refuse(`1 to ${AUDIENCES_MAX} audiences`, audiences.length);
  }
  for (const audience of audiences) {
    const bytes = Buffer.byteLength(audience);
    if (bytes === 0 || bytes > AUDIENCE_BYTES_MAX) {
      throw refuse(`1 to ${AUDIENCE_BYTES_MAX} bytes`, bytes);
    }
    if (/\p{Cc}/u.test(audience)) throw refuse('printable text', 'a control character');
  }
}

export function algorithmOf(key: KeyObject): string {
  return key.asymmetricKeyType === 'rsa' ? 'RS256' : ALGORITHM;
}
