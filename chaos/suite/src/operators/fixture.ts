/** One sequence's cluster, operators and pod, and the checks that follow every step. */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ClientError, type Client } from '@witan/client';
import { describeError } from '@witan/core';
import type { SimRandom } from '@witan/simulator';
import { buildFact, documentOf, mismatches, observe, type Decided, type Intent } from './model.ts';
import { describeOutcome, type Operator, type Outcome } from './operator.ts';
import type { Pod } from './pod.ts';
import type { Build, Site } from './site.ts';
import { settle, Violation } from './violation.ts';

/** The memory limit that `witan install` sets. */
const MEMORY_MIB_MAX = 1024;
/** With this code, a replica exits because the cluster has gone on without it. */
const EXIT_REPLACED = 4;

/** What the operators have installed, and the files that they have collected, newest last. */
export interface Installation {
  /** The build with which Kubernetes starts replicas. */
  readonly applied: Build;
  /** The build of an unfinished upgrade or scaling. */
  readonly target: Build | undefined;
  readonly valuesFiles: readonly string[];
  readonly manifestFiles: readonly string[];
}

/** A backup or a copy of the disks, and the state of its time. */
export interface Saved {
  readonly path: string;
  readonly decided: Decided;
  readonly installation: Installation;
}

/** What a step is given. All its chance comes from `random`. */
export interface Turn {
  readonly fixture: Fixture;
  readonly random: SimRandom;
  readonly operator: Operator;
  /** Whether another operator works at the same time, so that a command may meet a conflict. */
  readonly isRacing?: boolean;
}

/** A command that changes the cluster. */
export interface Change {
  readonly argv: readonly string[];
  readonly intent: Intent;
  /** Whether the cluster or the command may refuse it. Nothing may change then. */
  readonly mayFail?: boolean;
  /** Default: all replicas. */
  readonly through?: readonly string[];
}

/** The parts of a fixture. */
export interface FixtureParts {
  readonly directory: string;
  readonly signal: AbortSignal;
  readonly site: Site;
  readonly pod: Pod;
  readonly operators: readonly [Operator, Operator];
  /** A stranger with a backup of another cluster, whose manifest lists this build. */
  readonly rival:
    { readonly operator: Operator; readonly backup: string; readonly build: Build } | undefined;
}

/** The state of a sequence. */
export class Fixture implements FixtureParts {
  readonly directory: string;
  readonly signal: AbortSignal;
  readonly site: Site;
  readonly pod: Pod;
  readonly operators: readonly [Operator, Operator];
  readonly rival: FixtureParts['rival'];
  decided: Decided;
  installation: Installation;
  /** Whose command was acknowledged last. */
  author: Operator;
  readonly backups: Saved[] = [];
  /** Copies of the disks from before the latest steps. */
  disks: Saved[] = [];
  /** Those that did not end the sequence, until they are reported. */
  readonly violations: Violation[] = [];
  /** What the current step did. */
  readonly notes: string[] = [];
  /** What commands have acknowledged since the last check. */
  intent: Intent = {};
  #files = 0;

  constructor(parts: FixtureParts, decided: Decided, installation: Installation) {
    this.directory = parts.directory;
    this.signal = parts.signal;
    this.site = parts.site;
    this.pod = parts.pod;
    this.operators = parts.operators;
    this.rival = parts.rival;
    this.decided = decided;
    this.installation = installation;
    [this.author] = parts.operators;
  }

  /** The slots whose build and firmware the manifest accepts. */
  get accepted(): readonly string[] {
    return this.site.slots.filter((slot) => {
      const { entry } = this.site.running.get(slot) ?? this.installation.applied;
      const name = buildFact(entry);
      const minimum = name in this.intent ? this.intent[name] : this.decided.facts.get(name);
      return this.site.firmwareOf(slot) >= Number(minimum);
    });
  }

  get endpoints(): readonly string[] {
    return this.site.endpointsOf(this.accepted);
  }

  /** Options with the key of an owner who may approve updates. */
  get approval(): readonly string[] {
    const mayUpdate = ({ name }: Operator): boolean =>
      this.decided.facts.get(`owners ${name}`)?.includes('update') === true;
    return ['--owner-key', (this.operators.find(mayUpdate) ?? this.author).key];
  }

  /** A path that has not been used. */
  path(name: string): string {
    this.#files += 1;
    return join(this.directory, `${this.#files}-${name}`);
  }

  /** @returns the path of a new file */
  async write(name: string, content: string): Promise<string> {
    const path = this.path(name);
    await writeFile(path, content);
    return path;
  }

  /** A machine that has missed an upgrade or a change of owners needs the active manifest. */
  async catchUp(operator: Operator): Promise<void> {
    if (operator.known !== partiesIn(this.decided)) await this.verify(operator);
  }

  /** Runs `witan verify` with the active manifest. @throws Violation */
  async verify(operator: Operator): Promise<void> {
    const manifest = await this.write('manifest.json', this.decided.manifest);
    await operator.must(['verify', '--manifest', manifest], this.endpoints);
    operator.known = partiesIn(this.decided);
  }

  /** Runs a command, and expects its effect if it exits with code 0. @throws Violation */
  async change({ operator, isRacing }: Turn, change: Change): Promise<Outcome> {
    const endpoints = this.site.endpointsOf(change.through ?? this.accepted);
    const outcome = await operator.run([...change.argv, ...this.approval], endpoints);
    if (outcome.code === 0) {
      this.intent = { ...this.intent, ...change.intent };
      this.author = operator;
    } else if (change.mayFail === true || isRacing === true) this.noteRefusal(outcome);
    else throw new Violation('I14', describeOutcome(outcome));
    return outcome;
  }

  noteRefusal({ code, output }: Outcome): void {
    this.notes.push(`refused: ${/^witan: (\w+)/m.exec(output)?.[1] ?? `exit code ${code}`}`);
  }

  /** Checks I14, I15 and the memory limit. @throws Violation */
  async check(slots: readonly string[] = this.accepted): Promise<void> {
    if (this.accepted.length * 2 <= this.site.slots.length) {
      const found = `${this.accepted.length} of ${this.site.slots.length} replicas`;
      throw new Violation('I14', `a command exited with code 0, and the manifest accepts ${found}`);
    }
    await this.serving(slots);
    const found = await this.site.withClient(slots, observe);
    const wrong = mismatches(this.decided.facts, this.intent, found.facts);
    if (wrong.length > 0) this.violations.push(new Violation('I15', wrong.join('; ')));
    this.decided = { ...this.decided, ...found };
    this.intent = {};
    const repeated = await this.pod.follow(this.decided, this.signal);
    if (repeated !== undefined) this.violations.push(repeated);
    for (const slot of slots) {
      const peak = await this.site.peakMib(slot);
      if (peak > MEMORY_MIB_MAX) throw new Violation('I10', `${slot} has used ${peak} MiB`);
    }
  }

  /** Waits until these replicas vote in a cluster with a leader. @throws Violation */
  async serving(slots: readonly string[] = this.accepted): Promise<void> {
    await this.#waitFor(slots, 'serving', async (client) => {
      const { members, changeUnderWay } = await client.getMembers();
      const voters = members.filter(({ role, reachable }) => role !== 'learner' && reachable);
      const missing = slots.find((slot) => !voters.some((voter) => voter.slot === slot));
      if (missing !== undefined) return `${missing} does not vote`;
      return changeUnderWay ? 'a membership change does not finish' : undefined;
    });
  }

  /** Waits until all replicas are in a phase. @throws Violation */
  async phase(phase: 'founded' | 'sealed'): Promise<void> {
    await this.#waitFor(this.site.slots, phase, () => Promise.resolve(undefined));
  }

  async #waitFor(
    slots: readonly string[],
    phase: string,
    more: (client: Client) => Promise<string | undefined>,
  ): Promise<void> {
    const look = async (client: Client): Promise<string | undefined> => {
      await this.#restartExited(slots);
      for (const answer of await client.getStatus()) {
        if (answer.kind === 'failed') return describeError(answer.error);
        const { status } = answer;
        const isThere = status.phase === phase && (phase === 'sealed' || status.leader !== '');
        if (!isThere) return `${status.slot} is ${status.phase}: ${status.explanation}`;
      }
      return await more(client);
    };
    const poll = (client: Client): Promise<string | undefined> =>
      settle(this.signal, () => look(client).catch(describeClientError));
    const wrong = await this.site.withClient(slots, poll, 20_000);
    if (wrong !== undefined) throw new Violation('I14', `the cluster is not ${phase}: ${wrong}`);
  }

  /** As Kubernetes would. */
  async #restartExited(slots: readonly string[]): Promise<void> {
    const { site } = this;
    for (const slot of slots.filter((one) => !site.isRunning(one))) {
      const { exitCode } = await site.cluster.tee.wait(site.cluster.slot(slot).guestId);
      if (exitCode !== EXIT_REPLACED) throw new Violation('I14', `${slot} exits with ${exitCode}`);
      this.notes.push(`${slot} was replaced and restarts`);
      await site.start(slot);
    }
  }
}

function partiesIn({ manifest }: Decided): string {
  const { coordinators, owners } = documentOf(manifest);
  return JSON.stringify([coordinators, owners]);
}

/** For calls that may fail. Rethrows any other error. */
export function describeClientError(error: unknown): string {
  if (error instanceof ClientError) return describeError(error);
  throw error;
}
