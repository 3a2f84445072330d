/** Binds GPU evidence to an attested channel. */
import { utf8, type Crypto } from '@witan/core';

/** The nonce for one request on an attested channel. */
export function gpuNonce(channelBinding: Uint8Array, salt: Uint8Array, crypto: Crypto): Uint8Array {
  return crypto.hash('sha256', utf8('witan/v1/gpu-nonce'), channelBinding, salt);
}
