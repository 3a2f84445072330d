/**
 * Encrypts keys under a key that the processor derives from this guest's identity and firmware
 * level. docs/operate/processor-key.md says what that protects, and what it does not.
 *
 * A ciphertext is the hex of: TCB_VERSION 8 | the key under AES key wrap (RFC 3394) 40. The
 * wrapping key is HMAC-SHA-256 of the context under the processor's key.
 */
import { createCipheriv, createDecipheriv, createHmac } from 'node:crypto';
import { parseSnpReport, type Evidence } from '@witan/attestation';
import { CodedError, explainError, fromHex, toHex } from '@witan/core';
import type { EvidenceProvider } from '@witan/evidence';
import { SNP_DERIVED_KEY, systemClock } from '@witan/keys';
import type { Scheduler } from '@witan/replica';
import { standaloneReportData } from '@witan/transport';
import { CoordinatorError } from '../errors.ts';
import type { KeyWrapper, ProviderState } from './envelope.ts';
import { deriveProcessorKey, guestKeyDevice, noProcessorKey } from './snp-device.ts';
import type { KeyDevice } from './snp-device.ts';

const CIPHER = 'id-aes256-wrap';
const DEFAULT_IV = new Uint8Array(8).fill(0xa6);
const CIPHERTEXT = /^([\da-f]{16})([\da-f]{80})$/;
const REPORT_DATA = standaloneReportData('witan/v1/sealing-level', new Uint8Array(32));
const CHECK_MS = 60 * 60 * 1000;
const RETRY_MS = 30_000;

/** Dependencies of `SnpDerivedKey`. */
export interface SnpDerivedKeyOptions {
  readonly evidenceProvider: EvidenceProvider<Evidence['kind']>;
  /** Default: /dev/sev-guest. */
  readonly keyDevice?: KeyDevice | undefined;
  readonly scheduler: Scheduler;
  readonly onEvent: (event: string, fields: Readonly<Record<string, string>>) => void;
}

export class SnpDerivedKey implements KeyWrapper {
  readonly name: string = SNP_DERIVED_KEY;
  readonly limits: string =
    'A host that runs guests on this chip may be able to derive the key. Without a floor keeper, ' +
    'it can unseal old copies of all disks. A retired build can decrypt the seed on its old ' +
    'disks, so rotate the seed after retiring one.';
  readonly #options: SnpDerivedKeyOptions;
  #state: ProviderState = {};
  #cancelCheck: (() => void) | undefined;
  #isClosed = false;

  constructor(options: SnpDerivedKeyOptions) {
    this.#options = options;
  }

  encrypt(key: Uint8Array, context: Uint8Array): Promise<string> {
    // A check of the previous key must not hide that this one fails.
    this.#cancelCheck?.();
    return this.#recording(async () => {
      const tcb = await this.#level();
      const wrapped = await this.#withKey(tcb, context, (wrapping) =>
        createCipheriv(CIPHER, wrapping, DEFAULT_IV).update(key),
      );
      const ciphertext = toHex(tcb) + toHex(wrapped);
      this.#checkAfter(CHECK_MS, ciphertext, context);
      return ciphertext;
    });
  }

  decrypt(ciphertext: string, context: Uint8Array): Promise<Uint8Array> {
    return this.#recording(async () => {
      const [, tcb, wrapped] = CIPHERTEXT.exec(ciphertext) ?? [];
      if (tcb === undefined || wrapped === undefined) {
        const fields = { check: 'ciphertext' };
        throw new CoordinatorError('COORDINATOR_SEALING_WRAPPED_MALFORMED', { fields });
      }
      return await this.#withKey(fromHex(tcb), context, (wrapping) => {
        try {
          return createDecipheriv(CIPHER, wrapping, DEFAULT_IV).update(fromHex(wrapped));
        } catch {
          throw new CoordinatorError('COORDINATOR_SEALING_OTHER_GUEST');
        }
      });
    });
  }

  state(): ProviderState {
    return this.#state;
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelCheck?.();
  }

  /** Read anew each time, because the host can commit a firmware update while the guest runs. */
  async #level(): Promise<Uint8Array> {
    const evidence = await this.#options.evidenceProvider.collect(REPORT_DATA);
    if (evidence.kind !== 'snp') throw noProcessorKey(`a guest on ${evidence.kind}`);
    // The host can keep the reported and the launch level lower.
    return parseSnpReport(evidence.report).committedTcb;
  }

  async #withKey(
    tcb: Uint8Array,
    context: Uint8Array,
    use: (wrapping: Uint8Array) => Uint8Array,
  ): Promise<Uint8Array> {
    const derived = await deriveProcessorKey(this.#options.keyDevice ?? guestKeyDevice(), tcb);
    const wrapping = createHmac('sha256', derived).update(context).digest();
    derived.fill(0);
    try {
      return use(wrapping);
    } finally {
      wrapping.fill(0);
    }
  }

  /** Records the result. Every failure becomes a typed error, so that a recovery continues. */
  async #recording<Result>(operation: () => Promise<Result>): Promise<Result> {
    try {
      const result = await operation();
      this.#state = { succeededAtMs: systemClock.now() };
      return result;
    } catch (cause) {
      const error = cause instanceof CodedError ? cause : noProcessorKey(explainError(cause));
      this.#state = { ...this.#state, failure: String(error.code) };
      throw error;
    }
  }

  /** Detects early that the processor no longer gives the key, long before a power cut would. */
  #checkAfter(delayMs: number, ciphertext: string, context: Uint8Array): void {
    const { scheduler, onEvent } = this.#options;
    this.#cancelCheck?.();
    if (this.#isClosed) return;
    let isCancelled = false;
    const check = async (): Promise<void> => {
      let nextMs = CHECK_MS;
      try {
        (await this.decrypt(ciphertext, context)).fill(0);
      } catch (error) {
        onEvent('sealing provider not ready', { provider: this.name, error: explainError(error) });
        nextMs = RETRY_MS;
      }
      if (!isCancelled) this.#checkAfter(nextMs, ciphertext, context);
    };
    const cancel = scheduler.after(delayMs, () => void check());
    this.#cancelCheck = () => {
      isCancelled = true;
      cancel();
    };
  }
}
