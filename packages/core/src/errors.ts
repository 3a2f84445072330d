/**
 * The base of every error that Witan throws on purpose.
 *
 * Each package has one subclass and one table, `ERRORS`, that maps each code to its text:
 * `message; next step`, or only a message. The type of the codes, the CLI's hints and
 * docs/reference/errors.md are derived from that table. Codes are API and are never reused. Texts
 * are constant; variable values go into `fields`, which must never hold a secret (I10).
 */

/** A value that may be logged beside an error. Never a secret. */
export type FieldValue = string | number | bigint | boolean | null | readonly FieldValue[];

/** Named values that describe the check and its expected and found values. */
export type ErrorFields = Readonly<Record<string, FieldValue>>;

/** Optional details of an error. */
export interface CodedErrorOptions {
  readonly fields?: ErrorFields;
  readonly cause?: unknown;
}

/** Constructor arguments after the code. A message replaces the code's default message. */
export type ErrorDetails =
  [options?: CodedErrorOptions] | [message: string, options?: CodedErrorOptions];

/** Like `ErrorDetails`, for error classes that take fields and cause as separate arguments. */
export type PositionalErrorDetails =
  | [fields?: ErrorFields, cause?: unknown]
  | [message: string, fields?: ErrorFields, cause?: unknown];

/** Converts positional arguments for the constructor of `CodedError`. */
export function errorDetails(details: PositionalErrorDetails): ErrorDetails {
  const [first, second, third] = details;
  if (typeof first !== 'string') return [{ fields: first ?? {}, cause: second }];
  return [first, { fields: (second ?? {}) as ErrorFields, cause: third }];
}

/** Splits `message; next step`. */
export function splitErrorText(text: string): readonly [message: string, nextStep?: string] {
  const at = text.indexOf('; ');
  return at === -1 ? [text] : [text.slice(0, at), text.slice(at + 2)];
}

/** An operational error with a stable code. Bugs throw `InvariantViolation` instead. */
export abstract class CodedError<Code extends string = string> extends Error {
  readonly code: Code;
  readonly fields: ErrorFields;
  /** What the user can do about the error, if anything. */
  readonly nextStep: string | undefined;

  /** @param text the code's entry in its package's table */
  constructor(code: Code, text: string, ...details: ErrorDetails) {
    const [first, second] = details;
    const options = (typeof first === 'string' ? second : first) ?? {};
    const [message, nextStep] = splitErrorText(typeof first === 'string' ? first : text);
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.code = code;
    this.fields = options.fields ?? {};
    // A next step in the fields is specific to this occurrence, and is printed with them.
    this.nextStep = 'nextStep' in this.fields ? undefined : (nextStep ?? splitErrorText(text)[1]);
    this.name = new.target.name;
  }
}

/** `describeError` followed by the next step, for errors that need an operator's attention. */
export function explainError(error: unknown): string {
  const nextStep = error instanceof CodedError ? error.nextStep : undefined;
  return describeError(error) + (nextStep === undefined ? '' : `; ${nextStep}`);
}

/**
 * Renders an error with its fields and its chain of causes on one line, outermost first. A field
 * that a cause repeats is printed once.
 *
 * @param error anything that was thrown
 * @returns text without stack traces, at most ten causes deep
 */
export function describeError(error: unknown): string {
  const parts: string[] = [];
  const told = new Set<string>();
  let current: unknown = error;
  for (let depth = 0; depth < 10 && current !== undefined && current !== null; depth += 1) {
    parts.push(describeOne(current, told));
    current = current instanceof Error ? current.cause : undefined;
  }
  return parts.join(': ');
}

/** @param told fields already printed; an error often repeats those of its cause */
function describeOne(error: unknown, told: Set<string>): string {
  if (error instanceof CodedError) {
    const fields = Object.entries(error.fields)
      .map(([name, value]) => `${name}=${String(value)}`)
      .filter((field) => !told.has(field));
    for (const field of fields) told.add(field);
    const suffix = fields.length === 0 ? '' : ` (${printable(fields.join(', '))})`;
    return `${error.code}: ${error.message}${suffix}`;
  }
  return printable(error instanceof Error ? error.message : String(error));
}

/** Control, format (including bidirectional) and line separator characters (Unicode 16). */
const UNPRINTABLE = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu;

/**
 * Makes untrusted text safe to print on one terminal line by escaping control characters, for
 * example as `\\u{1b}`.
 *
 * @param kept characters to leave unescaped
 */
export function printable(text: string, kept = ''): string {
  return text.replaceAll(UNPRINTABLE, (one) =>
    kept.includes(one) ? one : `\\u{${(one.codePointAt(0) ?? 0).toString(16)}}`,
  );
}
