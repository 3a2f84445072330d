/** The engine's limits and timeouts. */

/** Limits and timeouts of an engine. */
export interface EngineTuning {
  /** One tick of Raft's clock, in milliseconds. */
  readonly tickMs: number;
  /** Ticks between heartbeats. Default 2: 100 ms. */
  readonly heartbeatTicks: number;
  /**
   * Minimum election timeout, in ticks. Without a leader the timeout is random, up to twice this
   * value; with one, see `followerTimeoutTicks`.
   */
  readonly electionTicks: number;
  /** Largest batch of entries in one message, in bytes. */
  readonly appendBytesMax: number;
  /** Largest uncommitted tail of a leader, in bytes; above it proposals get REPLICA_BUSY. */
  readonly uncommittedBytesMax: number;
  /** Maximum number of in-flight appends to one follower. */
  readonly inflightMessagesMax: number;
  /** Maximum bytes of in-flight appends to one follower; at least `appendBytesMax`. */
  readonly inflightBytesMax: number;
  /** Largest message accepted from a peer, in bytes; the state of a snapshot travels beside it. */
  readonly messageBytesMax: number;
  /** Entries between snapshots, at most. */
  readonly snapshotEntries: number;
  /** Approximate bytes of commands between snapshots. Bounds the size of the log on disk. */
  readonly snapshotBytes: number;
  /** Entries kept in memory for followers that lag a little; up to twice as many are. */
  readonly keepEntries: number;
  /** The same in bytes of commands: whichever is reached first. */
  readonly keepBytes: number;
  /** Time that a commit index waits to piggyback on entries, in milliseconds; 0 disables it. */
  readonly commitLingerMs: number;
  /** A read round without an answer is repeated, under a new id, after this many milliseconds. */
  readonly readRetryMs: number;
  /** Requests waiting at one replica, of each kind. */
  readonly waitersMax: number;
}

/**
 * An election starts 600 ms after the leader's last message; etcd's default is 1000 to 2000 ms. A
 * crashed process is detected sooner (leader-watch.ts). All replicas of a cluster must use the same
 * times.
 */
export const DEFAULT_TUNING: EngineTuning = {
  tickMs: 50,
  heartbeatTicks: 2,
  electionTicks: 8,
  appendBytesMax: 1024 * 1024,
  uncommittedBytesMax: 64 * 1024 * 1024,
  inflightMessagesMax: 256,
  inflightBytesMax: 16 * 1024 * 1024,
  messageBytesMax: 256 * 1024 * 1024,
  snapshotEntries: 100_000,
  snapshotBytes: 32 * 1024 * 1024,
  keepEntries: 10_000,
  keepBytes: 16 * 1024 * 1024,
  commitLingerMs: 10,
  readRetryMs: 250,
  waitersMax: 10_000,
};
