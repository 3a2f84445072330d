/** Turns an encrypted log, which the host may have edited, into verified lines and findings. */
import type { KeyObject, X509Certificate } from 'node:crypto';
import { findLogRecord, isLogRecordOf, LOG_PREFIX, openLogKey, readLogHeader } from '@witan/keys';
import type { LogRecord } from '@witan/keys';
import { LogStream, type Emit } from './stream.ts';

/** What it takes to read logs. */
export interface LogAccess {
  readonly keys: readonly KeyObject[];
  readonly isTrusted: (root: X509Certificate) => Promise<boolean> | boolean;
  /** If set, the streams of other workloads count as forged. */
  readonly workload?: string | undefined;
  /** If set, the streams of other pods get a warning. */
  readonly hostname?: string | undefined;
}

const LINE_CHARS_MAX = 256 * 1024;
/** For records that precede their key record, as after a rotation of the log. */
const WAITING_CHARS_MAX = 32 * 1024 * 1024;

/** Reads any number of streams, which may be interleaved. */
export class LogDecoder {
  readonly #access: LogAccess;
  readonly #emit: Emit;
  readonly #streams = new Map<string, LogStream | 'refused'>();
  readonly #waiting = new Map<string, LogRecord[]>();
  #waitingChars = 0;
  #withoutKey = 0;
  #otherLines = 0;
  #lineNumber = 0;

  constructor(access: LogAccess, emit: Emit) {
    this.#access = access;
    this.#emit = emit;
  }

  /** Reads one file to its end. */
  async read(chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): Promise<void> {
    let rest = '';
    for await (const chunk of chunks) {
      for (const [index, part] of Buffer.from(chunk).toString('latin1').split('\n').entries()) {
        if (index > 0) {
          await this.#line(rest);
          rest = '';
        }
        rest += part.slice(0, LINE_CHARS_MAX - rest.length);
      }
    }
    if (rest !== '') await this.#line(rest);
  }

  /** Reports what only the end of the input shows. @param liveAt the time, for a running pod */
  finish(liveAt?: number): void {
    for (const stream of this.#streams.values()) if (stream !== 'refused') stream.finish(liveAt);
    if (this.#otherLines > 0) {
      const text = `lines that are not log records were ignored: ${this.#otherLines}`;
      this.#emit({ kind: 'warning', text });
    }
    if (liveAt !== undefined && this.#streams.size === 0) {
      this.#emit({ kind: 'pending', text: 'the log has no key record yet' });
    } else if (this.#withoutKey > 0) {
      const text = `records without their key record: ${this.#withoutKey}; include more of the log`;
      this.#emit({ kind: 'missing', text });
    } else if (this.#streams.size === 0) {
      this.#emit({ kind: 'missing', text: 'the input has no encrypted log' });
    }
  }

  async #line(line: string): Promise<void> {
    this.#lineNumber += 1;
    const record = findLogRecord(line);
    if (record === undefined) {
      if (line.includes(LOG_PREFIX)) this.#forged('has an incomplete or damaged record');
      else if (line.trim() !== '') this.#otherLines += 1;
      return;
    }
    const stream = this.#streams.get(record.stream);
    if (stream === 'refused') return;
    if (stream !== undefined) this.#pass(record, stream);
    else if (record.sequence === undefined) await this.#open(record);
    else this.#keep(record, line.length);
  }

  #keep(record: LogRecord, chars: number): void {
    this.#withoutKey += 1;
    if (this.#waitingChars + chars > WAITING_CHARS_MAX) return;
    this.#waitingChars += record.signed.length;
    const waiting = this.#waiting.get(record.stream) ?? [];
    // A copy, because a substring keeps the whole chunk of the input in memory.
    waiting.push(structuredClone(record));
    this.#waiting.set(waiting[0]?.stream ?? '', waiting);
  }

  async #open(record: LogRecord): Promise<void> {
    const header = readLogHeader(record);
    if (header === undefined) return this.#forged('has an invalid key record');
    const { keys, isTrusted, workload = header.workload, hostname = header.pod } = this.#access;
    const waiting = this.#waiting.get(record.stream) ?? [];
    this.#waiting.delete(record.stream);
    this.#withoutKey -= waiting.length;
    for (const { signed } of waiting) this.#waitingChars -= signed.length;
    this.#streams.set(record.stream, 'refused');
    if (!(await isTrusted(header.root))) return this.#forged('starts a log of another cluster');
    if (header.workload !== workload)
      return this.#forged(`starts a log of the workload ${header.workload}, not of ${workload}`);
    const key = await openLogKey(header, keys);
    if (key === undefined) {
      const readers = [...header.keys.keys()].join(', ');
      const text = `a log of ${workload} is encrypted to other keys: ${readers}`;
      return this.#emit({ kind: 'unreadable', text });
    }
    const stream = new LogStream(header, key, this.#emit);
    this.#streams.set(record.stream, stream);
    if (!`${header.pod}.`.startsWith(`${hostname}.`))
      stream.report('warning', `this is not the pod ${hostname}`);
    for (const one of waiting) this.#pass(one, stream);
  }

  #pass(record: LogRecord, stream: LogStream): void {
    if (isLogRecordOf(record, stream.header.publicKey)) stream.add(record);
    else stream.report('forged', `record ${record.sequence ?? 'key'} has an invalid signature`);
  }

  #forged(problem: string): void {
    this.#emit({ kind: 'forged', text: `line ${this.#lineNumber} ${problem}` });
  }
}
