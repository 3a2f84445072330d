/**
 * The one error class of this package. Codes are API: they are documented and never
 * reused. Assertions live here too, because this package imports nothing.
 */

const ERRORS = {
  RAFT_CODEC_LIMIT_EXCEEDED:
    "encoding is larger than allowed; refuse the sender's message or raise the limit on both sides",
  RAFT_CODEC_MALFORMED: 'bytes are not the canonical encoding of the expected value',
  RAFT_CODEC_TRAILING_BYTES: 'bytes follow the encoding',
  RAFT_CODEC_TRUNCATED: 'encoding ends too early',
  RAFT_CODEC_VERSION_UNKNOWN: 'encoding has an unknown version; upgrade the reader',
  RAFT_COMPACTED: 'entry is no longer in the log; use the snapshot instead',
  RAFT_CONFIG_INVALID: 'configuration is invalid; correct the named field',
  RAFT_CONF_CHANGE_INVALID:
    'a membership change cannot be applied to the present membership; propose another one',
  RAFT_LOCAL_MESSAGE: 'message is only for use within a process; drop it',
  RAFT_MESSAGE_INVALID:
    "a peer sent a message that contradicts itself or this node's log; drop it and suspect the peer",
  RAFT_NODE_ID_INVALID: 'not a node id; use an integer from 1 to NODE_ID_MAX',
  RAFT_PEER_NOT_FOUND: 'response from a node that is not a member; drop it',
  RAFT_PROPOSAL_DROPPED: 'proposal was dropped; retry later',
  RAFT_READ_INDEX_DROPPED:
    'the read was dropped (no leader, or too many pending reads); retry later',
  RAFT_SNAPSHOT_OUT_OF_DATE: 'a newer snapshot is present; ignore it',
  RAFT_SNAPSHOT_TEMPORARILY_UNAVAILABLE: 'snapshot is being made',
  RAFT_STORAGE_INVALID: 'stored state contradicts the stored log',
  RAFT_UNAVAILABLE: 'entry is not in the log',
} as const;

/** Error codes of this package. */
export type RaftErrorCode = keyof typeof ERRORS;

/** Details of an error; never a secret. */
export type RaftErrorFields = Readonly<Record<string, string | number | boolean>>;

/** Thrown for everything that a caller or a peer can cause. */
export class RaftError extends Error {
  override readonly name: string = 'RaftError';
  readonly code: RaftErrorCode;
  readonly fields: RaftErrorFields;

  /**
   * @param message constant text; variable values belong in `fields`
   * @param cause the underlying error, if any
   */
  constructor(
    code: RaftErrorCode,
    message: string = ERRORS[code],
    fields: RaftErrorFields = {},
    cause?: unknown,
  ) {
    super(message, cause === undefined ? undefined : { cause });
    this.code = code;
    this.fields = fields;
  }
}

/** Indicates a bug, or storage that broke its contract. The process must exit. */
export class RaftInvariantViolation extends Error {
  override readonly name: string = 'RaftInvariantViolation';
}

/**
 * States an invariant of this code. Never used on values that a peer chose.
 * @throws RaftInvariantViolation when the condition is false
 */
export function assert(condition: boolean, invariant: string): asserts condition {
  if (!condition) throw new RaftInvariantViolation(`invariant violated: ${invariant}`);
}

/** Marks a branch that the type system has ruled out. */
export function unreachable(value: never): never {
  throw new RaftInvariantViolation(`unreachable value: ${String(value)}`);
}
