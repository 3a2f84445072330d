/** The interface that each replicated command implements. See docs/development/extending.md. */
import type { CanonicalWriter, Codec, Crypto, field, UnixMillis } from '@witan/core';
import type {
  Attached,
  LeafEvent,
  ParseManifest,
  ProposedAction,
  RotationStep,
} from '@witan/manifest';
import type { UnrenewedCertificates } from './tables/unrenewed-certificates.ts';
import type { Parts } from './parts.ts';
import type { Failure } from './results.ts';
import type { AnySection } from '../encoding/sections.ts';
import type { ApplyResult, StateView } from './view.ts';
import type { SecretTable } from './tables/secret-table.ts';
import type { VolumeTable } from './tables/volume-table.ts';

/** The definition of one kind of command. Tags and encodings never change after a release. */
export interface CommandType<Command, Result> {
  /** Identifies the command in the log. */
  readonly tag: number;
  /** Returns the state version that all members need before a leader may propose the command. */
  since(command: VersionedFields): number;
  readonly codec: Codec<Command>;
  readonly result: ResultType<Result>;
  /** The snapshot section that holds this command's own state, if it has any. */
  readonly section?: AnySection;
  /**
   * Validates the command against the state. Must be deterministic and must not change anything,
   * because leaders also call it as a dry run.
   *
   * @throws ManifestError, which becomes a refusal with the same code
   */
  decide(command: Command, context: DecideContext): Failure | Effect<Result>;
}

/** A command with a request key. A retry under the same key returns the first result. */
export interface KeyedCommandType<Command, Result> extends CommandType<Command, Result> {
  readonly result: Required<ResultType<Result>>;
  /** Writes the fields that the client chose, which identify the request across retries. */
  writeRequest(writer: CanonicalWriter, command: Command, crypto: Crypto): void;
}

/** The definition of one kind of result. */
export interface ResultType<Result> {
  /** Identifies the result in snapshots. Only results with a tag are stored for retries. */
  readonly tag?: number;
  readonly codec: field.Variant<Result>;
}

/** The fields of a command or operation that affect which state version it needs. */
export interface VersionedFields extends Attached {
  readonly step?: RotationStep;
  readonly action?: ProposedAction;
  /** The `stateVersion` of the manifest that the command carries. */
  readonly manifestVersion?: number;
}

/** The read-only inputs of `decide`. They are the same on every replica. */
export interface DecideContext extends Pick<Parts, 'proposals' | 'issued'> {
  readonly view: StateView;
  /** Log index of the command. */
  readonly index: number;
  readonly parse: ParseManifest;
  readonly crypto: Crypto;
}

/** The state that `Effect.apply` may change. */
export interface MutableState extends Omit<Parts, 'appliedIndex' | 'log' | 'requests'> {
  readonly volumes: VolumeTable;
  readonly secrets: SecretTable;
  readonly unrenewed: UnrenewedCertificates;
  /** The highest state version that this replica supports. */
  readonly stateVersion: number;
}

/** The result and state change of an accepted command. */
export interface Effect<Result> {
  readonly result: Result;
  /** Changes the state. Must not fail: all checks belong in `decide`. */
  apply?(state: MutableState): void;
  /** Returns the audit log entries. Called after `apply`. */
  audit?(): { readonly timeMs: UnixMillis; readonly events: readonly LeafEvent[] };
  /** Tells the replica to switch to new keys. */
  readonly keys?: Pick<ApplyResult, 'rekeys' | 'isSeedNew'>;
}
