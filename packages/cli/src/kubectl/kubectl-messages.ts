/** Splits kubectl's standard error into errors and warnings. */

const MESSAGES_MAX = 50;
/** A long message is shortened in the middle, because its reason comes last. */
const HEAD = 160;
const LENGTH_MAX = 640;
/** A klog line, such as `E0102 15:04:05.000000 …`. */
const LOG_LINE = /^[EFIW]\d{4} /;
/** The lines in which a failed apply quotes its patch, which may contain a Secret's data. */
const PATCH_LINE = /^(?:\{|to:$|Resource: |Name: |.*error when applying patch:$)/;
const WARNING = 'Warning: ';

/** Whether a line is neither a log entry nor a warning. */
function isMessage(line: string): boolean {
  return line.trim() !== '' && !LOG_LINE.test(line) && !line.startsWith(WARNING);
}

/** One line for each error. */
export function allErrorsIn(stderr: string, lengthMax: number = LENGTH_MAX): readonly string[] {
  const errors = linesOf(stderr).filter((line) => isMessage(line) && !PATCH_LINE.test(line));
  return errors.map((line) => shorten(line, lengthMax));
}

/** As many of the errors as a person would read. */
export function errorsIn(stderr: string, lengthMax: number = LENGTH_MAX): readonly string[] {
  const errors = allErrorsIn(stderr, lengthMax);
  const more = errors.length - MESSAGES_MAX;
  return [...errors.slice(0, MESSAGES_MAX), ...(more > 0 ? [`and ${more} more`] : [])];
}

/** The distinct warnings, such as those of admission controllers. */
export function warningsIn(stderr: string): readonly string[] {
  const warnings = new Set(linesOf(stderr).filter((line) => line.startsWith(WARNING)));
  return [...warnings].slice(0, MESSAGES_MAX).map((line) => shorten(line, LENGTH_MAX));
}

function linesOf(text: string): readonly string[] {
  return text.split(/\r?\n/);
}

function shorten(line: string, lengthMax: number): string {
  if (line.length <= lengthMax) return line;
  return `${line.slice(0, HEAD)} … ${line.slice(HEAD - lengthMax)}`;
}
