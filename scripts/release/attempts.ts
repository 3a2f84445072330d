/** The record of every scenario that has run, and what it says about a working tree. */
import { hash } from 'node:crypto';
import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ScenarioResult } from '../../test/support/results.ts';
import type { Snapshot } from './inputs.ts';
import type { Scenario, Suite } from './suite.ts';

/** One run of one scenario. */
export interface Attempt extends Omit<ScenarioResult, 'result'> {
  readonly suite: string;
  readonly result: ScenarioResult['result'] | 'interrupted';
  /** The digest of its inputs. */
  readonly key: string;
  readonly commit: string;
  /** Only attempts of the soak tier have one. */
  readonly seed?: number | undefined;
  readonly log: string;
}

const FILE = 'attempts.jsonl';

/** Reads a file with one object in each line. It ignores lines that a crash has cut short. */
export function readLines<Line>(file: string): readonly Line[] {
  if (!existsSync(file)) return [];
  return readFileSync(file, 'utf8')
    .split('\n')
    .flatMap((line) => {
      try {
        return [JSON.parse(line) as Line];
      } catch {
        return [];
      }
    });
}

/** All attempts so far, the oldest first. */
export function readAttempts(directory: string): readonly Attempt[] {
  return readLines(join(directory, FILE));
}

/** Starts on a new line, in case the last one is incomplete. */
export function appendAttempts(directory: string, attempts: readonly Attempt[]): void {
  const lines = attempts.map((attempt) => `\n${JSON.stringify(attempt)}`);
  appendFileSync(join(directory, FILE), lines.join(''), { flush: true });
}

/** Changes whenever the scenario's result may. */
export function computeKey(tree: Snapshot, suite: Suite, { name, inputs }: Scenario): string {
  const parts = [tree.digest(inputs), suite.command([name]), suite.environment];
  return hash('sha256', JSON.stringify(parts));
}

/** A scenario in the release tier. */
export interface Status {
  readonly name: string;
  readonly state: Attempt['result'] | 'stale' | 'not run';
  /** The completed attempts with the current inputs, the oldest first. */
  readonly attempts: readonly Attempt[];
}

/** The last attempt with the current inputs decides, so undoing a change restores its results. */
export function findStatus(
  tree: Snapshot,
  all: readonly Attempt[],
  suite: Suite,
  scenario: Scenario,
): Status {
  const { name } = scenario;
  const own = all
    .filter((one) => one.suite === suite.name && one.name === name)
    .filter(({ seed, result }) => seed === undefined && result !== 'interrupted');
  if (own.length === 0) return { name, state: 'not run', attempts: [] };
  const key = computeKey(tree, suite, scenario);
  const attempts = own.filter((one) => one.key === key);
  return { name, state: attempts.at(-1)?.result ?? 'stale', attempts };
}

/** Soak failures of existing scenarios that have not passed with the same seed since. */
export function openFindings(
  suites: readonly Suite[],
  attempts: readonly Attempt[],
): readonly Attempt[] {
  const open = new Map<string, Attempt>();
  for (const attempt of attempts.filter(({ seed }) => seed !== undefined)) {
    const id = `${attempt.suite} ${attempt.name} ${attempt.seed}`;
    if (attempt.result === 'failed') open.set(id, attempt);
    if (attempt.result === 'passed') open.delete(id);
  }
  return [...open.values()].filter(({ suite, name }) =>
    suites.find((one) => one.name === suite)?.scenarios.some((one) => one.name === name),
  );
}

/** Whether the scenario has failed with fixed seeds and not passed since, whatever its inputs. */
export function isUnresolved(attempts: readonly Attempt[], suite: string, name: string): boolean {
  const last = attempts
    .filter((one) => one.suite === suite && one.name === name && one.seed === undefined)
    .findLast(({ result }) => result === 'passed' || result === 'failed');
  return last?.result === 'failed';
}
