/** Request keys, which make a retry of a command safe. */
import { field, toHex, type Brand, type Codec } from '@witan/core';
import { StateMachineError } from '../errors.ts';
import { REQUEST_KEY_BYTES } from '../limits.ts';

/** An idempotency key: 16 bytes chosen by the client, as 32 lower-case hex digits. */
export type RequestKey = Brand<string, 'RequestKey'>;

/** @throws StateMachineError REQUEST_KEY_MALFORMED unless `key` is 16 bytes long */
export function requestKey(key: Uint8Array): RequestKey {
  if (key.byteLength !== REQUEST_KEY_BYTES) {
    const fields = { expected: REQUEST_KEY_BYTES, found: key.byteLength };
    throw new StateMachineError('REQUEST_KEY_MALFORMED', fields);
  }
  return toHex(key) as RequestKey;
}

export const REQUEST_KEY: Codec<RequestKey> = field.checked(
  field.hex(REQUEST_KEY_BYTES),
  (hex) => hex as RequestKey,
);
