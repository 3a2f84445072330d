/**
 * Follows the owners to the last seed rotation, across releases whose manifests are pruned (I17).
 * Only a transition that is signed as a whole can change the owners. The others need no check,
 * because the owners' approval of a rotation covers the hash of the history before it.
 */
import { CodedError } from '@witan/core';
import {
  checkApprovalsOfHistory,
  checkSeedApprovals,
  manifestDigest,
  prunedUpTo,
  scopeOf,
  verifyHistory,
  type ApprovalRules,
  type Transition,
} from '@witan/manifest';
import { retainedManifest, type StateMachine } from '@witan/state-machine';
import type { ReplayOptions } from './replay.ts';

type State = Pick<StateMachine, 'transitions' | 'historyKeys' | 'manifestBytes' | 'sections'>;
/** What checking a history needs. */
export type HistoryOptions = Pick<ReplayOptions, 'crypto' | 'machine'>;

/** A recovery asks in each round, about a state that no longer changes. */
const results = new WeakMap<State, number>();

/** The first generation from which approvals lead to every later rotation, or else Infinity. */
export function approvedSince(state: State, options: HistoryOptions): number {
  try {
    if (!results.has(state)) results.set(state, followOwners(state, options));
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    results.set(state, Infinity);
  }
  return results.get(state) ?? Infinity;
}

function followOwners(state: State, options: HistoryOptions): number {
  const { crypto } = options;
  const keys = state.historyKeys;
  const last = keys?.links.at(-1)?.generation;
  if (keys === undefined || last === undefined) return Infinity;
  const history = verifyHistory(state.transitions, keys, crypto, prunedUpTo(state.transitions));
  const rules = new Map<number, ApprovalRules | undefined>();
  const whole: Transition[] = [];
  let since = Infinity;
  for (const transition of history.transitions.filter((one) => one.generation <= last)) {
    const before = rules.get(transition.generation - 1);
    const kept = scopeOf(transition) === undefined ? undefined : before;
    if (before === undefined) since = transition.generation;
    else if (kept === undefined) whole.push(transition);
    rules.set(transition.generation, kept ?? rulesOf(state, transition, options));
  }
  checkApprovalsOfHistory({ ...history, transitions: whole }, (at) => rules.get(at), crypto);
  checkSeedApprovals(keys.links, history, (at) => rules.get(at), crypto);
  return rules.get(last) === undefined ? Infinity : since;
}

function rulesOf(
  state: State,
  transition: Transition,
  { crypto, machine }: HistoryOptions,
): ApprovalRules | undefined {
  const bytes = retainedManifest(state, transition.generation);
  // Reading a snapshot checks only the digests of the newest manifests.
  if (!bytes || manifestDigest(bytes, crypto) !== transition.manifestDigest) return undefined;
  const { owners, updateThreshold } = machine.parseManifest(bytes);
  return { owners, updateThreshold };
}
