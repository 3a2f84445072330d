/**
 * Snapshots on their way: both ends are those of the Coordinator, with their limits and retries.
 * Between them is a simulated line that keeps order, takes its time and breaks.
 */
import { create, type MessageInitShape } from '@bufbuild/protobuf';
import { originOf, sendSnapshot as startTransfer } from '@witan/coordinator/testing';
import {
  SendSnapshotRequestSchema,
  SendSnapshotResponseSchema,
  type SendSnapshotRequest,
  type SendSnapshotResponse,
} from '@witan/protocol';
import type { SnapshotParcel, SnapshotTransfer } from '@witan/replica';
import { PublicError, RemoteError, type CallContext, type ResponseStream } from '@witan/transport';
import { check } from './invariants.ts';
import { Pipe } from './pipe.ts';
import type { SimProcess } from './process.ts';
import type { World } from './world.ts';

const MESSAGE_MS = 2;
const SNAPSHOT_MS = 20;
/** A line to somebody who is silent for so long is given up. */
const SILENT_MS = 4_000;
/** For so long at most a replica has no room for what somebody goes on offering. */
const REFUSED_MS = 5_000;

type Request = MessageInitShape<typeof SendSnapshotRequestSchema>;

/** Sends one, for as long as its sender wants. */
export function sendSnapshot(
  world: World,
  from: SimProcess,
  to: SimProcess | undefined,
  parcel: SnapshotParcel,
): SnapshotTransfer {
  const { cluster } = from.replica;
  if (cluster === undefined) {
    return { finished: Promise.resolve('failed'), cancel: () => undefined };
  }
  return startTransfer({
    parcel,
    origin: originOf(from.self, cluster),
    scheduler: from,
    onBroken: () => undefined,
    open: (requests) => {
      const isThere = from.called() && to?.alive === true && !world.network.isCut(from, to);
      if (!isThere) return Promise.reject(new Error('there is no way'));
      return Promise.resolve(new Call(world, from, to).start(requests));
    },
  });
}

/** One stream of one transfer. */
class Call {
  readonly #world: World;
  readonly #from: SimProcess;
  readonly #to: SimProcess;
  readonly #requests = new Pipe<SendSnapshotRequest>();
  readonly #responses = new Pipe<SendSnapshotResponse>();
  /** When the last message will have arrived, there and back. */
  readonly #arrivalMs = new Map<SimProcess, number>();

  constructor(world: World, from: SimProcess, to: SimProcess) {
    this.#world = world;
    this.#from = from;
    this.#to = to;
  }

  start(requests: AsyncIterable<Request>): ResponseStream<SendSnapshotResponse> {
    this.#ask(requests).catch(() => {
      this.#break('the sender has ended it');
    });
    this.#answer().catch((error: unknown) => {
      this.#refuse(error);
    });
    return {
      cancel: () => {
        this.#break('cancelled');
      },
      [Symbol.asyncIterator]: () => this.#responses[Symbol.asyncIterator](),
    };
  }

  async #ask(requests: AsyncIterable<Request>): Promise<void> {
    for await (const init of requests) {
      const request = create(SendSnapshotRequestSchema, init);
      const isState = request.chunk.byteLength > 0;
      if (isState && this.#world.isInterrupted(this.#from, this.#to))
        throw new Error('interrupted');
      const meanMs = isState ? SNAPSHOT_MS : MESSAGE_MS;
      const delayMs = (isState ? this.#from.work.travelMs : 0) + this.#delayMs(meanMs);
      this.#carry(this.#from, this.#to, delayMs, () => {
        this.#requests.push(request);
      });
    }
  }

  async #answer(): Promise<void> {
    // Nothing else of its context is looked at.
    const context = { peer: { spkiSha256: this.#from.self.incarnation } };
    for await (const init of this.#to.streams.sendSnapshot(
      this.#requests,
      context as unknown as CallContext<unknown>,
    )) {
      this.#to.refusals.delete(this.#from);
      const response = create(SendSnapshotResponseSchema, init);
      this.#carry(this.#to, this.#from, this.#delayMs(MESSAGE_MS), () => {
        this.#responses.push(response);
      });
    }
  }

  #refuse(error: unknown): void {
    if (this.#requests.isOver) return;
    if (!(error instanceof PublicError)) {
      this.#world.options.onViolation(error);
      return;
    }
    if (error.code === 'TOO_MANY_SNAPSHOTS') this.#noRoom();
    this.#carry(this.#to, this.#from, this.#delayMs(MESSAGE_MS), () => {
      this.#responses.end(new RemoteError(error.status, { code: error.code, fields: {} }));
    });
  }

  /** Whoever needs the state must take it from the one who leads now. */
  #noRoom(): void {
    const { nowMs } = this.#world.timeline;
    const known = this.#to.refusals.get(this.#from);
    const isRepeated = known !== undefined && nowMs - known.lastMs < SILENT_MS;
    const sinceMs = isRepeated ? known.sinceMs : nowMs;
    this.#to.refusals.set(this.#from, { sinceMs, lastMs: nowMs });
    const forMs = Math.round(nowMs - sinceMs);
    this.#world.guard(() => {
      check(forMs < REFUSED_MS, 'SNAPSHOT_FINDS_ROOM', { slot: this.#to.slot, forMs });
    });
  }

  #delayMs(meanMs: number): number {
    return 0.5 + this.#world.diskRandom.exponential(meanMs);
  }

  #carry(from: SimProcess, to: SimProcess, delayMs: number, arrive: () => void): void {
    const { timeline, network, diskRandom } = this.#world;
    const atMs = Math.max(this.#arrivalMs.get(to) ?? 0, from.thread.freeAtMs + delayMs);
    this.#arrivalMs.set(to, atMs);
    timeline.at(atMs, () => {
      const isLost = diskRandom.chance(network.noise.loss);
      if (isLost || !from.alive || !to.alive || network.isCut(from, to)) {
        this.#break('the line has broken');
        return;
      }
      if (to.paused) {
        timeline.after(SILENT_MS, () => {
          if (to.paused) this.#break('the line is silent');
        });
      }
      to.enter(arrive);
    });
  }

  #break(reason: string): void {
    const error = new Error(reason);
    this.#requests.end(error);
    this.#responses.end(error);
  }
}
