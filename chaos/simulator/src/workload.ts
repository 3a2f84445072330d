/**
 * Clients: read and write small registers at any process that they can reach, also at ones that
 * were replaced. What they saw becomes a history for the linearizability checker; what was
 * acknowledged is compared with the committed log at once (I3).
 */
import { ReplicaError } from '@witan/replica';
import type { KvInput, Operation } from './linearizability/history.ts';
import { check } from './cluster/invariants.ts';
import type { SimProcess } from './cluster/process.ts';
import type { SimRandom } from './random.ts';
import { encodeInput } from './cluster/register.ts';
import type { Costs } from './cluster/work.ts';
import type { World } from './cluster/world.ts';

const OPERATION_MS = 2_000;
const GIVE_UP_MS = 4_000;
const CLIENTS = 4;
const PAUSE_MS = 120;
/** Between operations on a large state, of which fewer must do for a longer time. */
const LONG_PAUSE_MS = 600;
/** Commands that come at once, now and then, so that replicas are behind with applying. */
export const BURST = 48;
const BURST_SHARE = 0.1;
/** Operations on one set of keys; then clients move on, so that histories stay short. */
const OPERATIONS_PER_ROUND = 48;
const KEYS = 3;

interface Pending {
  readonly client: number;
  readonly input: KvInput;
  readonly calledAt: number;
  returned?: { readonly at: number; readonly output: string };
  /** It is certain that it never took effect. */
  failed: boolean;
}

export class Workload {
  readonly #world: World;
  readonly #random: SimRandom;
  readonly #isBursty: boolean;
  readonly #pauseMs: number;
  readonly #history: Pending[] = [];
  acknowledged = 0;
  unknown = 0;
  #stopped = false;

  constructor(world: World, random: SimRandom, { isLarge, isBursty }: Costs) {
    this.#world = world;
    this.#random = random;
    this.#isBursty = isBursty;
    this.#pauseMs = isLarge ? LONG_PAUSE_MS : PAUSE_MS;
    for (let client = 0; client < CLIENTS; client += 1) this.#next(client);
  }

  get size(): number {
    return this.#history.length;
  }

  stop(): void {
    this.#stopped = true;
  }

  history(): readonly Operation<KvInput, string>[] {
    return this.#history.filter(({ failed }) => !failed);
  }

  #next(client: number): void {
    if (this.#stopped) return;
    this.#world.timeline.after(this.#random.exponential(this.#pauseMs), () => {
      this.#operate(client);
    });
  }

  #operate(client: number): void {
    const process = this.#random.pick(this.#world.live());
    const cluster = process?.replica.cluster;
    const isRead = this.#random.chance(0.4);
    const leaderId = cluster?.status().leaderId ?? 0;
    const leader = this.#random.chance(0.9) ? this.#world.byNodeId(leaderId) : process;
    const target = isRead ? process : leader;
    if (cluster === undefined || target?.alive !== true) {
      this.#next(client);
      return;
    }
    if (this.#isBursty && this.#random.chance(BURST_SHARE)) this.#burst(target);
    const { clusterId } = cluster;
    const round = Math.floor(this.#history.length / OPERATIONS_PER_ROUND);
    const key = `${clusterId.slice(0, 6)}/${round}/${this.#random.int(KEYS)}`;
    const value = `${this.#history.length},`;
    const kind = isRead ? 'get' : this.#random.pick(['append', 'append', 'put'] as const);
    const input: KvInput = kind === 'get' ? { kind, key } : { kind, key, value };
    const calledAt = this.#world.timeline.nextSequence();
    const operation: Pending = { client, input, calledAt, failed: false };
    this.#history.push(operation);
    this.#send(target, clusterId, operation, () => {
      this.#next(client);
    });
  }

  /** A request and its answer take a while on their way, and either may be lost. */
  #send(target: SimProcess, clusterId: string, operation: Pending, onEnd: () => void): void {
    const { timeline } = this.#world;
    let isOver = false;
    const end = (): void => {
      if (isOver) return;
      isOver = true;
      if (operation.returned === undefined && !operation.failed) this.unknown += 1;
      onEnd();
    };
    timeline.after(GIVE_UP_MS, end);
    timeline.after(this.#random.exponential(3), () => {
      target.enter(() => {
        void this.#run(target, clusterId, operation.input).then((result) => {
          if (this.#random.chance(0.03)) return;
          timeline.at(target.thread.freeAtMs + this.#random.exponential(3), () => {
            if (isOver) return;
            if (result.kind === 'failed') operation.failed = true;
            if (result.kind === 'done') {
              this.acknowledged += 1;
              const at = timeline.nextSequence();
              operation.returned = { at, output: result.output };
            }
            end();
          });
        });
      });
    });
  }

  async #run(
    target: SimProcess,
    clusterId: string,
    input: KvInput,
  ): Promise<
    { readonly kind: 'done'; readonly output: string } | { readonly kind: 'failed' | 'unknown' }
  > {
    const cluster = target.replica.cluster;
    if (cluster?.clusterId !== clusterId) return { kind: 'failed' };
    try {
      if (input.kind === 'get') {
        await cluster.engine.readBarrier({ timeoutMs: OPERATION_MS });
        if (!target.alive) return { kind: 'unknown' };
        return { kind: 'done', output: target.register.read(input.key) };
      }
      const { index } = await cluster.propose(encodeInput(input), true, OPERATION_MS);
      if (!target.alive) return { kind: 'unknown' };
      this.#world.guard(() => {
        const committed = this.#world.invariants.groups.get(clusterId)?.committed[index];
        check(committed !== undefined, 'ACKNOWLEDGED_IS_COMMITTED (I3)', { index });
      });
      return { kind: 'done', output: '' };
    } catch (error) {
      if (!(error instanceof ReplicaError)) {
        this.#world.options.onViolation(error);
        return { kind: 'unknown' };
      }
      const isRefused = error.code === 'REPLICA_NOT_LEADER' || error.code === 'REPLICA_BUSY';
      if (isRefused && input.kind !== 'get') this.#refused(clusterId, encodeInput(input));
      return { kind: isRefused ? 'failed' : 'unknown' };
    }
  }

  #refused(clusterId: string, command: Uint8Array): void {
    if (this.#world.options.seals) return;
    this.#world.guard(() => {
      this.#world.invariants.refused(clusterId, command);
    });
  }

  /** Nobody reads what these commands write. */
  #burst(target: SimProcess): void {
    // A paused process may be given several of them at one time.
    const number = this.#history.length;
    target.enter(() => {
      const { cluster } = target.replica;
      if (cluster === undefined) return;
      for (let count = 0; count < BURST; count += 1) {
        const value = `${number}/${count}`;
        const command = encodeInput({ kind: 'put', key: 'burst', value });
        cluster.propose(command, true, OPERATION_MS).catch((error: unknown) => {
          const isRefused = error instanceof ReplicaError && error.code === 'REPLICA_NOT_LEADER';
          if (isRefused) this.#refused(cluster.clusterId, command);
        });
      }
    });
  }
}
