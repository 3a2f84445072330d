/**
 * Reports each distinct call of the pod to the Coordinators. A pod whose traffic has settled sends
 * nothing. The number of calls is bounded, whatever its programs or the host do (I10).
 */
import { backoffMs } from '@witan/core';
import { CALL_KINDS, callKey, CARRIED_CALLS_MAX, DENIED_CALLS_MAX } from '@witan/manifest';
import { reportableName, type ReportedCall } from '@witan/manifest';

const TICK_MS = 2000;
/** A replica can stop before its peers have copied a call, so each one is sent twice. */
const REPEAT_AFTER_MS = 10_000;
/** After this time, a denial counts as new, so that owners see which ones continue. */
const DENIAL_LIFETIME_MS = 600_000;
const BACKOFF = { minMs: 2 * TICK_MS, maxMs: 300_000 };
/** A third of a pod's default grace period. The pod's connection is usually open. */
const CLOSE_MS = 10_000;
const LIMITS = { carried: CARRIED_CALLS_MAX, denied: DENIED_CALLS_MAX, status: Infinity };

/** The reporter's access to the Coordinators. */
export interface ReporterOptions {
  /** Rejects unless a replica has the calls. The signal aborts when `close` gives up. */
  readonly send: (calls: readonly ReportedCall[], closed: AbortSignal) => Promise<void>;
  /** Changes after all replicas have restarted, and so have lost their calls. */
  readonly epoch: () => number | undefined;
}

interface Entry {
  readonly call: ReportedCall;
  sends: number;
  dueMs: number;
}

/** The calls of one pod. */
export class CallReporter {
  readonly #options: ReporterOptions;
  /** The entries that share a limit, by `callKey`. */
  readonly #groups = new Map<string, Map<string, Entry>>();
  readonly #timer = setInterval(() => this.#tick(), TICK_MS).unref();
  readonly #closed = new AbortController();
  #epoch: number | undefined;
  #sending: Promise<void> | undefined;
  #failures = 0;
  #notBeforeMs = 0;

  constructor(options: ReporterOptions) {
    this.#options = options;
    this.#epoch = options.epoch();
  }

  readonly record = ({ kind, name, port }: ReportedCall): void => {
    const type = CALL_KINDS[kind];
    const id = type === 'denied' ? kind : type;
    const group = this.#groups.get(id) ?? new Map<string, Entry>();
    this.#groups.set(id, group);
    const call = { kind, name: reportableName(name), port };
    if (group.has(callKey(call))) return;
    if (group.size < LIMITS[type]) group.set(callKey(call), { call, sends: 0, dueMs: 0 });
    else if (type === 'carried') this.record({ kind: 'overflow', name: '', port: 0 });
  };

  /** Sends what no replica has yet, as at the end of a Job. Never rejects. */
  async close(): Promise<void> {
    clearInterval(this.#timer);
    const deadline = setTimeout(() => this.#closed.abort(), CLOSE_MS);
    await this.#sending;
    await this.#send(this.#entries().filter(({ sends }) => sends === 0));
    clearTimeout(deadline);
  }

  #tick(): void {
    const nowMs = performance.now();
    if (this.#sending !== undefined || nowMs < this.#notBeforeMs) return;
    const epoch = this.#options.epoch();
    for (const group of this.#groups.values()) {
      for (const [key, entry] of group) {
        if (epoch !== this.#epoch) Object.assign(entry, { sends: 0, dueMs: 0 });
        if (entry.sends > 0 && isDenial(entry) && entry.dueMs <= nowMs) group.delete(key);
      }
    }
    this.#epoch = epoch;
    const due = this.#entries().filter(({ dueMs }) => dueMs <= nowMs);
    this.#sending = this.#send(due).finally(() => (this.#sending = undefined));
  }

  async #send(entries: readonly Entry[]): Promise<void> {
    if (entries.length === 0) return;
    try {
      await this.#options.send(
        entries.map(({ call }) => call),
        this.#closed.signal,
      );
    } catch {
      // The renewer logs why the Coordinators cannot be reached.
      this.#failures += 1;
      this.#notBeforeMs = performance.now() + backoffMs(this.#failures, BACKOFF);
      return;
    }
    this.#failures = 0;
    for (const entry of entries) {
      entry.sends += 1;
      const repeatMs = entry.sends === 1 ? REPEAT_AFTER_MS : Infinity;
      entry.dueMs = performance.now() + (isDenial(entry) ? DENIAL_LIFETIME_MS : repeatMs);
    }
  }

  #entries(): readonly Entry[] {
    return [...this.#groups.values()].flatMap((group) => [...group.values()]);
  }
}

function isDenial({ call }: Entry): boolean {
  return CALL_KINDS[call.kind] === 'denied';
}
