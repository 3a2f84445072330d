/** One scenario at work: it injects and heals faults, and notes what happened when. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { ReplicaStatus } from '@witan/client';
import { allServe } from '@witan/devcluster';
import type { SimRandom } from '@witan/simulator';
import { clockMs } from './operation.ts';
import type { CheckResult, FaultSpan, LeaderSpan } from './report/run-report.ts';
import type { OnEvent } from './report/events.ts';
import type { ScenarioContext, Fault } from './scenario.ts';
import { leaderOf, type ClusterFixture } from './fixture/fixture.ts';
import type { Work } from './work/work.ts';

/** Far more than a cluster needs, for machines that do much else. */
const WHOLE_MS = 90_000;
const POLL_MS = 50;
const LEADER_POLL_MS = 400;

/** What a scenario runner is made of. */
export interface ScenarioRunnerOptions extends Pick<
  ScenarioContext,
  'fixture' | 'work' | 'random'
> {
  /** When the scenario began, by `clockMs`. */
  readonly startedMs: number;
  readonly onEvent: OnEvent;
  readonly signal: AbortSignal;
  /** A claim whose failure ends the scenario. */
  readonly stopAt?: string | undefined;
}

export class ScenarioRunner implements ScenarioContext {
  readonly fixture: ClusterFixture;
  readonly work: Work;
  readonly random: SimRandom;
  /** In the order of their ends, in milliseconds since the scenario began. */
  readonly faults: FaultSpan[] = [];
  readonly leaders: LeaderSpan[] = [];
  readonly claims: CheckResult[] = [];
  readonly #parts: ScenarioRunnerOptions;
  /** Faults that last. */
  #open = 0;
  #injected = 0;

  constructor(parts: ScenarioRunnerOptions) {
    this.fixture = parts.fixture;
    this.work = parts.work;
    this.random = parts.random;
    this.#parts = parts;
  }

  async leader(): Promise<string> {
    const all = await this.#until('a leader', (statuses) => leaderOf(statuses) !== undefined);
    return leaderOf(all)?.slot ?? '';
  }

  others(...slots: readonly string[]): readonly string[] {
    return this.random.shuffled(this.fixture.slots.filter((slot) => !slots.includes(slot)));
  }

  async during(fault: Fault, lastsMs: number, body?: () => Promise<void>): Promise<void> {
    const { onEvent, signal } = this.#parts;
    signal.throwIfAborted();
    const { name, slots, note = '' } = fault;
    const startedMs = this.#nowMs();
    this.#injected += 1;
    const id = this.#injected;
    onEvent({ kind: 'fault-injected', id, atMs: startedMs, fault: name, slots, note });
    this.#open += 1;
    try {
      await fault.inject();
      await Promise.all([sleep(lastsMs, undefined, { signal }), body?.()]);
    } finally {
      this.#open -= 1;
      await fault.heal();
    }
    const endedMs = this.#nowMs();
    onEvent({ kind: 'fault-heals', id, atMs: endedMs });
    const isLast = this.#open === 0;
    if (isLast) await this.whole();
    const wholeAfterMs = isLast ? this.#nowMs() - endedMs : null;
    this.faults.push({ fault: name, slots, note, startedMs, endedMs, wholeAfterMs });
  }

  async whole(): Promise<void> {
    const { fixture } = this;
    await this.#until('every slot to vote', async (all) => {
      if (allServe(fixture, all)) return true;
      // Replicas end by themselves, such as when their disk fails: somebody starts others.
      for (const slot of fixture.slots) {
        if (!(await fixture.isRunning(slot))) await fixture.start(slot);
      }
      return false;
    });
  }

  async calm(lastsMs: number): Promise<void> {
    await sleep(lastsMs, undefined, { signal: this.#parts.signal });
  }

  claim(claim: string, holds: boolean, found: string): void {
    this.claims.push({ check: 'scenario', claim, holds, found, history: [] });
    if (!holds && claim === this.#parts.stopAt) throw new Error('stopped at the failed claim');
  }

  /** Notes who leads until the signal ends it. */
  async watchLeaders(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const leader = leaderOf(await this.fixture.statuses().catch(() => []));
      const last = this.leaders.at(-1);
      const atMs = this.#nowMs();
      const isSame = last?.slot === leader?.slot && last?.term === leader?.term;
      if (last !== undefined && isSame) {
        this.leaders[this.leaders.length - 1] = { ...last, endedMs: atMs };
      } else if (leader !== undefined) {
        const { slot, term } = leader;
        this.leaders.push({ slot, term, startedMs: atMs, endedMs: atMs });
        this.#parts.onEvent({ kind: 'leader', atMs, slot, term });
      }
      await sleep(LEADER_POLL_MS, undefined, { signal }).catch(() => undefined);
    }
  }

  #nowMs(): number {
    return Math.round(clockMs() - this.#parts.startedMs);
  }

  /** @throws Error with what was seen last */
  async #until(
    expected: string,
    condition: (all: readonly ReplicaStatus[]) => boolean | Promise<boolean>,
  ): Promise<readonly ReplicaStatus[]> {
    const untilMs = clockMs() + WHOLE_MS;
    let all: readonly ReplicaStatus[] = [];
    while (clockMs() < untilMs) {
      this.#parts.signal.throwIfAborted();
      all = await this.fixture.statuses().catch(() => []);
      if (await condition(all)) return all;
      await sleep(POLL_MS);
    }
    const found = all.map(({ slot, phase, explanation }) => `${slot}: ${phase} (${explanation})`);
    throw new Error(`waited ${WHOLE_MS / 1000} s for ${expected}; found ${found.join('; ')}`);
  }
}
