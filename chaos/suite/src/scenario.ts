/** What a scenario is, and what it may use. */
import type { SimRandom } from '@witan/simulator';
import type { Work } from './work/work.ts';
import type { Ability, ClusterFixture } from './fixture/fixture.ts';

/** A schedule of faults that a cluster has to survive while clients use it. */
export interface Scenario {
  readonly name: string;
  /** For people: what is done to the cluster, in a sentence. */
  readonly purpose: string;
  /** A fixture that lacks one of these does not play it. */
  readonly needs: readonly Ability[];
  /** Whether it belongs to the short run, which is part of `npm run test:e2e`. */
  readonly isShort: boolean;
  /**
   * One round. Leaves the cluster whole; the suite repeats it until the scenario's time is over.
   * All chance comes from `context.random`, so that a seed gives the same schedule.
   */
  play(context: ScenarioContext): Promise<void>;
}

/** A fault: how it is injected, and how it ends. */
export interface Fault {
  /** For people: `kill`, `one-way partition`, `disk full`. */
  readonly name: string;
  readonly slots: readonly string[];
  /** What a reader would want to know beside. */
  readonly note?: string;
  readonly inject: () => Promise<void>;
  readonly heal: () => Promise<void>;
}

/** One scenario's cluster, its host and its clients. */
export interface ScenarioContext {
  readonly fixture: ClusterFixture;
  readonly work: Work;
  readonly random: SimRandom;
  /** The slot that leads now. Waits until one does. */
  leader(): Promise<string>;
  /** All slots but these, in an order that chance gives. */
  others(...slots: readonly string[]): readonly string[];
  /**
   * Lets a fault last so long, heals it whatever happens, and waits until every slot votes again.
   * Faults may be nested.
   */
  during(fault: Fault, lastsMs: number, body?: () => Promise<void>): Promise<void>;
  /** Waits until every slot votes, and notes how long that took since the last fault ended. */
  whole(): Promise<void>;
  /** Lets the clients work for a while without a fault. */
  calm(lastsMs: number): Promise<void>;
  /** Notes a claim of the scenario itself. */
  claim(claim: string, holds: boolean, found: string): void;
}
