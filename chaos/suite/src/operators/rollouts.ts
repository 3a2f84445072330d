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
  const { fixture } = turn;
  if (fixture.decided.facts.has(buildFact(entry))) return;
  const { accepted } = fixture;
  await editManifest(turn, ({ coordinators }) => ({
    coordinators: [atLevel(entry, highestMinimum(coordinators)), ...coordinators],
  }));
  await fixture.check(accepted);
}

/** Replaces a replica's process with one of the applied build, and waits until that votes. */
async function replace(turn: Turn, slot: string, signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
  const { fixture } = turn;
  const { applied } = fixture.installation;
  await list(turn, applied);
  await fixture.site.stop([slot], signal);
  await fixture.site.start(slot, applied);
  fixture.notes.push(`restarts ${slot}`);
  await fixture.serving();
}

/** Kills a replica. */
export async function restart(turn: Turn): Promise<void> {
  await replace(turn, turn.random.pick(turn.fixture.site.slots) ?? '', 'SIGKILL');
}

/** Updates some or all of the nodes that lack the newest firmware, or begins the next update. */
export async function updateFirmware(turn: Turn): Promise<void> {
  const { fixture, random } = turn;
  const { site } = fixture;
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
  const { site } = turn.fixture;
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
  const { fixture } = turn;
  const { site, accepted } = fixture;
  const out = site.slots.filter((slot) => !accepted.includes(slot));
  if (out.length === 0) return;
  await fixture.catchUp(turn.operator);
  await site.stop(out, 'SIGKILL');
  const { applied } = fixture.installation;
  await list(turn, applied);
  for (const slot of out) {
    site.firmware.set(slot, site.newestFirmware);
    await site.start(slot, applied);
    fixture.notes.push(`repairs ${slot}`);
  }
  await fixture.check();
}

/** Prepares an upgrade, or a scaling to another size, unless one is unfinished. */
export async function beginRollout({ fixture, operator }: Turn, isScaling: boolean): Promise<void> {
  const { installation } = fixture;
  const { applied, target, valuesFiles } = installation;
  if (target !== undefined) return;
  const replicas = isScaling ? 8 - applied.replicas : applied.replicas;
  const [from = '', values] = [valuesFiles.at(-1), fixture.path('values.json')];
  const build = await install(fixture.site, operator, { values, replicas, from });
  fixture.installation = { ...installation, target: build, valuesFiles: [...valuesFiles, values] };
}

/** Takes at most so many steps of an unfinished upgrade or scaling, and checks after each. */
export async function advanceRollout(turn: Turn, steps: number = Infinity): Promise<void> {
  const { fixture } = turn;
  for (let left = steps; left > 0 && fixture.installation.target !== undefined; left -= 1) {
    await nextStep(turn, fixture.installation.target);
    await fixture.check();
    await fixture.catchUp(turn.operator);
  }
}

/** The steps of `witan upgrade` and `witan scale`. Like them, it looks at what is done. */
async function nextStep(turn: Turn, target: Build): Promise<void> {
  const { fixture, operator } = turn;
  const { site, installation, decided } = fixture;
  const slots = String(target.replicas);
  const old = site.slots.findLast((slot) => site.running.get(slot)?.entry !== target.entry);
  if (!decided.facts.has(buildFact(target.entry))) {
    fixture.notes.push('lists the build');
    await list(turn, target);
  } else if (decided.facts.get('slots') !== slots) {
    fixture.notes.push(`scales to ${slots}`);
    const isShrinking = target.replicas < site.slots.length;
    const argv = ['cluster', 'scale', slots, ...(isShrinking ? ['--wait', '120'] : [])];
    await fixture.change(turn, { argv, intent: { slots } });
    if (isShrinking) await site.resize(target.replicas);
  } else if (site.slots.length < target.replicas) {
    fixture.notes.push('starts the new replicas');
    fixture.installation = { ...installation, applied: target };
    const { length } = site.slots;
    await site.resize(target.replicas);
    for (const slot of site.slots.slice(length)) await site.start(slot, target);
  } else if (old !== undefined) {
    fixture.installation = { ...installation, applied: target };
    await replace(turn, old, 'SIGTERM');
  } else {
    fixture.notes.push('retires the old build');
    await editManifest(turn, ({ coordinators }) => ({
      coordinators: coordinators.filter(({ hostData }) => hostData === target.entry.hostData),
    }));
    const both = await readFile(installation.valuesFiles.at(-1) ?? '', 'utf8');
    const values = await fixture.write('values.json', both);
    await operator.must(['install', '--upgrade-done', '--reference-values', values]);
    const valuesFiles = [...installation.valuesFiles, values];
    fixture.installation = { ...installation, target: undefined, valuesFiles };
  }
}
