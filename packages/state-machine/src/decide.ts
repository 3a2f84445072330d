/** Decodes a log entry, detects retries and calls the command's `decide`. Changes nothing. */
import { CodedError, type Slices } from '@witan/core';
import { ManifestError, type ParseManifest, type ProposedAction } from '@witan/manifest';
import type { DecideContext, Effect } from './state/commands/command-type.ts';
import { decodeCommand, requestDigest, typeOf, type Command } from './state/commands/commands.ts';
import { StateMachineError } from './errors.ts';
import { refused } from './state/refusals.ts';
import type { RequestEntry, RequestTable } from './state/tables/request-table.ts';
import type { CommandResult } from './state/results.ts';

/** The effect of one log entry. */
export interface Decision extends Effect<CommandResult> {
  /** Present if the command has a request key. */
  readonly request?: Pick<RequestEntry, 'key' | 'digest'>;
  /** True if `result` is the stored result of an earlier attempt. */
  readonly repeated?: boolean;
}

/** Parses a command's manifest in slices, so that `decideCommand` finds it in the cache. */
export function* readAhead(bytes: Uint8Array, parse: ParseManifest): Slices {
  if (parse.slices === undefined) return;
  try {
    const manifest = manifestIn(decodeCommand(bytes));
    yield;
    if (manifest !== undefined) yield* parse.slices(manifest);
  } catch (error) {
    // `decideCommand` reports the same error as a result.
    if (!(error instanceof CodedError)) throw error;
  }
}

/** The manifest that a command, or a request for one, sets or proposes. */
export function manifestIn(command: {
  readonly kind: string;
  readonly manifest?: Uint8Array;
  readonly action?: ProposedAction;
}): Uint8Array | undefined {
  return command.action === undefined ? command.manifest : manifestIn(command.action);
}

export function decideCommand(
  bytes: Uint8Array,
  requests: RequestTable,
  context: DecideContext,
): Decision {
  let command: Command;
  try {
    command = decodeCommand(bytes);
  } catch (error) {
    if (!(error instanceof StateMachineError)) throw error;
    const reason = String(error.fields['found'] ?? error.code);
    return { result: { kind: 'malformed', code: 'COMMAND_MALFORMED', reason } };
  }
  if (!('requestKey' in command)) return effectOf(command, context);
  const request = { key: command.requestKey, digest: requestDigest(command, context.crypto) };
  const earlier = requests.get(request.key);
  if (earlier === undefined) return { ...effectOf(command, context), request };
  const repeated = earlier.digest === request.digest;
  return { result: repeated ? earlier.result : { kind: 'key-reused' }, request, repeated };
}

function effectOf(command: Command, context: DecideContext): Effect<CommandResult> {
  try {
    const outcome = typeOf(command).decide(command, context);
    return 'kind' in outcome ? { result: outcome } : outcome;
  } catch (error) {
    if (!(error instanceof ManifestError)) throw error;
    const { path, expected, found } = error.fields;
    return { result: refused(error.code, path, expected, found) };
  }
}
