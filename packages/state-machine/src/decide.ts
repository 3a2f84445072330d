/** Decodes a log entry, detects retries and calls the command's `decide`. Changes nothing. */
import { CodedError, fromHex, type Crypto, type Slices } from '@witan/core';
import { ManifestError } from '@witan/manifest';
import type { ParseManifest, ProposedAction, ValidatedManifest } from '@witan/manifest';
import type { DecideContext, Effect } from './state/command-type.ts';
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

/** A decoded command and its parsed manifest. Neither depends on the state. */
export interface ReadCommand {
  readonly command: Command;
  readonly manifest: ValidatedManifest;
}

/** Decodes a command and parses its manifest in slices. @returns undefined without a valid one */
export function* readAhead(
  bytes: Uint8Array,
  parse: ParseManifest,
): Slices<ReadCommand | undefined> {
  if (parse.slices === undefined) return undefined;
  try {
    const command = decodeCommand(bytes);
    const document = manifestIn(command);
    yield;
    return document && { command, manifest: yield* parse.slices(document) };
  } catch (error) {
    // `decideCommand` reports the same error as a result.
    if (!(error instanceof CodedError)) throw error;
    return undefined;
  }
}

/** Avoids hashing the document again. It is the decoder's private copy, so it cannot change. */
function reusing({ command, manifest }: ReadCommand, context: DecideContext): DecideContext {
  const document = manifestIn(command);
  const hash: Crypto['hash'] = (algorithm, ...parts) =>
    algorithm === 'sha256' && parts.length === 1 && parts[0] === document
      ? fromHex(manifest.digest)
      : context.crypto.hash(algorithm, ...parts);
  return {
    ...context,
    parse: (bytes) => (bytes === document ? manifest : context.parse(bytes)),
    crypto: { hash, verify: (check) => context.crypto.verify(check) },
  };
}

/** The manifest that a command, or a request for one, sets or proposes. */
export function manifestIn(command: {
  readonly kind: string;
  readonly manifest?: Uint8Array;
  readonly action?: ProposedAction;
}): Uint8Array | undefined {
  return command.action === undefined ? command.manifest : manifestIn(command.action);
}

/** @param read the result of `readAhead` for these bytes, if any */
export function decideCommand(
  bytes: Uint8Array,
  read: ReadCommand | undefined,
  requests: RequestTable,
  given: DecideContext,
): Decision {
  const context = read === undefined ? given : reusing(read, given);
  let command: Command;
  try {
    command = read?.command ?? decodeCommand(bytes);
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
