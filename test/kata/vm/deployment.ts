/** Deploys meshed pods, of which some run in virtual machines. Their Coordinator runs natively. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { run, type Owner } from '@witan/suite';
import { clusterOf } from '../cluster.ts';
import { installCoordinators } from '../coordinators.ts';
import { step, type Rig } from '../rig.ts';
import { setUpClass, type ClassName } from './classes.ts';
import { machinesOf, type Machine } from './machines.ts';

/** How long a pod may take to start under emulation on a busy machine. */
export const EMULATED_MS = 1_800_000;

/** What to deploy. */
export interface Application {
  readonly namespace: string;
  readonly runtimeClass: ClassName;
  readonly yaml: string;
}

async function deploy(rig: Rig, owner: Owner, yaml: string): Promise<void> {
  const { registry } = await clusterOf(rig);
  const files = [`--file=${owner.write('app.yaml', yaml)}`, '--out=made', '--mesh'];
  const images = owner.write('images.json', JSON.stringify(registry.configurations));
  files.push(`--image-configurations=${images}`);
  const key = `--owner=${owner.keyFile.replace('.key.', '.pub.')}`;
  await owner.witan(['generate', ...files, key, `--namespace=${owner.cluster.namespace}`]);
  await owner.ask(['set', '--manifest=made/manifest.json', `--owner-key=${owner.keyFile}`]);
  const made = owner.read('made/app.yaml');
  // A virtual machine gets all layers on one disk when it starts.
  for (const [, image = ''] of made.matchAll(/\bimage"?: ?"?([^\s",]+)/g)) registry.layersOf(image);
  await owner.cluster.apply(made);
}

/** Lets the pods of one class boot, and returns a function that lists their machines. */
export async function bootClass(
  rig: Rig,
  runtimeClass: ClassName,
): Promise<() => readonly Machine[]> {
  await clusterOf(rig);
  await run('kubectl', ['apply', '-f', join(import.meta.dirname, 'slow-probes.yaml')]);
  const all = machinesOf(rig);
  const before = all.launched.length;
  const machines = (): readonly Machine[] =>
    all.launched.slice(before).filter((one) => one.runtimeClass === runtimeClass);
  all.treat = (name) => (name === runtimeClass ? 'boot' : 'refuse');
  await step(`set up ${runtimeClass}`, () => setUpClass(rig, runtimeClass));
  return machines;
}

/** Deploys an application, runs `body`, and removes the pods again. */
export async function withApplication(
  rig: Rig,
  { namespace, runtimeClass, yaml }: Application,
  body: (owner: Owner, machines: () => readonly Machine[]) => Promise<void>,
): Promise<void> {
  const machines = await bootClass(rig, runtimeClass);
  const owner = await installCoordinators(rig, namespace, 1);
  try {
    await step('generated and set the manifest', () => deploy(rig, owner, yaml));
    await body(owner, machines);
    const refusals = machines().flatMap(({ recording }) => recording.refusals);
    assert.deepEqual(refusals, [], 'the policy allows every request of an honest host');
    assert.match(await owner.ask(['verify', '--manifest=made/manifest.json']), /^Verified/m);
  } finally {
    await owner.cluster.remove(false);
  }
}

/** Saves the requests of a pod's machine. Does nothing without `--record`. */
export async function recordMachine(
  rig: Rig,
  owner: Owner,
  machine: Machine | undefined,
  pod: string,
  name: string,
): Promise<void> {
  const object = await owner.cluster.json<object>('get', 'pod', pod);
  const images = (await clusterOf(rig)).registry.configurations;
  await machine?.recording.save(name, { object, images }, () =>
    Promise.resolve(machine.read('policy.jsonl')),
  );
}
