/**
 * Structured logging: one JSON object per line, with constant messages and variable data in named
 * fields. Writes are synchronous, so the last line before a crash is not lost. Rotation and
 * shipping are left to the platform.
 */
import { pino, type Logger as PinoLogger } from 'pino';
import { TelemetryError } from './errors.ts';
import type { FieldName } from './names.ts';
import { printable } from './printable.ts';

const levels = ['debug', 'info', 'warn', 'error', 'silent'] as const;

/** Minimum level that is written; `silent` writes nothing. */
export type LogLevel = (typeof levels)[number];

/** Fields of a log line. Any value is allowed; secrets and raw bytes are redacted. */
export type LogFields = Readonly<Partial<Record<FieldName, unknown>>>;

/** Writes log lines. Messages are constant strings; variable data goes into the fields. */
export interface Logger {
  debug(message: string, fields?: LogFields): void;
  info(message: string, fields?: LogFields): void;
  warn(message: string, fields?: LogFields): void;
  error(message: string, fields?: LogFields): void;
  /** A logger that adds these fields to every line. */
  with(fields: LogFields): Logger;
}

/** The subset of `Logger` that components depend on. */
export type EventLog = Pick<Logger, 'info' | 'warn'>;

/** Takes finished lines, each with its newline. */
export interface LogDestination {
  write(line: string): void;
}

/** Options of a logger. */
export interface LoggerOptions {
  readonly level: LogLevel;
  /** Name of the program, in every line. */
  readonly name: string;
  /** Fields of every line, such as the slot. */
  readonly fields?: LogFields;
  /** Default: standard output. */
  readonly destination?: LogDestination;
}

/** @throws TelemetryError TELEMETRY_LEVEL_UNKNOWN unless `text` is a level */
export function parseLogLevel(text: string): LogLevel {
  const level = levels.find((known) => known === text);
  if (level === undefined) {
    throw new TelemetryError('TELEMETRY_LEVEL_UNKNOWN', {
      expected: levels.join(', '),
      found: text.slice(0, 40),
    });
  }
  return level;
}

/** Creates the log of a program; once, in its composition root. */
export function createLogger(options: LoggerOptions): Logger {
  const destination = options.destination ?? pino.destination({ dest: 1, sync: true });
  const root = pino(
    {
      level: options.level,
      base: { name: options.name },
      timestamp: () => `,"time":"${new Date().toISOString()}"`,
      formatters: { level: (label) => ({ level: label }) },
    },
    destination,
  );
  return wrap(root, printableFields(options.fields));
}

/**
 * Fields are merged here because pino's child loggers write a repeated key twice. The line's own
 * value wins.
 */
function wrap(root: PinoLogger, inherited: Readonly<Record<string, unknown>>): Logger {
  const joined = (fields: LogFields | undefined): Record<string, unknown> => ({
    ...inherited,
    ...printableFields(fields),
  });
  return {
    debug: (message, fields) => {
      root.debug(joined(fields), message);
    },
    info: (message, fields) => {
      root.info(joined(fields), message);
    },
    warn: (message, fields) => {
      root.warn(joined(fields), message);
    },
    error: (message, fields) => {
      root.error(joined(fields), message);
    },
    with: (fields) => wrap(root, joined(fields)),
  };
}

/** Keys that the logger writes itself; a field with such a name would be a duplicate key. */
const reserved: ReadonlySet<string> = new Set(['level', 'time', 'name', 'msg']);

function printableFields(fields: LogFields = {}): Record<string, unknown> {
  const entries = Object.entries(fields).filter(([name]) => !reserved.has(name));
  return Object.fromEntries(entries.map(([name, value]) => [name, printable(value)]));
}
