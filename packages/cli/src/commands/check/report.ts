/** The findings of `witan check`, which it prints as progress and writes to its report. */
import { CliError } from '../../errors.ts';
import type { Output, Printer } from '../../output/printer.ts';

type Finding = Output['SelfTest']['findings'][number];

const TEXT_CHARS_MAX = 1500;

/** Ends the check. */
export class Failure extends CliError {
  readonly finding: Omit<Finding, 'step'>;

  /** @param node undefined for the whole cluster */
  constructor(node: string | undefined, text: string, fix: string) {
    super('CLI_CHECK_FAILED');
    this.finding = { status: 'failed', ...(node !== undefined && { node }), text, fix };
  }
}

/** Collects the findings of one run. */
export class Report {
  readonly findings: Finding[] = [];
  readonly #printer: Printer;
  #step = '';

  constructor(printer: Printer) {
    this.#printer = printer;
  }

  /** Assigns the following findings to a step. */
  begin(step: string): void {
    this.#step = step;
    this.#printer.note(`Checking: ${step}\n`);
  }

  pass(node: string | undefined, text: string): void {
    this.add({ status: 'ok', ...(node !== undefined && { node }), text });
  }

  warn(node: string | undefined, text: string): void {
    this.add({ status: 'warning', ...(node !== undefined && { node }), text });
  }

  /** A failure is printed with the result instead. */
  add(given: Omit<Finding, 'step'>): void {
    const finding = { step: this.#step, ...given, text: redacted(given.text) };
    const { status, node, text } = finding;
    this.findings.push(finding);
    if (status !== 'failed')
      this.#printer.note(`  ${status.padEnd(7)} ${node === undefined ? '' : `${node}: `}${text}\n`);
  }
}

/** Events and kernel parameters can have a password or a signed URL, and errors a chip ID. */
function redacted(text: string): string {
  return text
    .slice(0, 4 * TEXT_CHARS_MAX)
    .replaceAll(/(:\/\/|proxy=)\S*@/gi, '$1[removed]@')
    .replaceAll(/(:\/\/[^\s?]*\?)\S+/g, '$1[removed]')
    .replaceAll(
      /((?:pass|secret|token|credential|auth|[._-]key)\w*=)(?!no\b)(?:"[^"]*"|\S+)/gi,
      '$1[removed]',
    )
    .replaceAll(/\b(Bearer|Basic) \S+/g, '$1 [removed]')
    .replaceAll(/((?:password|secret|token)"?: ?)(?:"[^"]*"|\S+)/gi, '$1[removed]')
    .replaceAll(/(vcek\/)\S+/g, '$1[removed]')
    .replaceAll(/\s+/g, ' ')
    .slice(0, TEXT_CHARS_MAX);
}
