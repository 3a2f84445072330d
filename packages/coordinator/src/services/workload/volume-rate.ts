/**
 * Limits the volume steps that add to the audit log. The log keeps a fixed number of entries, so a
 * pod that reopened its volume in a loop could otherwise push out all earlier ones (I10).
 */
import { volumeNameText } from '@witan/manifest';
import type { VolumeRecord, VolumeStep } from '@witan/state-machine';
import { PublicError } from '@witan/transport';

/** Steps that one replica takes at once for one volume. */
const BURST = 256;
/** Interval between further steps. */
const INTERVAL_MS = 10_000;

/** One token bucket for each volume. Only names that a manifest has listed get one. */
export class VolumeRate {
  /** The monotonic time at which each bucket will be full again. */
  readonly #fullAtMs = new Map<string, number>();

  /** @throws PublicError VOLUME_RATE_EXCEEDED, which a client retries */
  take(record: VolumeRecord, step: VolumeStep, nowMs: number): void {
    const isGrowth = step.kind === 'advance' && step.sizeBytes > record.sizeBytes;
    if (step.kind !== 'create' && step.kind !== 'open' && !isGrowth) return;
    const path = volumeNameText(record.name);
    const fullAtMs = Math.max(this.#fullAtMs.get(path) ?? nowMs, nowMs) + INTERVAL_MS;
    if (fullAtMs - nowMs > BURST * INTERVAL_MS) {
      const message = 'the volume is opened or grown too often';
      const fields = { path, expected: `one request every ${INTERVAL_MS / 1000} seconds` };
      throw new PublicError('RESOURCE_EXHAUSTED', 'VOLUME_RATE_EXCEEDED', message, fields);
    }
    this.#fullAtMs.set(path, fullAtMs);
  }
}
