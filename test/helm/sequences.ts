/** Sequences of commands, and seeded ones for the test's own chart. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { seededRandom } from '@witan/testkit';

/** One command on each side. */
export interface Step {
  readonly name: string;
  readonly helm: readonly string[];
  /** The arguments of `witan helm`. Without them, both sides run plain Helm. */
  readonly witan?: readonly string[];
  /** Whether plain Helm fails. */
  readonly fails?: boolean;
  /** Witan must refuse this step and change nothing, so plain Helm does not run it. */
  readonly isRefused?: boolean;
  /** How a hook's Job ends, or the signal that the command gets while it waits for the Job. */
  readonly hook?: 'Complete' | 'Failed' | 'SIGINT' | 'SIGKILL';
  /** Kills the command right before or after Helm changes the release. */
  readonly kill?: 'before' | 'after';
  /** Set unless the step completes a revision of the shared Secret. See differences.ts. */
  readonly unfinished?: { readonly release: string; readonly lastPassword: string };
  /** For a step with a `pre-upgrade` hook: the password of the deployed revision. */
  readonly deployedPassword?: string;
  /** Values that Witan's API server must not have afterwards. */
  readonly held?: readonly string[];
}

export interface Sequence {
  /** Also its namespace. */
  readonly name: string;
  /** For each release, arguments of `helm template` that render everything that the steps can. */
  readonly templates: readonly (readonly string[])[];
  readonly steps: readonly Step[];
}

export const CHART: string = join(import.meta.dirname, 'chart');

type Values = Readonly<Record<string, string | number | boolean>>;

/** A revision that succeeded. */
interface Revision {
  readonly number: number;
  readonly values: Values;
}

/** Helm and Witan keep ten revisions, and the rollback is one of them. */
const ROLLBACK_DISTANCE_MAX = 8;

/** Writes the steps for one release, and follows its history to keep them valid. */
class Planner {
  readonly steps: Step[] = [];
  readonly release: string;
  readonly #random: ReturnType<typeof seededRandom>;
  readonly #held: string[] = [];
  readonly #revisions: Revision[] = [];
  /** The number of Helm's newest revision. */
  #last = 0;
  #isShared = false;
  /** The password of the last command that succeeded. */
  #password = '';

  constructor(release: string, seed: number) {
    this.release = release;
    this.#random = seededRandom(seed);
  }

  pick<Item>(items: readonly Item[]): Item {
    return items[(this.#random.bytes(1)[0] ?? 0) % items.length] ?? assert.fail('no choice');
  }

  install(): void {
    const values = { ...this.#changes(), ...this.pick([{}, {}, { tls: true }, { banner: true }]) };
    const verb = this.pick([['install'], ['upgrade', '--install']]);
    this.#add('install', [...verb, this.release, CHART, set(values)], {}, ['--hold-secrets']);
    this.#deployed(values);
  }

  adopt(): void {
    const values = { password: 'known-to-the-host', worker: this.pick([false, true]) };
    this.steps.push({ name: 'plain install', helm: ['install', this.release, CHART, set(values)] });
    this.#last += 1;
    const argv = ['upgrade', this.release, CHART, set(values)];
    this.#add('adopt', argv, {}, ['--hold-secrets', '--adopt']);
    this.#deployed(values);
  }

  change(): void {
    const { password = '', ...others } = this.#changes();
    const changes = this.pick<Values>([{ password }, others, { password, ...others }]);
    this.#deployed(this.#upgrade('change', { ...changes, hook: this.pick(['', 'post-upgrade']) }));
  }

  rollBack(): void {
    const earlier = (): readonly Revision[] =>
      this.#revisions.filter(({ number }) => number < this.#last);
    if (earlier().length === 0) this.change();
    const recent = earlier().filter(({ number }) => this.#last - number < ROLLBACK_DISTANCE_MAX);
    const { number, values } = this.pick(recent.length > 0 ? recent : earlier().slice(-1));
    const target = number === this.#last - 1 ? this.pick([[], [`${number}`]]) : [`${number}`];
    this.#add('roll back', ['rollback', this.release, ...target]);
    this.#deployed(values);
  }

  /** Helm stops before it stores a revision. */
  mistype(): void {
    const flag = this.pick(['--reuse-value', '--set=greeting=', '--values=missing.yaml']);
    this.#upgrade('mistype', this.#changes(), { fails: true }, [flag]);
  }

  /** Helm would replace the password with the chart's default. */
  forgetValues(): void {
    const argv = ['upgrade', this.release, CHART, '--set=greeting=welcome'];
    this.#add('forget the values', argv, { isRefused: true });
  }

  failHook(isAtomic: boolean): void {
    const changes = { ...this.#changes(), hook: this.pick(['pre-upgrade', 'post-upgrade']) };
    const flags = isAtomic ? ['--atomic'] : [];
    // The rollback completes a revision whose command was killed after Helm had deployed it.
    if (isAtomic) this.#password = String(this.#values['password']);
    this.#upgrade('fail in a hook', changes, { fails: true, hook: 'Failed' }, flags);
    this.#last += 1;
    if (isAtomic) this.#deployed(this.#values);
  }

  /** Helm would update the Secret and the ConfigMap, and then fail. */
  changeImmutable(): void {
    const changes = { ...this.#changes(), podManagementPolicy: 'Parallel' };
    this.#upgrade('change an immutable field', changes, { isRefused: true });
  }

  interrupt(signal: 'SIGINT' | 'SIGKILL'): void {
    const changes = { ...this.#changes(), hook: this.pick(['pre-upgrade', 'post-upgrade']) };
    this.#upgrade(`${signal} in a hook`, changes, { fails: true, hook: signal });
    this.#last += 1;
    // Helm refuses upgrades while a revision is pending.
    if (signal === 'SIGKILL') this.rollBack();
  }

  kill(kill: 'before' | 'after'): void {
    const values = this.#upgrade(`SIGKILL ${kill} Helm`, this.#changes(), { fails: true, kill });
    if (kill === 'after') this.#deployed(values);
  }

  /** Installs a second release that uses the Secret, or uninstalls it. */
  share(): void {
    const { release } = this;
    const option = `--share-secret=${release}/${release}`;
    if (this.#isShared) this.#add('stop sharing', ['uninstall', `${release}-web`]);
    else this.#add('share', ['install', ...consumerOf(release)], {}, ['--hold-secrets', option]);
    this.#isShared = !this.#isShared;
  }

  leave(): void {
    if (this.#isShared) this.share();
    if (this.#revisions.at(-1)?.number !== this.#last) this.rollBack();
    // Leaving is an upgrade with the same values, and runs its hooks.
    const helm = ['upgrade', this.release, CHART, '--reuse-values'];
    this.steps.push({ name: 'leave', helm, witan: ['leave', this.release] });
    this.steps.push({ name: 'plain upgrade', helm: [...helm, '--set=greeting=goodbye'] });
  }

  uninstall(): void {
    if (this.#isShared) this.share();
    this.#add('uninstall', ['uninstall', this.release]);
  }

  get #values(): Values {
    return this.#revisions.at(-1)?.values ?? {};
  }

  #changes(): Values {
    const id = this.steps.length + 1;
    const password = `pw${id}-${Buffer.from(this.#random.bytes(6)).toString('hex')}`;
    this.#held.push(password);
    const others = this.pick([{}, { greeting: `hello-${id}` }, { port: 5432 + id }]);
    return { password, worker: this.pick([false, true]), hook: '', ...others };
  }

  /** @returns all values of the new revision */
  #upgrade(
    name: string,
    changes: Values,
    step: Partial<Step> = {},
    more: readonly string[] = [],
  ): Values {
    const values = { ...this.#values, ...changes };
    const flags = this.pick([
      [set(values)],
      ['--reuse-values', set(changes)],
      ['--reset-then-reuse-values', set(changes)],
    ]);
    const deployedPassword = String(this.#values['password']);
    const early = values['hook'] === 'pre-upgrade' && { deployedPassword };
    this.#add(name, ['upgrade', this.release, CHART, ...flags, ...more], { ...step, ...early });
    return values;
  }

  #add(
    name: string,
    helm: readonly string[],
    step: Partial<Step> = {},
    own: readonly string[] = [],
  ): void {
    const succeeds = helm.includes(this.release) && step.fails !== true;
    const unfinished = { release: this.release, lastPassword: this.#password };
    const common = { name, helm, witan: [...helm, ...own], held: [...this.#held] };
    this.steps.push({ ...common, ...(!succeeds && { unfinished }), ...step });
  }

  #deployed(values: Values): void {
    if (this.steps.at(-1)?.fails !== true) this.#password = String(values['password']);
    this.#last += 1;
    this.#revisions.push({ number: this.#last, values });
  }
}

const ACTIONS = {
  install: (plan) => plan.install(),
  adopt: (plan) => plan.adopt(),
  change: (plan) => plan.change(),
  rollback: (plan) => plan.rollBack(),
  share: (plan) => plan.share(),
  mistype: (plan) => plan.mistype(),
  forget: (plan) => plan.forgetValues(),
  fail: (plan) => plan.failHook(false),
  atomic: (plan) => plan.failHook(true),
  immutable: (plan) => plan.changeImmutable(),
  interrupt: (plan) => plan.interrupt('SIGINT'),
  kill: (plan) => plan.interrupt('SIGKILL'),
  'kill-before': (plan) => plan.kill('before'),
  'kill-after': (plan) => plan.kill('after'),
  leave: (plan) => plan.leave(),
  uninstall: (plan) => plan.uninstall(),
} satisfies Readonly<Record<string, (plan: Planner) => void>>;

/** One or more steps. */
export type Action = keyof typeof ACTIONS;

export const ACTION_NAMES = Object.keys(ACTIONS) as readonly Action[];
const FIRST: readonly Action[] = ['install', 'install', 'adopt'];
const LAST: readonly Action[] = ['leave', 'uninstall'];
/** Changes, rollbacks and sharing come up more often than each kind of failure. */
const BETWEEN = [
  ...ACTION_NAMES,
  ...(['change', 'change', 'rollback', 'rollback', 'share'] as const),
].filter((one) => !FIRST.includes(one) && !LAST.includes(one));

/** @param actions a list, or how many the seed chooses between the first and the last one */
export function seededSequence(
  name: string,
  seed: number,
  actions: number | readonly Action[],
): Sequence {
  const plan = new Planner(name, seed);
  const choices =
    typeof actions === 'number'
      ? [FIRST, ...Array.from({ length: actions }, () => BETWEEN), LAST]
      : actions.map((one) => [one]);
  for (const choice of choices) ACTIONS[plan.pick(choice)](plan);
  const everything = [name, CHART, set({ worker: true, tls: true })];
  return { name, templates: [everything, consumerOf(name)], steps: plan.steps };
}

function consumerOf(release: string): readonly string[] {
  return [`${release}-web`, CHART, set({ existingSecret: release })];
}

function set(values: Values): string {
  const pairs = Object.entries(values).map(([key, value]) => `${key}=${value}`);
  return `--set=${pairs.join()}`;
}
