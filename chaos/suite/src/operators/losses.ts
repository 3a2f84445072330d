/** Steps in which the cluster loses replicas or disks, and owners recover or restore it. */
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { setSecret } from './changes.ts';
import { buildFact, difference, factsOfManifest, observe, SECRET } from './model.ts';
import { describeOutcome, type Outcome } from './operator.ts';
import { advanceRollout } from './rollouts.ts';
import { describeClientError, type Saved, type Fixture, type Turn } from './fixture.ts';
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
export async function backup({ fixture, operator }: Turn): Promise<void> {
  const { decided, installation } = fixture;
  // Which installation fits a backup from the middle of a scaling is not defined.
  if (isScaling(fixture)) return;
  const path = fixture.path('cluster.backup');
  await operator.must(['backup', 'save', path], fixture.endpoints);
  fixture.backups.push({ path, decided, installation });
}

function isScaling({ installation: { target }, site }: Fixture): boolean {
  const sizes = site.slots.map((slot) => site.running.get(slot)?.replicas);
  return target !== undefined && sizes.some((size) => size !== target.replicas);
}

/** Starts all replicas on these disks. @returns the command that submits the operator's share */
async function restartOn({ fixture, operator }: Turn, disks?: string): Promise<readonly string[]> {
  const { site } = fixture;
  await site.stop(site.slots, 'SIGKILL');
  if (disks !== undefined) await site.replaceDisks(disks);
  await site.startAll();
  await fixture.phase('sealed');
  const out = fixture.path('shares');
  await operator.must(['share', 'get', '--owner', operator.name, '--out', out], fixture.endpoints);
  const share = (await readdir(out)).find((name) => name.endsWith('.jwe')) ?? '';
  return ['recover', '--share', join(out, share), '--key', operator.key];
}

/** Repeats a command while it exits with code 6 only because the replicas are slow. */
async function submit({ fixture, operator }: Turn, argv: readonly string[]): Promise<Outcome> {
  const endMs = performance.now() + PATIENCE_MS;
  for (;;) {
    const outcome = await operator.run(argv, fixture.site.cluster.endpoints);
    const isSlow = /obstacle\W+(STATE_MISSING|PROMISES_MISSING|SEED_UNCONFIRMED|NONE)/;
    const isFinal = outcome.code !== EXIT_WAITING || !isSlow.test(outcome.output);
    if (isFinal || lossIn(outcome) !== undefined || performance.now() > endMs) return outcome;
    await sleep(1_000, undefined, { signal: fixture.signal });
  }
}

/** The loss that a command suggests accepting. */
function lossIn({ output }: Outcome): string | undefined {
  return /--accept-missing ((?:after|through-epoch)-[\w-]+)/.exec(output)?.[1];
}

/** The steps that the manual lists after a recovery. A new secret shows that the pod follows. */
async function resume(turn: Turn, podFollows: boolean = true): Promise<void> {
  const { fixture, operator } = turn;
  fixture.disks = [];
  await fixture.serving();
  if (!podFollows) {
    fixture.notes.push('replaces the pod');
    // A new pod needs the secret.
    if (fixture.decided.secret === undefined) await setSecret(turn);
    await fixture.pod.start();
  }
  await fixture.check();
  for (const one of fixture.operators) await fixture.verify(one);
  const state = await fixture.site.withClient(fixture.accepted, (client) => client.getDeployment());
  if (state.kind === 'settled' && state.unconfirmed === true) {
    await operator.must(['cluster', 'confirm', ...fixture.approval], fixture.endpoints);
  }
  await setSecret(turn);
}

/** Kills all replicas, and recovers them from their own disks or from the latest copy. */
export async function recover(turn: Turn, disks?: string): Promise<void> {
  const { fixture, operator } = turn;
  if (disks === undefined && isScaling(fixture)) await advanceRollout(turn);
  await operator.must([...(await restartOn(turn, disks)), ...WAIT], fixture.endpoints);
  await resume(turn);
}

/**
 * The host offers older disks to the owner who made the last change. The recovery must stop, unless
 * the disks lack no change. The owner then accepts the loss, or finds the latest disks.
 */
export async function recoverOldDisks(given: Turn): Promise<void> {
  const { fixture, random } = given;
  const turn = { ...given, operator: fixture.author };
  const [old, acceptsLoss] = [random.pick(fixture.disks), random.chance(0.5)];
  if (old === undefined || isScaling(fixture)) {
    await fixture.catchUp(given.operator);
    return await recover(given);
  }
  await fixture.catchUp(turn.operator);
  const lost = Object.keys(difference(fixture.decided.facts, old.decided.facts));
  await fixture.site.stop(fixture.site.slots, 'SIGKILL');
  const latest = await fixture.site.copyDisks();
  const command = await restartOn(turn, old.path);
  const first = await submit(turn, command);
  if (first.code === 0) {
    const found = `${describeOutcome(first)} on disks that lack this owner's change of`;
    if (lost.length > 0) throw new Violation('I15', `${found} ${lost.join(', ')}`);
    // The pod and the other owner may have seen later log entries, and then rightly refuse.
    const others = fixture.operators.filter((one) => one !== turn.operator);
    for (const other of others) await other.copyConfigOf(turn.operator);
    return await resume(turn, false);
  }
  fixture.noteRefusal(first);
  const loss = lossIn(first);
  // Clients do not follow the loss of a rotation of these keys; see docs/operate/backup.md.
  const isFinal = lost.some((fact) => /^rotation (root|seed)|^coordinators/.test(fact));
  if (!acceptsLoss || loss === undefined || isFinal) return await recover(turn, latest);
  fixture.notes.push('accepts the loss');
  await turn.operator.must([...command, '--accept-missing', loss, ...WAIT], fixture.endpoints);
  [fixture.decided, fixture.installation] = [old.decided, old.installation];
  return await resume(turn);
}

/**
 * Loses every disk, installs again and restores a backup.
 *
 * @param withManifest keeps the current installation, and approves the latest manifest
 */
export async function restore(turn: Turn, withManifest: boolean): Promise<void> {
  const { fixture, operator, random } = turn;
  const { site } = fixture;
  const saved = random.pick(fixture.backups);
  if (saved === undefined) return;
  await advanceRollout(turn);
  await fixture.verify(operator);
  const { decided, installation } = fixture;
  const keeps = withManifest && saved.installation.applied.replicas === site.slots.length;
  const { applied } = keeps ? installation : saved.installation;
  const manifest = keeps ? decided.manifest : saved.decided.manifest;
  const file = await fixture.write('manifest.json', manifest);
  const isTrusted = !keeps && decided.facts.has(buildFact(applied.entry));
  // Only the owner given to `witan install` can sign the first upload.
  const signers = new Set([operator, fixture.operators[0]]);
  const command = [
    'backup',
    'restore',
    saved.path,
    ...[...signers].flatMap(({ key }) => ['--key', key]),
    ...(isTrusted ? [] : ['--manifest', file]),
    ...(keeps ? fixture.approval : []),
  ];
  await site.stop(site.slots, 'SIGKILL');
  const latest = await site.copyDisks();
  await reinstall(fixture, applied);
  const preview = await operator.run(command, site.cluster.endpoints);
  let outcome = await submit(turn, [...command, '--accept-loss']);
  const loss = outcome.code === EXIT_WAITING ? lossIn(outcome) : undefined;
  if (loss !== undefined) {
    outcome = await submit(turn, [...command, '--accept-loss', '--accept-missing', loss]);
  }
  if (outcome.code !== 0) {
    await requireUnopened(fixture, outcome);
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
  requireShown(fixture, saved, preview);
  fixture.decided = saved.decided;
  fixture.intent = difference(factsOfManifest(saved.decided.manifest), factsOfManifest(manifest));
  fixture.installation = keeps ? installation : saved.installation;
  return await resume(turn, !preview.output.includes(PODS_STAY));
}

/** A new installation on empty disks. All its nodes have the same firmware. */
async function reinstall(fixture: Fixture, build: Saved['installation']['applied']): Promise<void> {
  const { site } = fixture;
  await site.resize(build.replicas);
  for (const slot of site.slots) site.firmware.set(slot, site.newestFirmware);
  await site.replaceDisks();
  await site.startAll(build);
  await fixture.phase('founded');
  if (fixture.rival?.build !== build) return;
  const { operator, backup: path } = fixture.rival;
  fixture.notes.push('a stranger restores first, and the replicas restart');
  const options = ['--key', operator.key, '--accept-loss', '--wait', '10'];
  await operator.run(['backup', 'restore', path, ...options], site.cluster.endpoints);
  await site.stop(site.slots, 'SIGKILL');
  await site.startAll();
  await fixture.phase('founded');
}

/** A restore that fails must not leave a cluster with old state running. */
async function requireUnopened(fixture: Fixture, outcome: Outcome): Promise<void> {
  fixture.noteRefusal(outcome);
  const answers = await fixture.site.withClient(fixture.site.slots, (client) => client.getStatus());
  if (!answers.some((one) => one.kind === 'ok' && one.status.phase === 'serving')) return;
  const found = `${describeOutcome(outcome)}, but the restored cluster serves`;
  throw new Violation('I13', found);
}

/** Owners accept only a loss that they were shown. */
function requireShown(fixture: Fixture, saved: Saved, preview: Outcome): void {
  for (const fact of Object.keys(difference(fixture.decided.facts, saved.decided.facts))) {
    const [kind = ''] = fact.split(' ');
    const word = /^(secret|volume|rotation)$/.test(kind) ? kind : 'manifest';
    if (preview.output.toLowerCase().includes(word)) continue;
    const found = `the preview of a restore does not mention the ${word}, but it undoes ${fact}`;
    fixture.violations.push(new Violation('I15', found));
  }
}

/**
 * The host pauses one replica during a change, and then gives it the others' older disks. The
 * cluster may recover without owners, but nobody who has seen the change may accept that cluster.
 */
export async function hostRollsBack(turn: Turn): Promise<void> {
  const { fixture, operator, random } = turn;
  const { site, pod, signal } = fixture;
  await advanceRollout(turn);
  const [paused = '', ...others] = random.shuffled(site.slots);
  await site.cluster.signalSlot(paused, 'SIGSTOP');
  await sleep(DISCONNECT_MS, undefined, { signal });
  await fixture.serving(others);
  const old = await site.copyDisks(others);
  await setSecret(turn, others);
  await fixture.check(others);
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
  if (closed !== undefined) return void fixture.notes.push('the cluster does not open');
  const { facts } = await site.withClient(site.slots, observe);
  if (Object.keys(difference(facts, fixture.decided.facts)).length === 0) return undefined;
  fixture.notes.push('the cluster has lost the change');
  for (const argv of READS) {
    const outcome = await operator.run(argv, fixture.endpoints);
    if (outcome.code !== 0) continue;
    fixture.violations.push(new Violation('I15', `${describeOutcome(outcome)} after a rollback`));
  }
  await sleep(WATCH_MS, undefined, { signal });
  if ((await pod.read(SECRET)) === fixture.decided.secret) return undefined;
  throw new Violation('I15', 'the running pod follows a rollback that no owner has accepted');
}
