/**
 * Exchanges between the KBS client of guest-components (`kbs_protocol` at commit 8246e5e) and three
 * Coordinators, with simulated evidence. The client decrypted each response. It made the key pairs
 * for these exchanges; they protect nothing.
 */
import { readFileSync } from 'node:fs';
import type { webcrypto } from 'node:crypto';
import type { BrokerRequest } from './key-broker-guest.ts';

/** One handshake and one download. */
export type Recording = { readonly guestKey: webcrypto.JsonWebKey } & Readonly<
  Record<
    'auth' | 'attest' | 'resource',
    { readonly request: BrokerRequest; readonly response: string }
  >
>;

/** By the client's `tee_key_algorithm`. */
export const RECORDINGS = JSON.parse(
  readFileSync(new URL('key-broker-recording.json', import.meta.url), 'utf8'),
) as Readonly<Record<'ECDH-ES+A256KW-P256' | 'ECDH-ES+A256KW-P521' | 'RSA-OAEP-256', Recording>>;
