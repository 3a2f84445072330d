/** Metrics per edge, and the log of denials. Both are bounded, whatever peers send (I10). */
import { describeError } from '@witan/core';
import type { ReportedCall } from '@witan/manifest';

/** The caller of connections that do not come from the mesh. */
export const OUTSIDE: string = '(outside)';

/** A caller and a target, as one of the two proxies sees them. */
export interface Edge {
  readonly direction: 'inbound' | 'outbound';
  readonly caller: string;
  readonly target: string;
}

/** A connection that was refused or cut. */
export interface Denial extends Edge {
  readonly reason:
    | 'no_edge'
    | 'unknown_name'
    | 'not_authenticated'
    | 'wrong_peer'
    | 'revoked'
    | 'unreachable'
    | 'overloaded';
  readonly detail: string;
  /** The annotation that would allow the connection, and the workload to add it to. */
  readonly annotation?: { readonly text: string; readonly workload: string };
}

/** The counters of one edge. Bytes are counted from the point of view of this pod. */
export interface EdgeCounters {
  opened: number;
  active: number;
  reset: number;
  sentBytes: number;
  receivedBytes: number;
}

const EDGE_METRICS: readonly (readonly [keyof EdgeCounters, string, string, string])[] = [
  ['opened', 'connections_total', 'counter', 'Connections that were established.'],
  ['active', 'connections_active', 'gauge', 'Connections that are open.'],
  ['reset', 'connections_reset_total', 'counter', 'Connections that ended with a reset.'],
  ['sentBytes', 'sent_bytes_total', 'counter', "Bytes that this pod's programs sent."],
  ['receivedBytes', 'received_bytes_total', 'counter', "Bytes that this pod's programs received."],
];
/** Further series are added up under the caller and target `(other)`. */
const SERIES_MAX = 1024;
const OTHER = { caller: '(other)', target: '(other)' };
/** Within this interval, repetitions of a denial are counted instead of logged. */
const LOG_INTERVAL_MS = 10_000;
/** Distinct lines per interval and reason, so that a port scan cannot hide other denials. */
const LOG_LINES_MAX = 100;

/** The metrics and the log of one proxy. */
export class Telemetry {
  /** Passes a call on to the Coordinators, where only owners can read it. */
  report: (call: ReportedCall) => void = () => undefined;
  readonly #write: (text: string) => void;
  readonly #hidesTargets: boolean;
  readonly #edges = new Map<string, EdgeCounters>();
  readonly #denials = new Map<string, number>();
  /** Repetitions by reason and line. */
  readonly #recent = new Map<string, Map<string, number>>();
  #timer: NodeJS.Timeout | undefined;

  /** @param hidesTargets whether the log omits the names and addresses that programs chose */
  constructor(write: (text: string) => void, hidesTargets: boolean = false) {
    this.#write = write;
    this.#hidesTargets = hidesTargets;
  }

  log(line: string): void {
    this.#write(`witan-initializer: mesh: ${line}\n`);
  }

  counters(edge: Edge): EdgeCounters {
    const isKept = this.#edges.size < SERIES_MAX || this.#edges.has(labelsOf(edge));
    const labels = labelsOf(isKept ? edge : { ...edge, ...OTHER });
    let counters = this.#edges.get(labels);
    if (counters === undefined) {
      counters = { opened: 0, active: 0, reset: 0, sentBytes: 0, receivedBytes: 0 };
      this.#edges.set(labels, counters);
    }
    return counters;
  }

  /** @param outcome `cut` for a connection that was already established */
  deny(denial: Denial, outcome: 'denied' | 'cut' = 'denied'): void {
    const { caller, target, reason, detail, annotation } = denial;
    this.#count(denial);
    const call = reportOf(denial);
    if (call !== undefined) this.report(call);
    const fix = annotation && `; to allow it, add "${annotation.text}" to ${annotation.workload}`;
    const verb = reason === 'unreachable' ? 'failed' : outcome;
    const text =
      this.#hidesTargets && isChosenByProgram(denial)
        ? `(hidden): ${detail}; owners see the target and the fix with witan calls list`
        : `${target}: ${detail}${fix ?? ''}`;
    this.#logOnce(reason, `${verb} ${caller} -> ${text}`);
  }

  /** Logs an unexpected error that ended one connection. It must not end the others (I10). */
  fault(error: unknown): void {
    this.#logOnce('fault', `a connection failed unexpectedly: ${describeError(error)}`);
  }

  /** All metrics in the Prometheus text format. */
  render(): string {
    const family = (name: string, type: string, help: string, rows: [string, number][]): string =>
      `# HELP witan_mesh_${name} ${help}\n# TYPE witan_mesh_${name} ${type}\n` +
      rows.map(([labels, value]) => `witan_mesh_${name}{${labels}} ${value}\n`).join('');
    const edges = EDGE_METRICS.map(([key, ...head]) =>
      family(
        ...head,
        [...this.#edges].map(([labels, counters]) => [labels, counters[key]]),
      ),
    );
    const help = 'Connections and name lookups that were refused or cut, or that failed.';
    return edges.join('') + family('denials_total', 'counter', help, [...this.#denials]);
  }

  /** Logs the repetitions that were counted so far. */
  flush(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    for (const lines of this.#recent.values()) {
      for (const [line, count] of lines) if (count > 0) this.log(`${line} (${count} more)`);
    }
    this.#recent.clear();
  }

  /** Anybody can read the metrics, so they omit names and addresses that programs chose. */
  #count(denial: Denial): void {
    const { reason, direction } = denial;
    const isChosen = reason === 'not_authenticated' || isChosenByProgram(denial);
    const seriesOf = (edge: Edge): string => `${labelsOf(edge)},reason="${reason}"`;
    let series = seriesOf(isChosen ? { ...denial, target: OTHER.target } : denial);
    if (this.#denials.size >= SERIES_MAX && !this.#denials.has(series)) {
      series = seriesOf({ direction, ...OTHER });
    }
    this.#denials.set(series, (this.#denials.get(series) ?? 0) + 1);
  }

  #logOnce(reason: string, text: string): void {
    this.#timer ??= setTimeout(() => this.flush(), LOG_INTERVAL_MS).unref();
    const lines = this.#recent.get(reason) ?? new Map<string, number>();
    this.#recent.set(reason, lines);
    const isKept = lines.size < LOG_LINES_MAX || lines.has(text);
    const line = isKept ? text : `too many denials of type ${reason} to log each one`;
    const count = lines.get(line);
    lines.set(line, count === undefined ? 0 : count + 1);
    if (count === undefined) this.log(line);
  }
}

/** Splits the target of an edge. An IPv6 address in it may have brackets. */
export function endpointOf(target: string): Omit<ReportedCall, 'kind'> {
  const at = target.lastIndexOf(':');
  const name = target.slice(0, at).replaceAll(/[[\]]/g, '');
  return { name, port: Number(target.slice(at + 1)) };
}

/** Only denials that a rule would resolve. Between two pods, the caller reports them. */
function reportOf({ reason, direction, target }: Denial): ReportedCall | undefined {
  if (reason === 'unknown_name') return { kind: 'lookup', name: target, port: 0 };
  if (reason === 'not_authenticated') return { ...endpointOf(target), kind: 'ingress', name: '' };
  if (reason !== 'no_edge' || direction !== 'outbound') return undefined;
  return { kind: 'connection', ...endpointOf(target) };
}

/** Whether the target is the application's data, as opposed to a Service of the manifest. */
function isChosenByProgram({ direction, reason, annotation, target }: Denial): boolean {
  const isServiceCall = annotation?.text === `witan.dev/calls: ${target}`;
  return (
    reason === 'unknown_name' ||
    (direction === 'outbound' && reason === 'no_edge' && !isServiceCall)
  );
}

/** Names come from the manifest or from verified certificates, so they need no escaping. */
function labelsOf({ direction, caller, target }: Edge): string {
  return `direction="${direction}",caller="${caller}",target="${target}"`;
}
