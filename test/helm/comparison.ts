/** Runs the steps of a sequence on both sides, and compares them after each one. */
import assert from 'node:assert/strict';
import { findIn } from '../charts/scan.ts';
import {
  differencesOf,
  GeneratedValues,
  isIntended,
  optionForIgnored,
  withHookPassword,
  withSharedPassword,
  type Difference,
} from './differences.ts';
import type { Installation } from './installation.ts';
import { Kubernetes } from './kubernetes.ts';
import { containersOf, dataOf, parseObjects, podOf, titleOf, type KubeObject } from './objects.ts';
import { findHelm } from './programs.ts';
import type { Sequence, Step } from './sequences.ts';
import { perform, startCommand, type Observation, type Side } from './side.ts';
import { fieldsOf, startPod, type Snapshot } from './snapshot.ts';

/** The faults of a step. */
export interface Verdict {
  readonly faults: readonly string[];
  /** What the command printed on Witan's side. */
  readonly output: string;
  /** Plain Helm could not roll back, so the remaining steps do not fit its history. */
  readonly isStuck: boolean;
}

/** Helm cannot roll back to an object that exists, but that its newest revision lacks. */
const ROLLBACK_FAILURE = /no \w+ with the name "\S+" found|original object .* not found/;

/** Each side has an API server of its own, so that all names can be the same. */
export class Servers {
  readonly helm: Kubernetes = new Kubernetes();
  readonly witan: Kubernetes = new Kubernetes();

  async start(): Promise<void> {
    await this.helm.start();
    await this.witan.start();
  }

  async stop(): Promise<void> {
    await Promise.all([this.helm.stop(), this.witan.stop()]);
  }
}

export class Comparison {
  readonly #helm: Side;
  readonly #witan: Side;
  readonly #generated: GeneratedValues;
  /** Witan's side after the previous step. */
  #before: Snapshot = new Map();
  #helmBefore: Snapshot = new Map();

  private constructor(helm: Side, witan: Side, generated: GeneratedValues) {
    this.#helm = helm;
    this.#witan = witan;
    this.#generated = generated;
  }

  /** Creates the sequence's namespace, and finds its images and its random values. */
  static async begin(
    servers: Servers,
    installation: Installation,
    major: number,
    { name, templates }: Omit<Sequence, 'steps'>,
  ): Promise<Comparison> {
    const common = { namespace: name, helm: findHelm(major) ?? assert.fail(`no Helm ${major}`) };
    const helm = { ...common, kubernetes: servers.helm };
    const witan = { ...common, kubernetes: servers.witan, installation };
    for (const { kubernetes } of [helm, witan]) {
      await kubernetes.create({ kind: 'Namespace', metadata: { name } });
    }
    const [first, second] = [await render(helm, templates), await render(helm, templates)];
    const containers = first.flatMap((one) => podOf(one) ?? []).flatMap(containersOf);
    installation.provideImages(containers.map(({ image }) => image));
    const random = differencesOf(await snapshotOf(first), await snapshotOf(second));
    return new Comparison(helm, witan, new GeneratedValues(random.map(({ place }) => place)));
  }

  async run(step: Step): Promise<Verdict> {
    const [helm, first] = await Promise.all([
      step.isRefused === true ? undefined : perform(this.#helm, step),
      perform(this.#witan, step),
    ]);
    const option = helm && optionForIgnored(first.stderr, this.#helmBefore, helm.snapshot);
    const ofStop = option ? this.#ofRefusal(first) : [];
    const witan = option
      ? await perform(this.#witan, { ...step, witan: [...(step.witan ?? []), option] })
      : first;
    this.#helmBefore = helm?.snapshot ?? this.#helmBefore;
    const faults = helm === undefined ? this.#ofRefusal(witan) : this.#ofBoth(step, helm, witan);
    this.#before = witan.snapshot;
    return {
      faults: [...ofStop, ...faults, ...exposedBy(step, witan.objects)],
      output: witan.stderr + witan.stdout,
      isStuck: ROLLBACK_FAILURE.test(helm?.stderr ?? ''),
    };
  }

  #ofRefusal({ ok, snapshot }: Observation): readonly string[] {
    const changes = differencesOf(this.#before, snapshot).filter(
      ({ place }) => !/^pod (Job\/|.* file \/witan\/)/.test(place),
    );
    return [...(ok ? ['Witan did not refuse'] : []), ...describe(changes, 'before', 'after')];
  }

  #ofBoth(step: Step, helm: Observation, witan: Observation): readonly string[] {
    if (helm.ok === (step.fails === true) && !ROLLBACK_FAILURE.test(helm.stderr)) {
      return [`the step is wrong: plain Helm ${helm.ok ? 'succeeded' : `failed: ${helm.stderr}`}`];
    }
    if (helm.ok !== witan.ok) return [`only ${witan.ok ? 'Helm' : 'Witan'} failed`];
    const expected = withHookPassword(withSharedPassword(helm.snapshot, step), step, witan.stderr);
    const differences = differencesOf(expected, witan.snapshot)
      .filter((one) => !(isManaged(step) && isIntended(one, witan.snapshot)))
      .filter((one) => !this.#generated.explains(one));
    return describe(differences, 'Helm', 'Witan');
  }
}

function isManaged({ witan }: Step): boolean {
  return witan !== undefined && witan[0] !== 'leave';
}

/** Without this check, a `witan helm` that protects nothing would agree with Helm. */
export function exposedBy(step: Step, objects: readonly KubeObject[]): readonly string[] {
  if (!isManaged(step)) return [];
  const held = new Map(step.held?.map((value) => [value, value]));
  return objects.flatMap((object) => {
    const content = Buffer.from([JSON.stringify(object), ...dataOf(object).values()].join('\n'));
    const found = findIn(content, held).map(({ secret }) => `has the held value ${secret}`);
    const pod = podOf(object);
    const isPlain = pod && containersOf(pod).every(({ name }) => name !== 'witan-initializer');
    if (isPlain === true) found.push('is not confidential');
    return found.map((text) => `${titleOf(object)} ${text}`);
  });
}

/** Leaves out the contents of an object or a pod that one side lacks. */
function describe(all: readonly Difference[], left: string, right: string): readonly string[] {
  const wholes = all.flatMap(({ place }) => /^pod \S+$|^\S+(?= kind$)/.exec(place)?.[0] ?? []);
  return all
    .filter(
      ({ place }) => place.endsWith(' kind') || !wholes.some((one) => place.startsWith(`${one} `)),
    )
    .map(
      ({ place, helm, witan }) =>
        `${place}: ${left} ${show(helm, witan)}, ${right} ${show(witan, helm)}`,
    );
}

/** Quotes the part of a value in which it begins to differ from the other one. */
function show(value: string | undefined, other = ''): string {
  if (value === undefined) return 'nothing';
  let common = 0;
  while (common < value.length && value[common] === other[common]) common += 1;
  return JSON.stringify(value.slice(Math.max(0, common - 50), common + 100));
}

async function render(side: Side, templates: Sequence['templates']): Promise<KubeObject[]> {
  const objects = [];
  for (const argv of templates) {
    const { ok, stdout, stderr } = await startCommand(side, ['helm', 'template', ...argv]).outcome;
    assert.ok(ok, stderr);
    objects.push(...parseObjects(stdout));
  }
  return objects;
}

async function snapshotOf(objects: readonly KubeObject[]): Promise<Snapshot> {
  const pods = await Promise.all(objects.map((one) => startPod(one, objects)));
  return new Map([...objects.flatMap((one) => [...fieldsOf(one)]), ...pods.flat()]);
}
