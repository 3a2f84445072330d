/** Checks the order of one sidecar's records, and splits their output into lines. */
import { StringDecoder } from 'node:string_decoder';
import { openLogEntry, type LogEntry, type LogHeader, type LogRecord } from '@witan/keys';

/** A verified line of a container, the start of the container, or the bytes that it has lost. */
export interface ContainerEvent {
  readonly kind: 'line' | 'start' | 'dropped';
  readonly workload: string;
  readonly pod: string;
  readonly container: string;
  /** Unix milliseconds. */
  readonly time: number;
  readonly text: string;
}

/** Only a `warning` can occur when the reader has a whole, unchanged log. */
export interface Finding {
  readonly kind:
    'forged' | 'missing' | 'reordered' | 'repeated' | 'unreadable' | 'pending' | 'warning';
  readonly text: string;
}

/** Receives lines and findings in the order of the input. */
export type Emit = (event: ContainerEvent | Finding) => void;

/** A longer line is split. */
const LINE_CHARS_MAX = 1024 * 1024;
/** Four heartbeats. */
const SILENCE_MS_MAX = 120_000;

/** The start of a line whose end is in a later record. */
interface OpenLine {
  readonly decoder: StringDecoder;
  text: string;
  time: number;
}

/** The records of one run of a sidecar. */
export class LogStream {
  readonly header: LogHeader;
  readonly #key: Uint8Array;
  readonly #emit: Emit;
  readonly #lines = new Map<string, OpenLine>();
  /** A bitmap of sequence numbers, in words of 32 bits. */
  readonly #seen = new Map<number, number>();
  #previous = -1;
  #newest: (Pick<LogEntry, 'kind' | 'time'> & { readonly sequence: number }) | undefined;

  constructor(header: LogHeader, key: Uint8Array, emit: Emit) {
    this.header = header;
    this.#key = key;
    this.#emit = emit;
  }

  /** @param record one with a valid signature */
  add(record: LogRecord): void {
    const { sequence } = record;
    if (sequence === undefined) return;
    const entry = openLogEntry(record, this.#key);
    if (entry === undefined) return this.report('forged', `record ${sequence} does not decrypt`);
    const [word, bit] = [Math.floor(sequence / 32), 1 << (sequence % 32)];
    const seen = this.#seen.get(word) ?? 0;
    if ((seen & bit) !== 0) return this.report('repeated', `record ${sequence} occurs again`);
    this.#seen.set(word, seen | bit);
    this.#checkOrder(sequence, entry);
    const { kind, container, time, data } = entry;
    if (kind === 'output') this.#output(entry);
    else if (kind === 'start' || kind === 'dropped') {
      this.#close(container);
      this.#event(kind, container, time, data.toString());
    } else if (kind === 'end') this.#closeAll();
  }

  /** @param liveAt the current time, if the sidecar should still be writing */
  finish(liveAt: number | undefined): void {
    this.#closeAll();
    if (this.#newest === undefined) return this.report('missing', 'all records are missing');
    const { kind, time } = this.#newest;
    const when = new Date(time).toISOString();
    // The host can stop the sidecar, so even a signed end does not show that the program ended.
    if (kind === 'end') this.report('warning', `the log sidecar was stopped at ${when}`);
    else if (liveAt === undefined || liveAt - time > SILENCE_MS_MAX)
      this.report('warning', `the log breaks off at ${when}; any later records are missing`);
  }

  report(kind: Finding['kind'], text: string): void {
    this.#emit({ kind, text: `pod ${this.header.pod}: ${text}` });
  }

  #checkOrder(sequence: number, { kind, time }: LogEntry): void {
    // Otherwise the host could join the halves of two lines.
    if (sequence !== this.#previous + 1) this.#closeAll();
    this.#previous = sequence;
    const next = (this.#newest?.sequence ?? -1) + 1;
    if (sequence < next)
      return this.report('reordered', `record ${sequence} follows record ${next - 1}`);
    this.#newest = { kind, time, sequence };
    if (sequence === next) return;
    const gap =
      sequence === next + 1 ? `record ${next} is` : `records ${next} to ${sequence - 1} are`;
    const text = `${gap} missing before ${new Date(time).toISOString()}`;
    if (next === 0) this.report('warning', `${text}, as after a rotation of the log`);
    else this.report('missing', text);
  }

  #output({ container, time, data }: LogEntry): void {
    const line = this.#lines.get(container) ?? { decoder: new StringDecoder(), text: '', time };
    this.#lines.set(container, line);
    line.time = time;
    for (const [index, part] of line.decoder.write(data).split('\n').entries()) {
      if (index > 0 || (part !== '' && line.text.length >= LINE_CHARS_MAX)) {
        this.#event('line', container, time, line.text);
        line.text = '';
      }
      line.text += part;
    }
  }

  #close(container: string): void {
    const line = this.#lines.get(container);
    if (line === undefined) return;
    this.#lines.delete(container);
    const text = line.text + line.decoder.end();
    if (text !== '') this.#event('line', container, line.time, text);
  }

  #closeAll(): void {
    for (const container of this.#lines.keys()) this.#close(container);
  }

  #event(kind: ContainerEvent['kind'], container: string, time: number, text: string): void {
    const { workload, pod } = this.header;
    this.#emit({ kind, workload, pod, container, time, text });
  }
}
