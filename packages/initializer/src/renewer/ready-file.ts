/**
 * A file for readiness probes that exists only while the written certificate is valid, so that a
 * pod with an expired certificate receives no more traffic.
 */
import { rmSync, writeFileSync } from 'node:fs';
import { InitializerError } from '../errors.ts';
import { isValidAt, type Validity } from './rule.ts';

/** Maximum interval between checks, because the wall clock can be changed. */
const POLL_INTERVAL_MS = 5_000;

/** Tracks the current certificate. All steps are synchronous, so they cannot interleave. */
export class ReadyFile {
  readonly #path: string;
  #timer: NodeJS.Timeout | undefined;

  constructor(path: string) {
    this.#path = path;
  }

  /**
   * @param validity of the certificate; undefined if there is none
   * @throws InitializerError INITIALIZER_OUTPUT_FAILED
   */
  follow(validity: Validity | undefined): void {
    clearTimeout(this.#timer);
    const now = Date.now();
    const isValid = validity !== undefined && isValidAt(validity, now);
    const leftMs = isValid ? validity.notAfter - now : Infinity;
    if (validity !== undefined) this.#lookIn(Math.min(leftMs, POLL_INTERVAL_MS), validity);
    try {
      if (isValid) writeFileSync(this.#path, `${new Date(validity.notAfter).toISOString()}\n`);
      else rmSync(this.#path, { force: true });
    } catch (cause) {
      const message = 'the readiness file cannot be kept; check its directory and the free space';
      const options = { fields: { path: this.#path }, cause };
      throw new InitializerError('INITIALIZER_OUTPUT_FAILED', message, options);
    }
  }

  /** Removes the file, because nothing would remove it at expiry after this process exits. */
  close(): void {
    this.follow(undefined);
  }

  #lookIn(delayMs: number, validity: Validity): void {
    this.#timer = setTimeout(() => {
      try {
        this.follow(validity);
      } catch {
        // The next renewal writes to the same path and reports the error.
      }
    }, delayMs).unref();
  }
}
