/**
 * Sends Raft messages in three independent lanes: heartbeats, votes and acknowledgements; appends,
 * which must stay in order; and snapshots.
 */
import { encodeMessage, type Message, type NodeId, type Snapshot } from 'raft-ts';
import type { Lane, MessageSink, SnapshotOutcome, SnapshotTransfer } from './message-sink.ts';

/** Dependencies of `MessageSender`. */
export interface MessageSenderOptions {
  readonly sink: MessageSink;
  /** Called when a node is unreachable. */
  readonly onUnreachable: (to: NodeId) => void;
  /** Called once for each MsgSnap, when the transfer has completed or failed. */
  readonly onSnapshotSent: (to: NodeId, arrived: boolean) => void;
}

const NO_STATE = new Uint8Array(0);

/** Batches messages by receiver and lane. */
export class MessageSender {
  readonly #options: MessageSenderOptions;
  readonly #waiting = new Map<NodeId, Record<Lane, Uint8Array[]>>();
  readonly #transfers = new Map<NodeId, SnapshotTransfer>();

  constructor(options: MessageSenderOptions) {
    this.#options = options;
  }

  /** Buffers a message until `flush`. A snapshot is sent immediately. */
  post(message: Message): void {
    const { to, snapshot } = message;
    if (snapshot !== undefined) {
      this.#sendSnapshot(message, snapshot);
      return;
    }
    let lanes = this.#waiting.get(to);
    if (lanes === undefined) {
      lanes = { urgent: [], bulk: [] };
      this.#waiting.set(to, lanes);
    }
    lanes[laneOf(message)].push(encodeMessage(message));
  }

  /** Sends what was posted, one batch for each lane. */
  flush(): void {
    if (this.#waiting.size === 0) return;
    for (const [to, lanes] of this.#waiting) {
      const sent = [this.#send(to, lanes, 'urgent'), this.#send(to, lanes, 'bulk')];
      if (sent.includes(false)) this.#options.onUnreachable(to);
    }
    this.#waiting.clear();
  }

  /** Cancels all transfers: only a leader's snapshots are useful. */
  cancelSnapshots(): void {
    for (const transfer of this.#transfers.values()) transfer.cancel();
    this.#transfers.clear();
  }

  #send(to: NodeId, lanes: Record<Lane, Uint8Array[]>, lane: Lane): boolean {
    return lanes[lane].length === 0 || this.#options.sink.send(to, lanes[lane], lane);
  }

  /** Sends the state separately from its message, to avoid copying or encoding all of it. */
  #sendSnapshot(message: Message, snapshot: Snapshot): void {
    const { to } = message;
    const bare = encodeMessage({ ...message, snapshot: { ...snapshot, data: NO_STATE } });
    this.#transfers.get(to)?.cancel();
    const parcel = { message: bare, state: snapshot.data };
    const transfer = this.#options.sink.sendSnapshot(to, parcel);
    this.#transfers.set(to, transfer);
    const report = (outcome: SnapshotOutcome): void => {
      // Ignore the result of a cancelled transfer: another one may have replaced it.
      if (this.#transfers.get(to) !== transfer) return;
      this.#transfers.delete(to);
      this.#options.onSnapshotSent(to, outcome === 'arrived');
    };
    transfer.finished.then(report, () => {
      report('failed');
    });
  }
}

/** Appends, including empty ones, must stay in order. Other messages need no ordering. */
function laneOf({ type }: Message): Lane {
  return type === 'MsgApp' || type === 'MsgProp' ? 'bulk' : 'urgent';
}
