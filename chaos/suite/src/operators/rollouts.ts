/** Steps that restart replicas: firmware updates, upgrades and scaling. */
import { readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { editManifest } from './changes.ts';
import { buildFact, type Entry } from './model.ts';
import type { Operator } from './operator.ts';
import type { Turn } from './fixture.ts';
import type { Build, Site } from './site.ts';

/** Runs `witan install` with a new image. @param values the reference values file to write */
export async function install(
  site: Site,
  operator: Operator,
  { values, replicas, from }: { values: string; replicas: number; from?: string },
): Promise<Build> {
  const digest = String(site.builds.length + 1).padStart(64, '0');
  const guest = join(dirname(values), 'guest.json');
  const { stdout } = await operator.must([
    'install',
    '--json',
    '--tee',
    'snp',
    '--reference-values-from',
    guest,
    '--image',
    `registry.example.com/coordinator@sha256:${digest}`,
    '--replicas',
    String(replicas),
    '--reference-values',
    values,
    ...(from === undefined ? ['--owner', operator.publicKey] : ['--upgrade-from', from]),
  ]);
  const { hostData } = JSON.parse(stdout) as Entry;
  const { coordinators } = JSON.parse(await readFile(values, 'utf8')) as { coordinators: Entry[] };
  const entry = coordinators.find((one) => one.hostData === hostData);
  if (entry === undefined) throw new Error(`${values} does not list ${hostData}`);
  const initdataFile = join(dirname(values), 'coordinator-initdata', hostData);
  site.builds.push({ entry, replicas, initdataFile });
  return { entry, replicas, initdataFile };
}

function atLevel(entry: Entry, microcode: number): Entry {
  return { ...entry, minimumTcb: { ...entry.minimumTcb, microcode } };
}

function highestMinimum(entries: readonly Entry[]): number {
  return Math.max(...entries.map(({ minimumTcb }) => minimumTcb.microcode));
}

/** Adds a build to the manifest, unless it is listed. */
async function list(turn: Turn, { entry }: Build): Promise<void> {
  const { scene } = turn;
  if (scene.decided.facts.has(buildFact(entry))) return;
  const { accepted } = scene;
  await editManifest(turn, ({ coordinators }) => ({
    coordinators: [atLevel(entry, highestMinimum(coordinators)), ...coordinators],
  }));
  await scene.check(accepted);
}

/** Replaces a replica's process with one of the applied build, and waits until that votes. */
async function replace(turn: Turn, slot: string, signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
  const { scene } = turn;
  const { applied } = scene.installation;
  await list(turn, applied);
  await scene.site.stop([slot], signal);
  await scene.site.start(slot, applied);
  scene.notes.push(`restarts ${slot}`);
  await scene.serving();
}

/** Kills a replica. */
export async function restart(turn: Turn): Promise<void> {
  await replace(turn, turn.random.pick(turn.scene.site.slots) ?? '', 'SIGKILL');
}

/** Updates some or all of the nodes that lack the newest firmware, or begins the next update. */
export async function updateFirmware(turn: Turn): Promise<void> {
  const { scene, random } = turn;
  const { site } = scene;
  const isDone = site.slots.every((slot) => site.firmwareOf(slot) === site.newestFirmware);
  const level = site.newestFirmware + (isDone ? 1 : 0);
  const behind = random.shuffled(site.slots).filter((slot) => site.firmwareOf(slot) < level);
  for (const slot of behind.slice(0, random.between(1, 3))) {
    site.firmware.set(slot, level);
    await replace(turn, slot, 'SIGTERM');
  }
}

/** Requires the newest firmware, whether or not enough nodes have it. */
export async function raiseMinimum(turn: Turn): Promise<void> {
  const { site } = turn.scene;
  const level = site.newestFirmware;
  const isEarly = site.slots.some((slot) => site.firmwareOf(slot) < level);
  await editManifest(
    turn,
    ({ coordinators }) => ({ coordinators: coordinators.map((entry) => atLevel(entry, level)) }),
    isEarly,
  );
}

/** Brings back a minority that the manifest has shut out. */
export async function repair(turn: Turn): Promise<void> {
  const { scene } = turn;
  const { site, accepted } = scene;
  const out = site.slots.filter((slot) => !accepted.includes(slot));
  if (out.length === 0) return;
  await scene.catchUp(turn.operator);
  await site.stop(out, 'SIGKILL');
  const { applied } = scene.installation;
  await list(turn, applied);
  for (const slot of out) {
    site.firmware.set(slot, site.newestFirmware);
    await site.start(slot, applied);
    scene.notes.push(`repairs ${slot}`);
  }
  await scene.check();
}

/** Prepares an upgrade, or a scaling to another size, unless one is unfinished. */
export async function beginRollout({ scene, operator }: Turn, isScaling: boolean): Promise<void> {
  const { installation } = scene;
  const { applied, target, valuesFiles } = installation;
  if (target !== undefined) return;
  const replicas = isScaling ? 8 - applied.replicas : applied.replicas;
  const [from = '', values] = [valuesFiles.at(-1), scene.path('values.json')];
  const build = await install(scene.site, operator, { values, replicas, from });
  scene.installation = { ...installation, target: build, valuesFiles: [...valuesFiles, values] };
}

/** Takes at most so many steps of an unfinished upgrade or scaling, and checks after each. */
export async function advanceRollout(turn: Turn, steps: number = Infinity): Promise<void> {
  const { scene } = turn;
  for (let left = steps; left > 0 && scene.installation.target !== undefined; left -= 1) {
    await nextStep(turn, scene.installation.target);
    await scene.check();
    await scene.catchUp(turn.operator);
  }
}

/** The steps of `witan upgrade` and `witan scale`. Like them, it looks at what is done. */
async function nextStep(turn: Turn, target: Build): Promise<void> {
  const { scene, operator } = turn;
  const { site, installation, decided } = scene;
  const slots = String(target.replicas);
  const old = site.slots.findLast((slot) => site.running.get(slot)?.entry !== target.entry);
  if (!decided.facts.has(buildFact(target.entry))) {
    scene.notes.push('lists the build');
    await list(turn, target);
  } else if (decided.facts.get('slots') !== slots) {
    scene.notes.push(`scales to ${slots}`);
    const isShrinking = target.replicas < site.slots.length;
    const argv = ['cluster', 'scale', slots, ...(isShrinking ? ['--wait', '120'] : [])];
    await scene.change(turn, { argv, intent: { slots } });
    if (isShrinking) await site.resize(target.replicas);
  } else if (site.slots.length < target.replicas) {
    scene.notes.push('starts the new replicas');
    scene.installation = { ...installation, applied: target };
    const { length } = site.slots;
    await site.resize(target.replicas);
    for (const slot of site.slots.slice(length)) await site.start(slot, target);
  } else if (old !== undefined) {
    scene.installation = { ...installation, applied: target };
    await replace(turn, old, 'SIGTERM');
  } else {
    scene.notes.push('retires the old build');
    await editManifest(turn, ({ coordinators }) => ({
      coordinators: coordinators.filter(({ hostData }) => hostData === target.entry.hostData),
    }));
    const both = await readFile(installation.valuesFiles.at(-1) ?? '', 'utf8');
    const values = await scene.write('values.json', both);
    await operator.must(['install', '--upgrade-done', '--reference-values', values]);
    const valuesFiles = [...installation.valuesFiles, values];
    scene.installation = { ...installation, target: undefined, valuesFiles };
  }
}
