/** Steps that change secrets, volumes, keys and the manifest. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { SimRandom } from '@witan/simulator';
import { application, GENERATE, VOLUME } from './application.ts';
import {
  buildFact,
  CHANGED,
  difference,
  documentOf,
  factsOfManifest,
  SECRET,
  type ManifestDocument,
} from './model.ts';
import type { Turn } from './fixture.ts';
import { Violation } from './violation.ts';

/** Imports a value that the secret has not had. */
export async function setSecret(turn: Turn, through?: readonly string[]): Promise<void> {
  const { fixture, random } = turn;
  const secret = `value-${random.int(1_000_000_000)}`;
  const argv = ['secret', 'set', SECRET, '--from-file', await fixture.write('value', secret)];
  const intent = { [`secret ${SECRET}`]: CHANGED };
  const { code } = await fixture.change(turn, { argv, intent, ...(through && { through }) });
  if (code === 0) fixture.decided = { ...fixture.decided, secret };
}

/** Deletes the secret, or imports it again. */
export async function deleteSecret(turn: Turn): Promise<void> {
  const { fixture } = turn;
  if (fixture.decided.secret === undefined) return await setSecret(turn);
  const intent = { [`secret ${SECRET}`]: undefined };
  const { code } = await fixture.change(turn, { argv: ['secret', 'delete', SECRET], intent });
  if (code === 0) fixture.decided = { ...fixture.decided, secret: undefined };
  return undefined;
}

/** Erases the volume, or resets an erased one. */
export async function changeVolume(turn: Turn): Promise<void> {
  const isErased = turn.fixture.decided.facts.has('volume db');
  const argv = ['volume', isErased ? 'reset' : 'erase', VOLUME];
  await turn.fixture.change(turn, {
    argv,
    intent: { 'volume db': isErased ? undefined : 'erased' },
  });
}

/** A rotation that has one step. */
export async function rotate(turn: Turn, target: 'secret' | 'sealing'): Promise<void> {
  const { fixture } = turn;
  const argv = ['rotate', target, ...(target === 'secret' ? ['token'] : [])];
  const { code } = await fixture.change(turn, {
    argv,
    intent: { [`rotation ${target}`]: CHANGED },
  });
  if (code === 0 && target === 'secret') fixture.decided = { ...fixture.decided, token: {} };
}

/** Takes the next steps of a rotation, and may leave it unfinished. */
export async function rotateInSteps(
  turn: Turn,
  target: 'mesh-ca' | 'root' | 'seed',
): Promise<void> {
  const { fixture, random } = turn;
  const intent = { [`rotation ${target === 'mesh-ca' ? 'mesh' : target}`]: CHANGED };
  for (let left = random.between(1, 3); left > 0; left -= 1) {
    const status = await fixture.site.withClient(fixture.accepted, (client) =>
      client.getRotations(),
    );
    const { phase } = status[target === 'mesh-ca' ? 'meshCa' : target];
    const step = { prepared: 'activate', activated: 'retire' }[phase] ?? 'prepare';
    // Certificates of deleted pods would hold up a CA rotation until they expire.
    const force = target === 'seed' || step === 'prepare' ? [] : ['--force'];
    const argv = ['rotate', target, step, ...force];
    // Rotations exclude each other, and a seed is retired only when nothing derives from it.
    if ((await fixture.change(turn, { argv, intent, mayFail: true })).code !== 0) return;
    fixture.notes.push(step);
    if (target === 'seed' && step === 'activate')
      fixture.decided = { ...fixture.decided, token: {} };
    await fixture.check();
  }
}

/** Downloads the active manifest, edits it and sets it, unless another update came between. */
export async function editManifest(
  turn: Turn,
  edit: (document: ManifestDocument) => Partial<ManifestDocument>,
  mayFail: boolean = false,
): Promise<void> {
  const { fixture, operator } = turn;
  const { transitionHash } = await fixture.site.withClient(fixture.accepted, (one) =>
    one.getMembers(),
  );
  const active = (await operator.must(['manifest'], fixture.endpoints)).stdout;
  const manifest = JSON.stringify({ ...documentOf(active), ...edit(documentOf(active)) }, null, 2);
  const file = await fixture.write('edited.json', manifest);
  await setManifest(turn, ['--manifest', file, '--previous', transitionHash], {
    intent: difference(factsOfManifest(active), factsOfManifest(manifest)),
    mayFail,
  });
}

/**
 * A command that may be refused is tried at every replica, as by a pipeline that retries through
 * the Service.
 *
 * @returns the output, if the manifest was set
 */
async function setManifest(
  turn: Turn,
  options: readonly string[],
  change: { readonly intent: ReturnType<typeof difference>; readonly mayFail: boolean },
): Promise<string | undefined> {
  const { fixture, random } = turn;
  const slots = random.shuffled(fixture.accepted);
  for (const through of change.mayFail ? slots.map((slot) => [slot]) : [slots]) {
    const outcome = await fixture.change(turn, { ...change, argv: ['set', ...options], through });
    if (outcome.code === 0) return outcome.output;
  }
  return undefined;
}

/** Gives the role `update` to the other owner. */
export async function handOver(turn: Turn): Promise<void> {
  await editManifest(turn, ({ owners }) => ({
    owners: owners.map((owner) => ({
      ...owner,
      roles: owner.roles.includes('update') ? ['recovery'] : ['update', 'recovery'],
    })),
  }));
}

/** One of the files before the newest, if there is one. */
function older({ random }: Turn, files: readonly string[]): string {
  return random.pick(files.slice(0, -1)) ?? files.at(-1) ?? '';
}

/**
 * Adds or removes a workload with `generate --keep` and `set`. Nothing else may change, however old
 * the operator's files are.
 */
export async function deploy(turn: Turn, stale?: 'values' | 'manifest'): Promise<void> {
  const { fixture, random, operator } = turn;
  const { valuesFiles, manifestFiles, target } = fixture.installation;
  const job = `job-${random.int(3)}`;
  const jobs = Object.keys(documentOf(fixture.decided.manifest).workloads).filter((name) =>
    name.startsWith('job-'),
  );
  const isListed = jobs.includes(job);
  const next = isListed ? jobs.filter((name) => name !== job) : [...jobs, job];
  const active = async (): Promise<string> =>
    await fixture.write(
      'active.json',
      (await operator.must(['manifest'], fixture.endpoints)).stdout,
    );
  const keep = stale === 'manifest' ? older(turn, manifestFiles) : await active();
  const values = stale === 'values' ? older(turn, valuesFiles) : (valuesFiles.at(-1) ?? '');
  const [yaml, out] = [await fixture.write('app.yaml', application(next)), fixture.path('made')];
  const files = ['-f', yaml, '--out', out, '--keep', keep, '--reference-values', values];
  const generated = await operator.run([...GENERATE, ...files]);
  if (generated.code !== 0) return fixture.noteRefusal(generated);
  const intent = { [`workloads ${job}`]: isListed ? undefined : 'listed' };
  const options = ['--manifest', join(out, 'manifest.json')];
  // The newest values are stale too if an owner has dropped the build of an unfinished upgrade.
  const isDropped = target !== undefined && !fixture.decided.facts.has(buildFact(target.entry));
  await setManifest(turn, options, { intent, mayFail: stale !== undefined || isDropped });
  return undefined;
}

/** Sets an earlier manifest as it is. The signer must be shown everything that this undoes. */
export async function setOldManifest(turn: Turn): Promise<void> {
  const { fixture } = turn;
  const file = older(turn, fixture.installation.manifestFiles);
  const old = factsOfManifest(await readFile(file, 'utf8'));
  const intent = difference(factsOfManifest(fixture.decided.manifest), old);
  const output = await setManifest(turn, ['--manifest', file], { intent, mayFail: true });
  for (const fact of output === undefined ? [] : Object.keys(intent)) {
    const path = fact.startsWith('workloads') ? fact.replace(' ', '.') : fact.split(' ')[0];
    if (new RegExp(`^ *(added|removed|changed) ${path}`, 'm').test(output ?? '')) continue;
    fixture.violations.push(new Violation('I15', `witan set does not show its change of ${fact}`));
  }
}

/** Each changes other facts than the rest, so the outcome does not depend on their order. */
const RACING: readonly ((turn: Turn) => Promise<void>)[] = [
  deleteSecret,
  changeVolume,
  handOver,
  (turn) => rotate(turn, 'secret'),
  (turn) => deploy(turn),
];

/** Both operators make a change at the same time. */
export async function twoOperators({ fixture, random }: Turn): Promise<void> {
  const steps = random.shuffled(RACING);
  for (const operator of fixture.operators) await fixture.catchUp(operator);
  const results = await Promise.allSettled(
    fixture.operators.map(async (operator, at) => {
      const own = new SimRandom(random.int(2 ** 32), 0);
      await steps[at]?.({ fixture, operator, random: own, isRacing: true });
    }),
  );
  for (const result of results) if (result.status === 'rejected') throw result.reason;
}
