/**
 * A file for readiness probes that exists only while the written certificate is valid, so that a
 * pod with an expired certificate receives no more traffic.
 */
import { rmSync, writeFileSync } from 'node:fs';
import { InitializerError } from '../errors.ts';

/** Maximum interval between expiry checks, because the wall clock can be changed. */
const POLL_INTERVAL_MS = 60_000;

/** Tracks the current certificate. All steps are synchronous, so they cannot interleave. */
export class ReadyFile {
  readonly #path: string;
  #timer: NodeJS.Timeout | undefined;

  constructor(path: string) {
    this.#path = path;
  }

  /**
   * @param notAfter expiry of the certificate, in Unix milliseconds; 0 if there is none
   * @throws InitializerError INITIALIZER_OUTPUT_FAILED
   */
  follow(notAfter: number): void {
    clearTimeout(this.#timer);
    const leftMs = notAfter - Date.now();
    try {
      if (leftMs > 0) writeFileSync(this.#path, `${new Date(notAfter).toISOString()}\n`);
      else rmSync(this.#path, { force: true });
    } catch (cause) {
      const message = 'the readiness file cannot be kept; check its directory and the free space';
      const options = { fields: { path: this.#path }, cause };
      throw new InitializerError('INITIALIZER_OUTPUT_FAILED', message, options);
    }
    if (leftMs > 0) this.#lookIn(Math.min(leftMs, POLL_INTERVAL_MS), notAfter);
  }

  /** Removes the file, because nothing would remove it at expiry after this process exits. */
  close(): void {
    this.follow(0);
  }

  #lookIn(delayMs: number, notAfter: number): void {
    this.#timer = setTimeout(() => {
      try {
        this.follow(notAfter);
      } catch {
        // The next renewal writes to the same path and reports the error.
      }
    }, delayMs).unref();
  }
}
