/** A state with two owners, who must both approve, and the application `shop`. */
import { randomBytes } from 'node:crypto';
import { fromUtf8 } from '@witan/core';
import type { ProposedAction } from '@witan/manifest';
import {
  bytesOf,
  draftManifest,
  edited,
  testKey,
  type Edits,
  type TestKey,
} from '@witan/manifest/testing';
import { contentOf, requestKey, type Command, type SetManifestCommand } from '../../src/index.ts';
import { CLOCK_MS, jwsApproval, useVersion } from '../../testing/approvals.ts';
import { applicationsOf, attachmentsOf, type TestRevision } from '../../testing/revisions.ts';
import {
  applyNext,
  approvalFor,
  newState,
  nodeCrypto,
  owner,
  setManifest,
  type State,
} from '../../testing/support.ts';

export const bob: TestKey = testKey();
export const BOTH: readonly TestKey[] = [owner, bob];

interface Update {
  readonly accepted?: readonly TestRevision[];
  /** Default: all. */
  readonly sent?: readonly TestRevision[];
  readonly edits?: Edits;
}

export function updateOf(
  state: State,
  kept: readonly TestRevision[],
  { accepted = [], sent = [...kept, ...accepted], edits }: Update = {},
): SetManifestCommand {
  const manifest = bytesOf(
    edited(draftManifest(BOTH, 2), {
      'workloads/web/application': 'shop',
      'workloads/web/importedSecrets': ['a', 'b', 'c', 'd', 'e'],
      applications: applicationsOf(kept, accepted),
      ...edits,
    }),
  );
  return setManifest(state, manifest, {
    requestKey: requestKey(randomBytes(16)),
    approvals: BOTH.map((one) => approvalFor(state, manifest, one)),
    attachments: sent.length === 0 ? undefined : attachmentsOf(sent),
  });
}

/** @returns the kind of the result, or the code of a refusal */
export function run(state: State, command: Command): string {
  const { result } = applyNext(state, command);
  return result.kind === 'refused' ? result.code : result.kind;
}

export function update(...given: Parameters<typeof updateOf>): string {
  return run(given[0], updateOf(...given));
}

export function propose(state: State, action: ProposedAction, by: TestKey = owner): string {
  const approval = jwsApproval(by, contentOf(state, action, nodeCrypto));
  return run(state, {
    kind: 'approve',
    previousTransition: state.head,
    action,
    approval,
    timeMs: CLOCK_MS,
  });
}

export function stateWith(...kept: readonly TestRevision[]): State {
  const state = newState();
  useVersion(state);
  const result = update(state, kept);
  if (result !== 'manifest-set') throw new Error(result);
  return state;
}

export function valueOf(state: State, name: string): string | undefined {
  const { value } = state.secrets.get(name);
  return value && fromUtf8(value);
}
