/** Several errors in the input files of one run, each with its position. */
import { CodedError } from '@witan/core';
import type { Locate, Position, Report } from '@witan/kubernetes';

/** One error in an input file. */
export interface Problem {
  readonly error: CodedError;
  readonly position: Position | undefined;
}

/** Takes its code, fields and exit code from the problem that was found first. */
export class ProblemsError extends CodedError {
  readonly first: CodedError;
  /** Ordered by file and line. */
  readonly problems: readonly Problem[];

  constructor(first: CodedError, problems: readonly Problem[]) {
    super(first.code, first.message, { fields: first.fields, cause: first.cause });
    this.first = first;
    this.problems = problems;
  }
}

/** Collects the problems of a run. */
export class Problems {
  readonly #found: Map<string, { error: CodedError; where: Position | string }> = new Map();

  /** Ignores a problem that was reported before. */
  readonly report: Report = (error, where = String(error.fields['path'])) => {
    // An unreadable document may be the one with the confidential pod.
    if (error.code === 'KUBERNETES_NO_WORKLOAD' && !this.isEmpty) return;
    const key = JSON.stringify([error.code, error.fields, where]);
    if (!this.#found.has(key)) this.#found.set(key, { error, where });
  };

  get isEmpty(): boolean {
    return this.#found.size === 0;
  }

  /** @throws ProblemsError unless there is no problem */
  throwIfAny(locate: Locate = () => undefined): void {
    const problems = [...this.#found.values()].map(({ error, where }) => ({
      error,
      position: typeof where === 'string' ? locate(where) : where,
    }));
    const [first] = problems;
    if (first === undefined) return;
    const byFile = Map.groupBy(problems, ({ position }) => position?.file);
    const ordered = [...byFile.values()].flatMap((some) =>
      some.toSorted((left, right) => (left.position?.line ?? 0) - (right.position?.line ?? 0)),
    );
    throw new ProblemsError(first.error, ordered);
  }
}

/** For example `shop.yaml:14`, followed by the Helm template if there is one. */
export function describePosition({ file, line, template }: Position): string {
  return `${file}:${line}${template === undefined ? '' : ` (${template})`}`;
}
