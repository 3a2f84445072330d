/**
 * Auto-unseal: a sealing provider lets a cluster recover from a total loss without its owners.
 * Only the measured configuration can name a provider, so the host can neither enable one nor
 * redirect it.
 *
 * This uses envelope encryption: the seed is encrypted under a random key, and the provider
 * encrypts that key. Neither the seed nor anything derived from it leaves the replica in plaintext
 * (I1). The provider sees only a random key, and the disk holds only ciphertext. Unsealing takes
 * both.
 *
 * A provider controls who may unwrap a seed, never which state is the newest: a recovery applies
 * the same freshness rules (I4, I7). The envelope is stored in the disk's plaintext metadata, in
 * canonical encoding:
 *
 * version u8 | provider | ciphertext of the key | nonce 12 | encrypted seed 32 | tag 16.
 */
import { createCipheriv, createDecipheriv } from 'node:crypto';
import {
  CanonicalError,
  CanonicalReader,
  CanonicalWriter,
  concatBytes,
  type ClusterId,
  type UnixMillis,
} from '@witan/core';
import { SEED_BYTES, nodeRandom, seedFromBytes, type Seed } from '@witan/keys';
import { CoordinatorError } from '../errors.ts';

const VERSION = 1;
const CONTEXT_LABEL = 'witan/sealing-context/v1';
const CIPHER = 'aes-256-gcm';
const KEY_BYTES = 32;
const NONCE_BYTES = 12;
const TAG_BYTES = 16;
const NAME_BYTES_MAX = 64;
const CIPHERTEXT_BYTES_MAX = 4096;
/** Largest wrapped seed in bytes. */
export const WRAPPED_BYTES_MAX: number = 8192;

/** The purpose and cluster of a wrapped value. Unwrapping requires the same binding. */
export interface SealingBinding {
  readonly clusterId: ClusterId;
  /** The purpose, such as `seed`. */
  readonly label: string;
}

/** The status of a provider's service. */
export interface ProviderState {
  /** Time of the last successful request. */
  readonly succeededAtMs?: UnixMillis | undefined;
  /** Expiry of the replica's token; absent if it never expires or is unknown. */
  readonly tokenEndsAtMs?: UnixMillis | undefined;
  /** Whether the replica renews or replaces its token before it expires. */
  readonly renewsToken?: boolean;
  /** Code of the last error, if nothing has succeeded since. */
  readonly failure?: string;
}

/** The members common to all providers. */
interface ProviderBase {
  /** Stored with each wrapped value, so it must never change. */
  readonly name: string;
  /** The security limits of this provider, in a few sentences for operators. */
  readonly limits: string;
  state(): ProviderState;
  /** Stops background tasks. */
  close(): void;
}

/** Wraps and unwraps a cluster's seed. */
export interface SealingProvider extends ProviderBase {
  /** @throws CoordinatorError COORDINATOR_SEALING_* */
  wrap(seed: Seed, binding: SealingBinding): Promise<Uint8Array>;
  /** @throws CoordinatorError COORDINATOR_SEALING_* */
  unwrap(wrapped: Uint8Array, binding: SealingBinding): Promise<Seed>;
}

/** Encrypts 32-byte keys, in a service or a processor. Decryption requires the same context. */
export interface KeyWrapper extends ProviderBase {
  /** @returns text that `decrypt` takes, of at most 4 KiB */
  encrypt(key: Uint8Array, context: Uint8Array): Promise<string>;
  /** @returns a copy of the key, for the caller to wipe */
  decrypt(ciphertext: string, context: Uint8Array): Promise<Uint8Array>;
}

/** A provider on top of a service that encrypts keys. */
export function envelopeProvider(wrapper: KeyWrapper): SealingProvider {
  const { name, limits } = wrapper;
  return {
    name,
    limits,
    state: () => wrapper.state(),
    close: () => {
      wrapper.close();
    },
    async wrap(seed, binding) {
      const context = contextOf(binding);
      const key = nodeRandom.bytes(KEY_BYTES);
      try {
        const ciphertext = await wrapper.encrypt(key, context);
        return encode(name, ciphertext, seal(key, context, seed));
      } finally {
        key.fill(0);
      }
    },
    async unwrap(wrapped, binding) {
      const context = contextOf(binding);
      const { ciphertext, sealed } = decode(name, wrapped);
      const key = await wrapper.decrypt(ciphertext, context);
      try {
        return open(key, context, sealed);
      } finally {
        key.fill(0);
      }
    },
  };
}

/** The binding as bytes, which both the provider and the envelope authenticate. */
function contextOf({ clusterId, label }: SealingBinding): Uint8Array {
  return new CanonicalWriter().text(CONTEXT_LABEL).text(clusterId).text(label).finish();
}

function seal(key: Uint8Array, context: Uint8Array, seed: Seed): Uint8Array {
  // The key is new and used once, so a nonce is never reused with it (I9).
  const nonce = nodeRandom.bytes(NONCE_BYTES);
  const cipher = createCipheriv(CIPHER, key, nonce).setAAD(context);
  const body = concatBytes(cipher.update(seed.expose()), cipher.final());
  return concatBytes(nonce, body, cipher.getAuthTag());
}

function open(key: Uint8Array, context: Uint8Array, sealed: Uint8Array): Seed {
  if (key.byteLength !== KEY_BYTES) throw malformed('key');
  const end = sealed.byteLength - TAG_BYTES;
  try {
    const decipher = createDecipheriv(CIPHER, key, sealed.subarray(0, NONCE_BYTES), {
      authTagLength: TAG_BYTES,
    })
      .setAAD(context)
      .setAuthTag(sealed.subarray(end));
    const bytes = decipher.update(sealed.subarray(NONCE_BYTES, end));
    decipher.final();
    const seed = seedFromBytes(bytes);
    bytes.fill(0);
    return seed;
  } catch (cause) {
    throw malformed('seal', cause);
  }
}

function encode(name: string, ciphertext: string, sealed: Uint8Array): Uint8Array {
  return new CanonicalWriter().u8(VERSION).text(name).text(ciphertext).fixed(sealed).finish();
}

function decode(
  name: string,
  wrapped: Uint8Array,
): { readonly ciphertext: string; readonly sealed: Uint8Array } {
  try {
    const reader = new CanonicalReader(wrapped);
    if (reader.u8() !== VERSION) throw malformed('version');
    if (reader.text(NAME_BYTES_MAX) !== name) throw malformed('provider');
    const ciphertext = reader.text(CIPHERTEXT_BYTES_MAX);
    const sealed = reader.fixed(NONCE_BYTES + SEED_BYTES + TAG_BYTES);
    reader.end();
    return { ciphertext, sealed };
  } catch (cause) {
    if (cause instanceof CanonicalError) throw malformed('form', cause);
    throw cause;
  }
}

function malformed(check: string, cause?: unknown): CoordinatorError {
  return new CoordinatorError('COORDINATOR_SEALING_WRAPPED_MALFORMED', {
    fields: { check },
    ...(cause === undefined ? {} : { cause }),
  });
}
