/** The standard input and output of the running command, for files that are named `-`. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { isUtf8 } from 'node:buffer';
import { once } from 'node:events';
import { addAbortSignal, type Readable } from 'node:stream';
import { CliError, wrongOption } from '../errors.ts';

/** The name that stands for a standard stream. A file of that name is `./-`. */
export const STANDARD_STREAM = '-';

/** The streams of one command. */
export interface Streams {
  /** Default: that of the process. */
  readonly stdin?: Readable | undefined;
  readonly write: (bytes: Uint8Array) => void;
  /** Whether standard output is a terminal. */
  readonly isTerminal: boolean;
  /** The parameter that was given `-` as an input. */
  inputUser?: string | undefined;
  /** Whether standard output carries a file, so that the result goes to standard error. */
  isOutputTaken: boolean;
}

const CURRENT = new AsyncLocalStorage<Streams>();
/** A command may read one input several times, and so may the commands that it runs. */
const CONTENTS = new WeakMap<Readable, Promise<Uint8Array>>();

/** Runs a command with its streams. */
export function withStreams<Result>(streams: Streams, run: () => Result): Result {
  return CURRENT.run(streams, run);
}

/** Standard input, for a command that reads it only once. */
export function inputStream(): Readable {
  return CURRENT.getStore()?.stdin ?? process.stdin;
}

/** Reads no faster than standard output is consumed. @throws after an abort */
export async function* withBackpressure(
  input: Readable,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  for await (const chunk of addAbortSignal(signal, input)) {
    yield chunk as Uint8Array;
    if (process.stdout.writableNeedDrain) await once(process.stdout, 'drain', { signal });
  }
}

/** A copy of all of standard input. @param read is called the first time */
export async function standardInput(
  read: (stream: Readable) => Promise<Uint8Array>,
): Promise<Uint8Array> {
  const stream = inputStream();
  const contents = CONTENTS.get(stream) ?? read(stream);
  CONTENTS.set(stream, contents);
  return Uint8Array.from(await contents);
}

/** Call before reading standard input by default. @throws CliError CLI_USAGE */
export function requireUnusedInput(option: string): void {
  const user = CURRENT.getStore()?.inputUser;
  if (user === undefined) return;
  const expected = `a file, because ${user} already uses standard input`;
  throw wrongOption({ option, expected, found: 'nothing' });
}

/** @param isPrivate whether only its owner could read it as a file @throws CliError CLI_USAGE */
export function writeStandardOutput(content: Uint8Array | string, isPrivate: boolean): void {
  const streams = CURRENT.getStore();
  if (streams === undefined) throw new Error('only a running command has standard output');
  const bytes = Buffer.from(content);
  if (isPrivate) refuseTerminal('confidential');
  else if (!isUtf8(bytes) || /[^\P{Cc}\t\n\r]/u.test(bytes.toString())) refuseTerminal('binary');
  streams.isOutputTaken = true;
  streams.write(bytes);
}

/** @throws CliError CLI_USAGE if standard output is a terminal */
export function refuseTerminal(kind: 'confidential' | 'binary'): void {
  if (CURRENT.getStore()?.isTerminal !== true) return;
  const message = `the output is ${kind}, so a terminal cannot show it; name a file or use a pipe`;
  throw new CliError('CLI_USAGE', message);
}
