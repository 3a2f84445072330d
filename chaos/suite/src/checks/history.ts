/**
 * The history of manifests is linearizable (I3, I5, I6): there is one moment for each transition at
 * which it came into force, that agrees with every update, refusal and read at any replica.
 */
import { NO_TRANSITION } from '@witan/manifest';
import type { Operation } from '../operation.ts';
import type { CheckResult } from '../report/run-report.ts';
import type { KnownTransition } from './final-state.ts';
import { Claim } from './claim.ts';
import { contradiction, type Placed } from './order.ts';

const CLAIM = new Claim(
  'history',
  'Updates and reads of the manifest, at any replica, are linearizable (I5).',
);

/** @param history as it is at the end */
export function checkHistory(
  operations: readonly Operation[],
  history: readonly KnownTransition[],
): CheckResult {
  const known = new Known(history);
  const calls: Placed[] = [];
  for (const operation of operations) {
    const wrong = known.misfit(operation);
    if (wrong !== undefined) return CLAIM.isBroken(wrong, [operation]);
    const placed = known.place(operation);
    if (placed !== undefined) calls.push(placed);
  }
  const pair = contradiction(calls);
  if (pair !== undefined) {
    const found = 'the first call saw a newer manifest than the second, which began after it ended';
    return CLAIM.isBroken(found, pair);
  }
  return CLAIM.holds(`${calls.length} calls and ${history.length} manifests in one order`);
}

/** Places: a manifest comes into force at twice its generation, and is read at one more. */
const activeAt = (generation: number): number => 2 * generation;
const readAt = (generation: number): number => 2 * generation + 1;

class Known {
  /** By transition, and by what its owners signed. */
  readonly #generations = new Map<string, number>([[NO_TRANSITION, 0]]);

  constructor(history: readonly KnownTransition[]) {
    history.forEach(({ transition, change }, index) => {
      this.#generations.set(transition, index + 1).set(change, index + 1);
    });
  }

  /** What cannot be true of a call by itself. */
  misfit({ name, asked, outcome }: Operation): string | undefined {
    if (name === 'update' && outcome.kind === 'refused' && this.#generations.has(asked.change)) {
      return 'an update that was refused is in the history';
    }
    if (outcome.kind !== 'ok') return undefined;
    if (name === 'approve') {
      const isLost = outcome.answer.isComplete && !this.#generations.has(asked.change);
      return isLost ? 'a fully approved change is not in the history' : undefined;
    }
    if (name !== 'update' && name !== 'readHistory') return undefined;
    const { transition, generation } = outcome.answer;
    if (this.#generations.get(transition) === generation) return undefined;
    return 'a transition that was acknowledged or read is not in the history';
  }

  place(operation: Operation): Placed | undefined {
    const { name, asked, outcome, startedMs, endedMs } = operation;
    const whole = { operation, notBeforeMs: startedMs, notAfterMs: endedMs };
    if (outcome.kind === 'ok' && 'generation' in outcome.answer) {
      const { generation } = outcome.answer;
      return { ...whole, place: name === 'update' ? activeAt(generation) : readAt(generation) };
    }
    if (name === 'update') return this.#placeFailed(operation);
    if (name !== 'approve' || outcome.kind !== 'ok' || !outcome.answer.isComplete) return undefined;
    // Whoever approves last of all is told the same as who did it in time.
    const place = readAt(this.#generations.get(asked.change) ?? 0);
    return { operation, notAfterMs: endedMs, place };
  }

  #placeFailed(operation: Operation & { readonly name: 'update' }): Placed | undefined {
    const { asked, outcome, startedMs, endedMs } = operation;
    if (outcome.kind === 'unknown') {
      const generation = this.#generations.get(asked.change);
      if (generation === undefined) return undefined;
      return { operation, place: activeAt(generation), notBeforeMs: startedMs };
    }
    // A conflict says that another manifest had followed the one that this change built on.
    const previous = this.#generations.get(asked.previous);
    const isConflict = outcome.kind === 'refused' && outcome.code === 'CLIENT_CONFLICT';
    if (previous === undefined || !isConflict) return undefined;
    return { operation, place: readAt(previous + 1), notAfterMs: endedMs };
  }
}
