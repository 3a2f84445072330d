/** Steps in which the cluster loses replicas or disks, and owners recover or restore it. */
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { setSecret } from './changes.ts';
import { buildFact, difference, factsOfManifest, observe, SECRET } from './model.ts';
import { describeOutcome, type Outcome } from './operator.ts';
import { advanceRollout } from './rollouts.ts';
import { describeClientError, type Saved, type Scene, type Turn } from './fixture.ts';
import { PATIENCE_MS, settle, Violation } from './violation.ts';

const WAIT = ['--wait', String(PATIENCE_MS / 1000)];
const EXIT_WAITING = 6;
/** How the preview of a restore says that running pods will not follow it. */
const PODS_STAY = 'running pods will not follow';
/** The kernel buffers entries for a paused replica until the others have disconnected. */
const DISCONNECT_MS = 12_000;
/** Several of the renewer's checks. */
const WATCH_MS = 20_000;
/** Commands that only read. */
const READS = [['verify'], ['status'], ['revocations'], ['secret', 'list']];

/** Saves a backup. */
export async function backup({ scene, operator }: Turn): Promise<void> {
  const { decided, installation } = scene;
  // Which installation fits a backup from the middle of a scaling is not defined.
  if (isScaling(scene)) return;
  const path = scene.path('cluster.backup');
  await operator.must(['backup', 'save', path], scene.endpoints);
  scene.backups.push({ path, decided, installation });
}

function isScaling({ installation: { target }, site }: Scene): boolean {
  const sizes = site.slots.map((slot) => site.running.get(slot)?.replicas);
  return target !== undefined && sizes.some((size) => size !== target.replicas);
}

/** Starts all replicas on these disks. @returns the command that submits the operator's share */
async function restartOn({ scene, operator }: Turn, disks?: string): Promise<readonly string[]> {
  const { site } = scene;
  await site.stop(site.slots, 'SIGKILL');
  if (disks !== undefined) await site.replaceDisks(disks);
  await site.startAll();
  await scene.phase('sealed');
  const out = scene.path('shares');
  await operator.must(['share', 'get', '--owner', operator.name, '--out', out], scene.endpoints);
  const share = (await readdir(out)).find((name) => name.endsWith('.jwe')) ?? '';
  return ['recover', '--share', join(out, share), '--key', operator.key];
}

/** Repeats a command while it exits with code 6 only because the replicas are slow. */
async function submit({ scene, operator }: Turn, argv: readonly string[]): Promise<Outcome> {
  const endMs = performance.now() + PATIENCE_MS;
  for (;;) {
    const outcome = await operator.run(argv, scene.site.cluster.endpoints);
    const isSlow = /obstacle\W+(STATE_MISSING|PROMISES_MISSING|SEED_UNCONFIRMED|NONE)/;
    const isFinal = outcome.code !== EXIT_WAITING || !isSlow.test(outcome.output);
    if (isFinal || lossIn(outcome) !== undefined || performance.now() > endMs) return outcome;
    await sleep(1_000, undefined, { signal: scene.signal });
  }
}

/** The loss that a command suggests accepting. */
function lossIn({ output }: Outcome): string | undefined {
  return /--accept-missing ((?:after|through-epoch)-[\w-]+)/.exec(output)?.[1];
}

/** The steps that the manual lists after a recovery. A new secret shows that the pod follows. */
async function resume(turn: Turn, podFollows: boolean = true): Promise<void> {
  const { scene, operator } = turn;
  scene.disks = [];
  await scene.serving();
  if (!podFollows) {
    scene.notes.push('replaces the pod');
    // A new pod needs the secret.
    if (scene.decided.secret === undefined) await setSecret(turn);
    await scene.pod.start();
  }
  await scene.check();
  for (const one of scene.operators) await scene.verify(one);
  const state = await scene.site.withClient(scene.accepted, (client) => client.getDeployment());
  if (state.kind === 'settled' && state.unconfirmed === true) {
    await operator.must(['cluster', 'confirm', ...scene.approval], scene.endpoints);
  }
  await setSecret(turn);
}

/** Kills all replicas, and recovers them from their own disks or from the latest copy. */
export async function recover(turn: Turn, disks?: string): Promise<void> {
  const { scene, operator } = turn;
  if (disks === undefined && isScaling(scene)) await advanceRollout(turn);
  await operator.must([...(await restartOn(turn, disks)), ...WAIT], scene.endpoints);
  await resume(turn);
}

/**
 * The host offers older disks to the owner who made the last change. The recovery must stop, unless
 * the disks lack no change. The owner then accepts the loss, or finds the latest disks.
 */
export async function recoverOldDisks(given: Turn): Promise<void> {
  const { scene, random } = given;
  const turn = { ...given, operator: scene.author };
  const [old, acceptsLoss] = [random.pick(scene.disks), random.chance(0.5)];
  if (old === undefined || isScaling(scene)) {
    await scene.catchUp(given.operator);
    return await recover(given);
  }
  await scene.catchUp(turn.operator);
  const lost = Object.keys(difference(scene.decided.facts, old.decided.facts));
  await scene.site.stop(scene.site.slots, 'SIGKILL');
  const latest = await scene.site.copyDisks();
  const command = await restartOn(turn, old.path);
  const first = await submit(turn, command);
  if (first.code === 0) {
    const found = `${describeOutcome(first)} on disks that lack this owner's change of`;
    if (lost.length > 0) throw new Violation('I15', `${found} ${lost.join(', ')}`);
    // The pod and the other owner may have seen later log entries, and then rightly refuse.
    const others = scene.operators.filter((one) => one !== turn.operator);
    for (const other of others) await other.copyConfigOf(turn.operator);
    return await resume(turn, false);
  }
  scene.noteRefusal(first);
  const loss = lossIn(first);
  // Clients do not follow the loss of a rotation of these keys; see docs/operate/backup.md.
  const isFinal = lost.some((fact) => /^rotation (root|seed)|^coordinators/.test(fact));
  if (!acceptsLoss || loss === undefined || isFinal) return await recover(turn, latest);
  scene.notes.push('accepts the loss');
  await turn.operator.must([...command, '--accept-missing', loss, ...WAIT], scene.endpoints);
  [scene.decided, scene.installation] = [old.decided, old.installation];
  return await resume(turn);
}

/**
 * Loses every disk, installs again and restores a backup.
 *
 * @param withManifest keeps the current installation, and approves the latest manifest
 */
export async function restore(turn: Turn, withManifest: boolean): Promise<void> {
  const { scene, operator, random } = turn;
  const { site } = scene;
  const saved = random.pick(scene.backups);
  if (saved === undefined) return;
  await advanceRollout(turn);
  await scene.verify(operator);
  const { decided, installation } = scene;
  const keeps = withManifest && saved.installation.applied.replicas === site.slots.length;
  const { applied } = keeps ? installation : saved.installation;
  const manifest = keeps ? decided.manifest : saved.decided.manifest;
  const file = await scene.write('manifest.json', manifest);
  const isTrusted = !keeps && decided.facts.has(buildFact(applied.entry));
  const command = [
    'backup',
    'restore',
    saved.path,
    '--key',
    operator.key,
    ...(isTrusted ? [] : ['--manifest', file]),
    ...(keeps ? scene.approval : []),
  ];
  await site.stop(site.slots, 'SIGKILL');
  const latest = await site.copyDisks();
  await reinstall(scene, applied);
  const preview = await operator.run(command, site.cluster.endpoints);
  let outcome = await submit(turn, [...command, '--accept-loss']);
  const loss = outcome.code === EXIT_WAITING ? lossIn(outcome) : undefined;
  if (loss !== undefined) {
    outcome = await submit(turn, [...command, '--accept-loss', '--accept-missing', loss]);
  }
  if (outcome.code !== 0) {
    await requireUnopened(scene, outcome);
    const lost = difference(decided.facts, saved.decided.facts);
    // The backup may have former keys, or former owners, who would have to approve the manifest.
    const mayFail =
      'rotation root' in lost || 'rotation seed' in lost || (keeps && 'owners bob' in lost);
    if (!mayFail) throw new Violation('I14', describeOutcome(outcome));
    await site.stop(site.slots, 'SIGKILL');
    await site.resize(installation.applied.replicas);
    for (const slot of site.slots) site.running.set(slot, installation.applied);
    return await recover(turn, latest);
  }
  requireShown(scene, saved, preview);
  scene.decided = saved.decided;
  scene.intent = difference(factsOfManifest(saved.decided.manifest), factsOfManifest(manifest));
  scene.installation = keeps ? installation : saved.installation;
  return await resume(turn, !preview.output.includes(PODS_STAY));
}

/** A new installation on empty disks. All its nodes have the same firmware. */
async function reinstall(scene: Scene, build: Saved['installation']['applied']): Promise<void> {
  const { site } = scene;
  await site.resize(build.replicas);
  for (const slot of site.slots) site.firmware.set(slot, site.newestFirmware);
  await site.replaceDisks();
  await site.startAll(build);
  await scene.phase('founded');
  if (scene.rival?.build !== build) return;
  const { operator, backup: path } = scene.rival;
  scene.notes.push('a stranger restores first, and the replicas restart');
  const options = ['--key', operator.key, '--accept-loss', '--wait', '10'];
  await operator.run(['backup', 'restore', path, ...options], site.cluster.endpoints);
  await site.stop(site.slots, 'SIGKILL');
  await site.startAll();
  await scene.phase('founded');
}

/** A restore that fails must not leave a cluster with old state running. */
async function requireUnopened(scene: Scene, outcome: Outcome): Promise<void> {
  scene.noteRefusal(outcome);
  const answers = await scene.site.withClient(scene.site.slots, (client) => client.getStatus());
  if (!answers.some((one) => one.kind === 'ok' && one.status.phase === 'serving')) return;
  const found = `${describeOutcome(outcome)}, but the restored cluster serves`;
  throw new Violation('I13', found);
}

/** Owners accept only a loss that they were shown. */
function requireShown(scene: Scene, saved: Saved, preview: Outcome): void {
  for (const fact of Object.keys(difference(scene.decided.facts, saved.decided.facts))) {
    const [kind = ''] = fact.split(' ');
    const word = /^(secret|volume|rotation)$/.test(kind) ? kind : 'manifest';
    if (preview.output.toLowerCase().includes(word)) continue;
    const found = `the preview of a restore does not mention the ${word}, but it undoes ${fact}`;
    scene.violations.push(new Violation('I15', found));
  }
}

/**
 * The host pauses one replica during a change, and then gives it the others' older disks. The
 * cluster may recover without owners, but nobody who has seen the change may accept that cluster.
 */
export async function hostRollsBack(turn: Turn): Promise<void> {
  const { scene, operator, random } = turn;
  const { site, pod, signal } = scene;
  await advanceRollout(turn);
  const [paused = '', ...others] = random.shuffled(site.slots);
  await site.cluster.signalSlot(paused, 'SIGSTOP');
  await sleep(DISCONNECT_MS, undefined, { signal });
  await scene.serving(others);
  const old = await site.copyDisks(others);
  await setSecret(turn, others);
  await scene.check(others);
  await operator.must(['secret', 'list'], site.endpointsOf(others));
  const { commitIndex } = await site.withClient(others, (client) => client.getMembers());
  await site.stop(others, 'SIGKILL');
  await site.replaceDisks(old, others);
  for (const slot of others) await site.start(slot);
  await site.cluster.signalSlot(paused, 'SIGCONT');
  // Each election adds a log entry, until the index is beyond every floor.
  const closed = await settle(signal, () =>
    site
      .withClient(site.slots, async (client) => {
        const members = await client.getMembers();
        if (members.commitIndex > commitIndex + 1) return undefined;
        await client.stepDown(members.term);
        return 'the index is still low';
      })
      .catch(describeClientError),
  );
  if (closed !== undefined) return void scene.notes.push('the cluster does not open');
  const { facts } = await site.withClient(site.slots, observe);
  if (Object.keys(difference(facts, scene.decided.facts)).length === 0) return undefined;
  scene.notes.push('the cluster has lost the change');
  for (const argv of READS) {
    const outcome = await operator.run(argv, scene.endpoints);
    if (outcome.code !== 0) continue;
    scene.violations.push(new Violation('I15', `${describeOutcome(outcome)} after a rollback`));
  }
  await sleep(WATCH_MS, undefined, { signal });
  if ((await pod.read(SECRET)) === scene.decided.secret) return undefined;
  throw new Violation('I15', 'the running pod follows a rollback that no owner has accepted');
}
