/** Lets a run continue after an error, so that it can report all problems at once. */
import type { CodedError } from '@witan/core';
import { KubernetesError } from './errors.ts';

/** A position in an input file. */
export interface Position {
  readonly file: string;
  /** From 1. */
  readonly line: number;
  /** The Helm template that rendered the document, if the document names it. */
  readonly template?: string;
}

/** A warning about a field. */
export interface Warning {
  readonly path: string;
  readonly text: string;
}

/**
 * Receives a problem.
 *
 * @param where a position, or the path of a field. Default: the error's field `path`.
 */
export type Report = (error: CodedError, where?: Position | string) => void;

/** Stops at the first problem. */
export const stopAtFirst: Report = (error) => {
  throw error;
};

/** @returns undefined if `work` failed with a KubernetesError, which is reported */
export function attempt<Result>(report: Report, work: () => Result): Result | undefined {
  try {
    return work();
  } catch (error) {
    if (!(error instanceof KubernetesError)) throw error;
    report(error);
    return undefined;
  }
}
