/**
 * Command results. A retry must get the first result again, so results are part of the replicated
 * state: plain data with size limits and a canonical encoding. Each command defines its own success
 * result; this file defines the failures.
 */
import { badValue, field, type CanonicalWriter, type Codec, type Generation } from '@witan/core';
import type { ResultType } from './command-type.ts';
import { COMMAND_TYPES, type Success } from './commands/commands.ts';
import { ISSUED_IDENTITY, type IssuedIdentity } from './tables/issued-record.ts';
import * as limits from '../limits.ts';
import { PREPARATION_CODES, type Conflict, type RefusalCode, type Refused } from './refusals.ts';

export type { IssuedIdentity };

/** The reason why a command changed nothing. */
export type Failure =
  | Conflict
  | Refused
  /** The evidence was appraised against manifest `found`, but `expected` is active. */
  | { readonly kind: 'stale-generation'; readonly expected: Generation; readonly found: Generation }
  | { readonly kind: 'unknown-workload'; readonly workload: string }
  /** The request key was already used for a different request. */
  | { readonly kind: 'key-reused' }
  /** Another certificate has this serial number. The leader must choose a new one. */
  | { readonly kind: 'serial-taken'; readonly serial: string }
  /** The table of certificates is full until some of them expire. */
  | { readonly kind: 'issued-full'; readonly expected: number }
  /** The bytes do not encode a command. */
  | { readonly kind: 'malformed'; readonly code: 'COMMAND_MALFORMED'; readonly reason: string };

/** The result of any command. Contains no binary data, because replicas forward it as JSON. */
export type CommandResult = Success | Failure;

/** UTF-8 needs at most three bytes for each UTF-16 code unit. */
const text = field.text(3 * limits.RESULT_TEXT_CHARACTERS_MAX);

/** Accepts unknown codes, because an older or newer build may have stored them. */
const code = field.checked(field.text(64), (found) => {
  if (!/^[A-Z][A-Z0-9_]{0,63}$/.test(found)) throw badValue('a malformed refusal code');
  return found as RefusalCode;
});

type Of<Kind> = Extract<Failure, { kind: Kind }>;

const { digest, generationNumber, variant } = field;
const SUCCESSES = COMMAND_TYPES.map(({ result }) => result);

/** The definitions of all results. */
export const RESULT_TYPES: readonly ResultType<CommandResult>[] = [
  ...SUCCESSES,
  { tag: 2, codec: variant<Conflict>('conflict', { expected: digest, found: digest }) },
  { tag: 3, codec: variant<Refused>('refused', { code, path: text, expected: text, found: text }) },
  ...[
    variant<Of<'stale-generation'>>('stale-generation', {
      expected: generationNumber,
      found: generationNumber,
    }),
    variant<Of<'unknown-workload'>>('unknown-workload', { workload: text }),
    variant<Of<'key-reused'>>('key-reused', {}),
    variant<Of<'serial-taken'>>('serial-taken', { serial: text }),
    variant<Of<'issued-full'>>('issued-full', { expected: field.u64 }),
    variant<Of<'malformed'>>('malformed', {
      code: field.constant('COMMAND_MALFORMED'),
      reason: text,
    }),
  ].map((codec) => ({ codec })),
];

function typeOf({ kind }: CommandResult): ResultType<CommandResult> | undefined {
  return RESULT_TYPES.find(({ codec }) => codec.kind === kind);
}

/** Returns true if a retry under the same request key gets this result instead of a new one. */
export function isRemembered(result: CommandResult): boolean {
  if (result.kind === 'refused') return !PREPARATION_CODES.some((one) => one === result.code);
  return typeOf(result)?.tag !== undefined;
}

/** Returns true if a command with this dry-run result belongs in the log. */
export function isAccepted(result: CommandResult): boolean {
  if ('isNew' in result) return result.isNew;
  return SUCCESSES.some(({ codec }) => codec.kind === result.kind);
}

/** Checks the kind and field types of a result that another replica sent as JSON. */
export function isResult(value: unknown): value is CommandResult {
  return RESULT_TYPES.some(({ codec }) => codec.isJson?.(value) === true);
}

/** The encoding of the results for which `isRemembered` is true. */
export const STORED_RESULT: Codec<CommandResult> = field.union(RESULT_TYPES, () =>
  badValue('an unknown kind of result'),
);

/** Appends the record of an issued certificate. */
export function writeIssued(writer: CanonicalWriter, record: IssuedIdentity): void {
  ISSUED_IDENTITY.write(writer, record);
}
