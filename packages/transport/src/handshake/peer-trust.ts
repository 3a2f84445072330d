/**
 * Tracks whether an established peer is still trusted. Its evidence is reverified when the verdict
 * expires and whenever the policy changes. The evidence is bound to the connection, so it cannot
 * have been swapped in between.
 */
import { toHex, type Clock } from '@witan/core';
import type { AttestedPeer } from '../channel.ts';
import { askVerifier, type ExchangeResult, type StoredVerification } from './exchange.ts';
import { TransportError, throwIfBroken } from '../errors.ts';
import { sha256 } from './report-data.ts';

/**
 * Maximum interval between clock checks, in milliseconds. Timers do not notice when the clock is
 * set, and Node fires timers above 2^31 ms immediately.
 */
const CLOCK_POLL_INTERVAL_MS = 30_000;

type Mutable<Type> = { -readonly [Key in keyof Type]: Type[Key] };

export class Trust<Claims> {
  readonly peer: AttestedPeer<Claims>;
  readonly #peer: Mutable<AttestedPeer<Claims>>;
  readonly #judged: StoredVerification<Claims> | undefined;
  readonly #clock: Clock;
  readonly #onLost: (reason: string) => void;
  #timer: NodeJS.Timeout | undefined;
  #stopped = false;

  /** @param onLost called once when reverification fails; the argument is for the log */
  constructor(
    result: ExchangeResult<Claims>,
    remoteAddress: string,
    clock: Clock,
    onLost: (reason: string) => void,
  ) {
    const { judged, clusterId } = result;
    this.#judged = judged;
    this.#clock = clock;
    this.#onLost = onLost;
    this.#peer = {
      role: result.role,
      spkiDer: result.spkiDer,
      spkiSha256: toHex(sha256(result.spkiDer)),
      verifiableTypes: result.verifiableTypes,
      channelBinding: result.channelBinding,
      remoteAddress,
    };
    if (clusterId !== undefined) this.#peer.clusterId = clusterId;
    if (judged !== undefined) {
      this.#peer.claims = judged.claims;
      this.#peer.evidence = judged.request.evidence;
      this.#peer.expectedReportData = judged.request.expectedReportData;
      this.#peer.validUntilMs = judged.validUntilMs;
    }
    this.peer = this.#peer;
    this.#arm();
  }

  /** Reverifies the peer. @returns false if it failed, after calling `onLost` */
  async reverify(): Promise<boolean> {
    const judged = this.#judged;
    if (this.#stopped) return false;
    if (judged === undefined) return true;
    try {
      const { verifier, request } = judged;
      const { claims, validUntilMs } = await askVerifier(verifier, this.#clock, request);
      this.#peer.claims = claims;
      this.#peer.validUntilMs = validUntilMs;
      this.#arm();
      return !this.#stopped;
    } catch (error) {
      throwIfBroken(error);
      this.#lose(error);
      return false;
    }
  }

  stop(): void {
    this.#stopped = true;
    clearTimeout(this.#timer);
  }

  #arm(): void {
    clearTimeout(this.#timer);
    const { validUntilMs } = this.#peer;
    if (validUntilMs === undefined || this.#stopped) return;
    const leftMs = validUntilMs - this.#clock.now();
    const again = (): void => {
      if (validUntilMs > this.#clock.now()) this.#arm();
      else void this.reverify();
    };
    this.#timer = setTimeout(again, Math.max(0, Math.min(leftMs, CLOCK_POLL_INTERVAL_MS)));
    this.#timer.unref();
  }

  #lose(error: unknown): void {
    if (this.#stopped) return;
    this.stop();
    const refused = error instanceof TransportError ? error : undefined;
    const code = refused?.fields['verifierCode'] ?? refused?.code ?? 'unknown';
    this.#onLost(`evidence no longer accepted: ${String(code)}`);
  }
}
