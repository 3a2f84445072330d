/**
 * The table of replicated commands. The leader proposes a command and every replica applies it.
 * Anything that needs a clock, random numbers or private keys is computed by the leader and stored
 * in the command. To add a command, see docs/development/extending.md.
 */
import {
  badValue,
  CanonicalWriter,
  field,
  sha256Hex,
  toHex,
  type Crypto,
  type Sha256Hex,
} from '@witan/core';
import { ATTACHMENTS } from '@witan/manifest';
import {
  APPROVE,
  type ApprovalRecorded,
  type ApproveCode,
  type ApproveCommand,
} from './approve.ts';
import { decodeWith } from '../../encoding/codec.ts';
import type { CommandType, KeyedCommandType, VersionedFields } from '../command-type.ts';
import {
  ISSUE_CERTIFICATE,
  type IssueCertificateCommand,
  type Issued,
} from './issue-certificate.ts';
import { COMMAND_BYTES_MAX } from '../../limits.ts';
import { PURGE, type PurgeCode, type PurgeCommand, type Purged } from './purge.ts';
import { ROTATE, type RotateCode, type RotateCommand, type Rotated } from './rotate.ts';
import {
  SEED_CANDIDATE,
  type CandidateRecorded,
  type SeedCandidateCode,
  type SeedCandidateCommand,
} from './seed-candidate.ts';
import {
  SET_MANIFEST,
  type ManifestSet,
  type SetManifestCode,
  type SetManifestCommand,
} from './set-manifest.ts';
import {
  CHANGE_SLOTS,
  type ChangeSlotsCode,
  type ChangeSlotsCommand,
  type SlotsChanged,
} from './change-slots.ts';
import {
  CREATE_TRANSIT_KEY,
  type CreateTransitKeyCommand,
  type TransitKeyCode,
  type TransitKeyStored,
} from './transit-keys.ts';
import {
  USE_PROCESSOR_KEY,
  type ProcessorKeyRecorded,
  type UseProcessorKeyCommand,
} from './use-processor-key.ts';
import { USE_VERSION, type UseVersionCommand, type VersionInUse } from './versions.ts';
import {
  CHANGE_VOLUME,
  type ChangeVolumeCode,
  type ChangeVolumeCommand,
  type VolumeChanged,
} from './change-volume.ts';
import {
  CHANGE_SECRETS,
  type ChangeSecretsCode,
  type ChangeSecretsCommand,
  type SecretsChanged,
} from './change-secrets.ts';
import {
  GRANT_READ,
  type GrantReadCode,
  type GrantReadCommand,
  type ReadGranted,
} from './grant-read.ts';
import {
  RECORD_ACCESS,
  type AccessRecorded,
  type RecordAccessCode,
  type RecordAccessCommand,
} from './record-access.ts';
import type { VolumeCode } from '../tables/volume-record.ts';
import { USE_VOLUME, type UseVolumeCommand, type VolumeUsed } from './use-volume.ts';
import {
  WITHDRAW,
  type ApprovalWithdrawn,
  type WithdrawCode,
  type WithdrawCommand,
} from './withdraw.ts';
import type { RequestKey } from '../../encoding/request-key.ts';

export type { SeedParts } from './rotate.ts';
export type {
  ApproveCommand,
  ChangeSlotsCommand,
  IssueCertificateCommand,
  RotateCommand,
  SetManifestCommand,
  UseVersionCommand,
  WithdrawCommand,
};

/**
 * The highest state version that this build supports. Raise it by one when you add a command or
 * change the effect of one. Replicas of different builds must reach the same state, so a leader
 * proposes a command only when every member supports its version; after that, older replicas cannot
 * join (docs/development/decisions.md). A new cluster starts at version 0.
 */
export const STATE_VERSION: number = 5;

/** Changes nothing. It is its own result. */
export interface NoopCommand {
  readonly kind: 'noop';
}

const noop = field.variant<NoopCommand>('noop', {});
const NOOP: CommandType<NoopCommand, NoopCommand> = {
  tag: 0,
  since: () => 0,
  codec: noop,
  result: { codec: noop },
  decide: (result) => ({ result }),
};

/** Any log entry other than a membership change. */
export type Command =
  | NoopCommand
  | SetManifestCommand
  | IssueCertificateCommand
  | ChangeSlotsCommand
  | RotateCommand
  | ApproveCommand
  | WithdrawCommand
  | UseVersionCommand
  | CreateTransitKeyCommand
  | SeedCandidateCommand
  | UseProcessorKeyCommand
  | UseVolumeCommand
  | ChangeVolumeCommand
  | ChangeSecretsCommand
  | GrantReadCommand
  | PurgeCommand
  | RecordAccessCommand;

/** The result of an accepted command. */
export type Success =
  | NoopCommand
  | ManifestSet
  | Issued
  | SlotsChanged
  | Rotated
  | ApprovalRecorded
  | ApprovalWithdrawn
  | VersionInUse
  | TransitKeyStored
  | CandidateRecorded
  | ProcessorKeyRecorded
  | VolumeUsed
  | VolumeChanged
  | SecretsChanged
  | ReadGranted
  | Purged
  | AccessRecorded;

/** Refusal codes that are specific to one command. */
export type CommandCode =
  | SetManifestCode
  | ChangeSlotsCode
  | RotateCode
  | ApproveCode
  | WithdrawCode
  | TransitKeyCode
  | SeedCandidateCode
  | VolumeCode
  | ChangeVolumeCode
  | ChangeSecretsCode
  | GrantReadCode
  | PurgeCode
  | RecordAccessCode;

const COMMANDS: { readonly [One in Command as One['kind']]: TypeOf<One> } = {
  noop: NOOP,
  'set-manifest': SET_MANIFEST,
  'issue-certificate': ISSUE_CERTIFICATE,
  'change-slots': CHANGE_SLOTS,
  rotate: ROTATE,
  approve: APPROVE,
  withdraw: WITHDRAW,
  'use-version': USE_VERSION,
  'create-transit-key': CREATE_TRANSIT_KEY,
  'seed-candidate': SEED_CANDIDATE,
  'use-processor-key': USE_PROCESSOR_KEY,
  'use-volume': USE_VOLUME,
  'change-volume': CHANGE_VOLUME,
  'change-secrets': CHANGE_SECRETS,
  'grant-read': GRANT_READ,
  purge: PURGE,
  'record-access': RECORD_ACCESS,
};

const PLAIN_KINDS = [
  'change-slots',
  'withdraw',
  'create-transit-key',
  'use-processor-key',
  'use-volume',
  'change-volume',
  'change-secrets',
  'grant-read',
  'purge',
  'record-access',
] as const;

/** A command to which the leader adds only `timeMs`. It needs no code in the leader. */
export type PlainCommand = Extract<Command, { kind: (typeof PLAIN_KINDS)[number] }>;

/** A command that a client may retry under the same request key. */
export type KeyedCommand = Extract<Command, { requestKey: RequestKey }>;

type TypeOf<One> = One extends KeyedCommand
  ? KeyedCommandType<One, Success>
  : CommandType<One, Success>;

/** The definitions of all commands. */
export const COMMAND_TYPES: readonly CommandType<Command, Success>[] = Object.values(COMMANDS);

/** Released commands with a field of state version 5. */
export const EXTENDED_COMMANDS: readonly field.Member<Command>[] = [
  field.extension(14, { ...SET_MANIFEST.codec, kind: 'set-manifest' }, 'attachments', ATTACHMENTS),
  field.extension(
    15,
    { ...ISSUE_CERTIFICATE.codec, kind: 'issue-certificate' },
    'initdata',
    field.text(128),
  ),
];

const COMMAND_LABEL = 'witan/command/v1';
const COMMAND = field.union<Command>(
  [
    ...EXTENDED_COMMANDS,
    ...Object.entries<CommandType<Command, Success>>(COMMANDS).map(([kind, { tag, codec }]) => ({
      tag,
      codec: { ...codec, kind },
    })),
  ],
  () => badValue('another kind of command'),
);

/** Looks up the definition of a command. */
export function typeOf({ kind }: Pick<Command, 'kind'>): CommandType<Command, Success> {
  return COMMANDS[kind];
}

/** Returns true if the leader adds only the time to this command. */
export function isPlain(command: Command): command is PlainCommand {
  return PLAIN_KINDS.some((kind) => kind === command.kind);
}

/** Returns the state version that every member needs before the command may be proposed. */
export function versionNeeded(command: Pick<Command, 'kind'> & VersionedFields): number {
  return typeOf(command).since(command);
}

/** Returns the canonical encoding of a command. */
export function encodeCommand(command: Command): Uint8Array {
  const writer = new CanonicalWriter().text(COMMAND_LABEL);
  COMMAND.write(writer, command);
  return writer.finish();
}

/** @throws StateMachineError COMMAND_MALFORMED */
export function decodeCommand(bytes: Uint8Array): Command {
  return decodeWith('COMMAND_MALFORMED', bytes, COMMAND_BYTES_MAX, (reader) => {
    if (reader.text(64) !== COMMAND_LABEL) throw badValue('another label');
    return COMMAND.read(reader);
  });
}

/**
 * Hashes the fields that the client chose. A retry may reach another leader, which sets its own
 * time, serial number and signature, and a workload attests again with a new nonce. None of these
 * changes the digest.
 */
export function requestDigest(command: KeyedCommand, crypto: Crypto): Sha256Hex {
  const type: KeyedCommandType<KeyedCommand, Success> = COMMANDS[command.kind];
  const writer = new CanonicalWriter().text('witan/request/v1').u8(type.tag);
  type.writeRequest(writer, command, crypto);
  return sha256Hex(toHex(crypto.hash('sha256', writer.finish())));
}
