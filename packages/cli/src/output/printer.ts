/**
 * All standard output goes through this file, as text or as one JSON object. Progress and warnings
 * go to standard error, so that output can be piped.
 */
import { CodedError, describeError, isObject, printable, type FieldValue } from '@witan/core';
import { CliError } from '../errors.ts';
import type { Output } from '../gen/output.ts';
import { nextStepOf, stepOf } from './next-steps.ts';
import type { OutputFormat } from './output-formats.ts';
import { describePosition, ProblemsError } from '../problems.ts';
import type { Json } from '../json.ts';

export type { Json, Output };

/** Version of the machine-readable output. Later versions only add fields. */
const API_VERSION = 'witan.dev/v1';

/** The output interface of a command. */
export interface Printer {
  readonly format: OutputFormat;
  /** Whether to print long lists in full. */
  readonly isVerbose: boolean;
  /** Prints the result in the selected format. `Kind` names its definition in the schema. */
  result<Kind extends keyof Output = never>(value: NoInfer<Output[Kind]>, text: string): void;
  /** Prints a document for another program, byte for byte. */
  raw(text: string): void;
  /** Prints a progress message. */
  note(text: string): void;
  /** Prints an error. */
  failure(error: unknown): void;
}

/** Shown wherever a simulated TEE is behind a cluster (I11). */
export const SIMULATED_WARNING =
  'SIMULATED TEE: no hardware protects this cluster. For development only.\n';

/**
 * Neutralizes control and bidirectional characters. Names and values come from manifests, files and
 * hosts, and users make decisions based on the output.
 */
function forTerminal(text: string): string {
  return printable(text, '\n\t');
}

/** Serializes to one line that is safe to print on a terminal. */
function toJson(value: unknown): string {
  const escaped = JSON.stringify(value).replaceAll(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu, (one) =>
    Array.from({ length: one.length }, (_, at) => {
      const unit = one.charCodeAt(at).toString(16).padStart(4, '0');
      return `\\u${unit}`;
    }).join(''),
  );
  return `${escaped}\n`;
}

/** Options of a printer. */
export interface PrinterOptions {
  readonly format: OutputFormat;
  readonly verbose?: boolean | undefined;
  /** Kind of the result, such as `ClusterMembers`; included in machine-readable output. */
  readonly kind: string;
  readonly stdout: (text: string) => void;
  readonly stderr: (text: string) => void;
  /** Whether standard error shows colours. */
  readonly colours: boolean;
  /** Serializer for the `yaml` format, loaded only when that format is selected. */
  readonly toYaml?: (value: unknown) => string;
}

/** Makes the printer of one command. */
export function createPrinter(options: PrinterOptions): Printer {
  const { format, kind, stdout, stderr, colours, toYaml = toJson } = options;
  const forPrograms = (value: object): void => {
    const whole = { apiVersion: API_VERSION, kind, ...value };
    stdout(format === 'yaml' ? toYaml(whole) : toJson(whole));
  };
  let answered = false;
  return {
    format,
    isVerbose: options.verbose === true || format === 'wide',
    result: (value: object, text: string) => {
      answered = true;
      if (format === 'text' || format === 'wide') stdout(forTerminal(text));
      else if (format === 'name') stdout(forTerminal(namesIn(value)));
      else forPrograms(value);
    },
    raw: stdout,
    note: (text) => {
      stderr(forTerminal(text));
    },
    failure: (error) => {
      const text = failureText(error);
      stderr(colours ? emphasised(text) : text);
      // If a report was already printed, it is the command's only output object.
      if (answered || (format !== 'json' && format !== 'yaml')) return;
      forPrograms({ ok: false, error: errorToJson(error) });
    },
  };
}

/** The text that standard error gets for an error. */
export function failureText(error: unknown): string {
  const problems =
    error instanceof ProblemsError ? error.problems : [{ error, position: undefined }];
  const texts = problems.map(({ error: one, position }) => {
    const place = position === undefined ? '' : `  at ${describePosition(position)}\n`;
    return `witan: ${describeFailure(one)}\n${place}${nextStepOf(one)}`;
  });
  const count = texts.length > 1 ? [`Found ${texts.length} problems.\n`] : [];
  return forTerminal([...texts, ...count].join('\n'));
}

const RED = '\u001b[31m';
const BOLD = '\u001b[1m';
const PLAIN = '\u001b[0m';

/** Shows the error in red and the hint in bold. */
function emphasised(text: string): string {
  return text
    .replaceAll(/^witan: [A-Z_]+/gm, (code) => `${RED}${code}${PLAIN}`)
    .replaceAll(/^(Next: |Did you mean )/gm, (start) => `${BOLD}${start}${PLAIN}`);
}

/** Fields that identify an item, in order of preference. */
const NAMES = ['name', 'slot', 'endpoint', 'id', 'serial', 'clusterId', 'generation'];

/** The names of the items that a result lists, else the name of the result itself. */
function namesIn(value: object): string {
  const values: readonly unknown[] = Object.values(value);
  const items = values.find((one) => Array.isArray(one) && one.some(isObject));
  const things = Array.isArray(items) ? items.filter(isObject) : [value].filter(isObject);
  const names = things.flatMap((thing) => {
    const field = NAMES.find((name) => thing[name] !== undefined);
    return field === undefined ? [] : [String(thing[field])];
  });
  return names.map((name) => `${name}\n`).join('');
}

function describeFailure(error: unknown): string {
  if (error instanceof CodedError) return describeError(error);
  // An unexpected error is a bug, so include its stack.
  return error instanceof Error ? String(error.stack) : String(error);
}

function errorToJson(error: unknown): { readonly [name: string]: Json } {
  if (error instanceof ProblemsError) {
    const problems = error.problems.map((one) => ({ ...errorToJson(one.error), ...one.position }));
    return { ...errorToJson(error.first), problems };
  }
  if (!(error instanceof CodedError)) return { code: 'INTERNAL', message: describeFailure(error) };
  const code = String(error.code);
  const nextStep = stepOf(error);
  const fields = Object.entries(error.fields).map(([name, value]) => [name, plain(value)]);
  return {
    code,
    message: error.message,
    fields: Object.fromEntries(fields) as { readonly [name: string]: Json },
    description: describeError(error),
    ...(nextStep === '' ? {} : { nextStep }),
    ...(error instanceof CliError && error.nearest.length > 0 ? { nearest: error.nearest } : {}),
  };
}

function plain(value: FieldValue): Json {
  if (typeof value === 'bigint') return value.toString();
  return Array.isArray(value) ? value.map(plain) : (value as Json);
}

/** Rows of cells in aligned columns. */
export function table(rows: readonly (readonly string[])[]): string {
  const widths: number[] = [];
  for (const row of rows) {
    for (const [column, cell] of row.entries()) {
      widths[column] = Math.max(widths[column] ?? 0, cell.length);
    }
  }
  const lines = rows.map((row) =>
    row
      .map((cell, column) => cell.padEnd(widths[column] ?? 0))
      .join('  ')
      .trimEnd(),
  );
  return `${lines.join('\n')}\n`;
}

/** A result in both forms. */
export interface Result<Kind extends keyof Output> {
  readonly value: Output[Kind];
  readonly text: string;
}
