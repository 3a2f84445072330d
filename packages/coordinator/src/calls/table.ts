/**
 * The calls that pods have reported to this replica or its peers. They are the applications' data:
 * they stay in memory, and never appear in a log or a metric. The size is bounded (I10).
 */
import { randomUUID } from 'node:crypto';
import {
  CALL_KINDS,
  callKey,
  CALLS_PER_MESSAGE_MAX,
  CARRIED_CALLS_MAX,
  DENIED_CALLS_MAX,
  type ObservedCall,
} from '@witan/manifest';

/** Entries of all workloads together, besides two of the class `status` for each. */
const TOTAL_MAX = { carried: 24_576, denied: 8192, status: Infinity };
const WORKLOAD_MAX = { carried: CARRIED_CALLS_MAX, denied: DENIED_CALLS_MAX, status: Infinity };

/** A position in one table. */
export interface Cursor {
  readonly table: string;
  readonly sequence: number;
}

/** The entries after a position. */
export interface Page {
  readonly calls: readonly ObservedCall[];
  readonly next: Cursor;
  readonly hasMore: boolean;
}

interface Entry {
  readonly call: ObservedCall;
  readonly sequence: number;
}

/** A set of calls that can be read incrementally. */
export class CallTable {
  readonly #id = randomUUID();
  /** In the order of their sequence numbers. */
  readonly #entries = new Set<Entry>();
  /** The entries that share a limit, by `callKey`. */
  readonly #groups = new Map<string, Map<string, Entry>>();
  /** Also in the order of their sequence numbers. */
  readonly #classes = {
    carried: new Set<Entry>(),
    denied: new Set<Entry>(),
    status: new Set<Entry>(),
  };
  #sequence = 0;

  /**
   * A denied call replaces an older one if there is no room. A carried one is never replaced.
   *
   * @param latestMs later times are from a clock that was ahead, and count as the oldest
   */
  add(call: ObservedCall, latestMs: number = Infinity): void {
    const timeOf = ({ timeMs }: ObservedCall): number => (timeMs > latestMs ? 0 : timeMs);
    const type = CALL_KINDS[call.kind];
    const group = this.#groups.get(groupOf(call)) ?? new Map<string, Entry>();
    let replaced = group.get(callKey(call));
    const all = this.#classes[type];
    const isGroupFull = group.size >= WORKLOAD_MAX[type];
    if (replaced === undefined && (isGroupFull || all.size >= TOTAL_MAX[type])) {
      if (type === 'carried') return this.add({ ...call, kind: 'overflow', name: '', port: 0 });
      [replaced] = isGroupFull
        ? [...group.values()].toSorted((one, two) => timeOf(one.call) - timeOf(two.call))
        : all;
    }
    // Only news changes the table, so copying between replicas comes to an end.
    if (replaced !== undefined && timeOf(replaced.call) >= timeOf(call)) return;
    if (replaced !== undefined) this.#delete(replaced);
    this.#sequence += 1;
    const entry = { call, sequence: this.#sequence };
    this.#entries.add(entry);
    this.#groups.set(groupOf(call), group.set(callKey(call), entry));
    all.add(entry);
  }

  page(after: Cursor | undefined): Page {
    const from = after?.table === this.#id ? after.sequence : 0;
    const calls: ObservedCall[] = [];
    for (const { call, sequence } of from < this.#sequence ? this.#entries : []) {
      if (sequence > from && calls.push(call) === CALLS_PER_MESSAGE_MAX) {
        return { calls, next: { table: this.#id, sequence }, hasMore: true };
      }
    }
    return { calls, next: { table: this.#id, sequence: this.#sequence }, hasMore: false };
  }

  /** Forgets the calls of all other workloads. */
  retain(isKept: (workload: string) => boolean): void {
    for (const entry of this.#entries) if (!isKept(entry.call.workload)) this.#delete(entry);
  }

  #delete(entry: Entry): void {
    const { call } = entry;
    const group = this.#groups.get(groupOf(call));
    group?.delete(callKey(call));
    if (group?.size === 0) this.#groups.delete(groupOf(call));
    this.#entries.delete(entry);
    this.#classes[CALL_KINDS[call.kind]].delete(entry);
  }
}

/** Each kind of denial has its own limit, so that a port scan cannot hide the others. */
function groupOf({ workload, kind }: ObservedCall): string {
  return `${workload} ${CALL_KINDS[kind] === 'denied' ? kind : CALL_KINDS[kind]}`;
}
