/** `witan rotate …` and `witan revocations`: key rotation and certificate revocation. */
import { toPem } from '@witan/attestation';
import type {
  CaProgress,
  RecordedRotation,
  RevocationsAnswer,
  RotationsAnswer,
  SeedProgress,
  SettledDeployment,
} from '@witan/client';
import { epoch } from '@witan/core';
import { rotationOfText, type RotationStep } from '@witan/manifest';
import { rotationChange } from '../../approvals/change.ts';
import { collect, reportGiven, sendEach, type CollectOptions } from '../../approvals/one-by-one.ts';
import { ACTIVATE_SEED, wordsWithCommitment } from '../../checks/seed-commitment.ts';
import { noteClocks } from '../../checks/clocks.ts';
import { noteJoining } from '../../checks/joining.ts';
import { refuseStranding } from '../../checks/stranded-pods.ts';
import type { CommandContext } from '../../context.ts';
import { CliError } from '../../errors.ts';
import { keepDealt } from '../../shares/dealt-shares.ts';
import { writeOutput } from '../../files.ts';
import { namesIn } from '../../output/owner-names.ts';
import { table, type Output } from '../../output/printer.ts';
import { unknownName } from '../../unknown-name.ts';
import { withClient, type TrustOptions } from '../../trust/trust.ts';
import { secretsOf } from '../../manifests/secret-users.ts';

export interface RotateOptions extends TrustOptions, CollectOptions {
  readonly force?: boolean;
  readonly strandOldPods?: boolean;
  /** Commitment to the next seed, 64 hex digits. */
  readonly commitment?: string;
}

export interface RevocationsOptions extends TrustOptions {
  readonly out?: string;
}

/** The step of `witan cluster confirm`, which is approved and recorded like a rotation. */
const CONFIRM = 'confirm';

/** @throws CliError, ClientError */
export async function rotate(
  context: CommandContext,
  words: string,
  options: RotateOptions,
): Promise<void> {
  // Other steps do not depend on cluster state, so they are validated before connecting.
  if (words !== ACTIVATE_SEED && words !== CONFIRM) readStep(words, options.force === true);
  await withClient(context, options, async (client) => {
    const deployment = await client.getDeployment();
    if (deployment.kind === 'founded') throw noManifest();
    noteClocks(context, deployment.mark.timeMs);
    const withStranded = words === 'seed prepare' || words === ACTIVATE_SEED;
    const before = await client.getRotations({ withStranded });
    refuseStranding(context, before.seed, options);
    if (withStranded) noteJoining(context, [{ ...before, simulated: deployment.simulated }]);
    const step =
      words === CONFIRM
        ? confirmationOf(deployment)
        : readStep(
            wordsWithCommitment(words, before.seed, options.commitment),
            options.force === true,
          );
    refuseUnknownSecret(deployment, step);
    const { clusterId, transitionHash: previousTransition } = before;
    const place = { clusterId, previousTransition, number: before.records.at(-1)?.number ?? 0 };
    const change = rotationChange({ ...place, epoch: epoch(before.epoch) }, step);
    if (step.target === 'mesh-ca-policy') context.printer.note(change.note);
    const collected = await collect(context, options, deployment.manifest, change);
    if (collected.kind === 'prepared') return;
    const { approvals, names: approvedBy } = collected;
    if (collected.kind === 'one-by-one') {
      const given = await sendEach(client, change, approvals);
      reportGiven(context, approvedBy, change, given);
      if (given.inEffect && deals(step)) await keepDealt(context, options, client, deployment);
      return;
    }
    const record = await client.rotate({ ...place, step, approvals });
    const after = await client.getRotations();
    context.printer.result<'RotateRoot' | 'RotateSeed' | 'RotateSecret'>(
      { ok: true, ...recordToJson(record), approvedBy, ...statusToJson(after) },
      `Step ${record.number}: ${record.step}${versionOf(record)}.\n` +
        `Approved by ${approvedBy.join(', ')}.\n${describeNext(step, after)}`,
    );
    if (deals(step)) await keepDealt(context, options, client, deployment);
  });
}

/** The owner vouches for the deployment, which was verified against this machine's floor. */
function confirmationOf({ recovery, unconfirmed }: SettledDeployment): RotationStep {
  if (recovery !== undefined && unconfirmed) return { target: 'confirm', recovery: recovery.hash };
  const fields = { expected: 'a recovery that owners have not confirmed', found: 'none' };
  throw new CliError('CLI_USAGE', 'there is nothing to confirm', { fields });
}

/** Whether a step deals new recovery shares. */
function deals(step: RotationStep): boolean {
  return step.target === 'seed' && step.step === 'activate';
}

/** @throws CliError, ClientError */
export async function rotations(context: CommandContext, options: TrustOptions): Promise<void> {
  const { answer, nameOf } = await withClient(context, options, async (client) => {
    const deployment = await client.getDeployment();
    const owners = deployment.kind === 'settled' ? deployment.manifest.owners : [];
    return { nameOf: namesIn(owners), answer: await client.getRotations() };
  });
  const head = ['STEP', 'WHAT', 'VERSION', 'TIME', 'APPROVED BY'];
  const rows = answer.records.map((record) => [
    String(record.number),
    record.step,
    String(record.version),
    new Date(record.timeMs).toISOString(),
    record.approvedBy.map(nameOf).join(', '),
  ]);
  const sealing = answer.sealingPending
    ? 'A new generation of sealing keys will be created.\n'
    : '';
  const records = answer.records.map(recordToJson);
  context.printer.result<'RotateStatus'>(
    { ok: true, clusterId: answer.clusterId, records, ...statusToJson(answer) },
    `${rows.length === 0 ? 'Nothing was rotated yet.\n' : table([head, ...rows])}` +
      `${describeCa('Root CA', answer.root)}${describeCa('Mesh CA', answer.meshCa)}` +
      `${describeSeed(answer.seed)}${sealing}`,
  );
}

/** @throws CliError CLI_FILE_NOT_WRITTEN; ClientError */
export async function revocations(
  context: CommandContext,
  options: RevocationsOptions,
): Promise<void> {
  const answer = await withClient(context, options, (client) => client.getRevocations());
  if (options.out !== undefined) await writeLists(options.out, answer);
  const head = ['SERIAL', 'WORKLOAD', 'REVOKED', 'WOULD EXPIRE'];
  const time = (ms: number): string => new Date(ms).toISOString();
  const rows = answer.revoked.map((one) => [
    one.serial,
    one.workload,
    time(one.revokedMs),
    time(one.notAfterMs),
  ]);
  const written = options.out === undefined ? '' : `CRLs written to ${options.out}.\n`;
  const { revoked, revokedCount, listsLeftOut } = answer;
  const more = revokedCount - revoked.length;
  const notes =
    (more === 0 ? '' : `And ${more} earlier ones.\n`) +
    (listsLeftOut === 0
      ? ''
      : `${listsLeftOut} previous mesh CAs have lost records or too many revocations for a CRL, ` +
        'so peers that check CRLs reject all their certificates.\n');
  context.printer.result<'Revocations'>(
    {
      ok: true,
      clusterId: answer.clusterId,
      number: answer.number,
      revoked: revoked.map((one) => ({ ...one })),
      revokedCount,
      lists: answer.revocationLists.length,
      listsLeftOut,
    },
    `${rows.length === 0 ? 'No certificate is revoked.\n' : table([head, ...rows])}` +
      `${notes}${written}`,
  );
}

/** @throws CliError CLI_USAGE */
function readStep(words: string, force: boolean): RotationStep {
  const step = rotationOfText(force ? `${words} force` : words);
  if (step !== undefined) return step;
  const expected = words.startsWith('mesh-ca-policy ')
    ? 'stable or per-update'
    : 'a secret’s name (DNS label), or prepare, activate or retire; --force only with these';
  const fields = { expected, found: words.slice(0, 80) };
  throw new CliError('CLI_USAGE', 'unknown rotation step; see --help', { fields });
}

/** The cluster also rejects this; checking here avoids asking owners to sign a misspelled name. */
function refuseUnknownSecret({ manifest }: SettledDeployment, step: RotationStep): void {
  if (step.target !== 'secret') return;
  const names = secretsOf(manifest);
  if (names.includes(step.name)) return;
  const message = 'no workload of the active manifest uses this secret';
  throw unknownName('CLI_SECRET_UNKNOWN', message, { found: step.name, known: names });
}

function noManifest(): CliError {
  const message = 'rotation requires a manifest';
  return new CliError('CLI_USAGE', message, { fields: { expected: 'a manifest', found: '' } });
}

async function writeLists(path: string, { revocationLists }: RevocationsAnswer): Promise<void> {
  const pem = revocationLists.map((der) => toPem('X509 CRL', der));
  await writeOutput({ path, content: pem.join('') });
}

function describeNext(step: RotationStep, { root, meshCa, seed }: RotationsAnswer): string {
  switch (step.target) {
    case 'secret':
      return 'Workloads receive it at their next renewal.\n';
    case 'sealing':
      return 'The leader starts a new generation of sealing keys.\n';
    case 'confirm':
      return 'Every Coordinator build that the manifest lists can join again.\n';
    case 'mesh-ca-policy':
      return 'It applies from the next manifest update or mesh CA rotation on.\n';
    case 'root':
      return describeCa('Root CA', root);
    case 'mesh-ca':
      return describeCa('Mesh CA', meshCa);
    case 'seed':
      return describeSeed(seed);
    default:
      return step satisfies never;
  }
}

function describeCa(
  what: string,
  { phase, active, holdersLeft, workloadsLeft }: CaProgress,
): string {
  const number = `${what} ${active}`;
  if (phase === 'idle') return `${number} is in use.\n`;
  const next = phase === 'prepared' ? 'activate' : 'retire';
  const before =
    phase === 'prepared'
      ? 'the next one is distributed with it'
      : 'the previous one is still valid';
  const left =
    holdersLeft === 0
      ? `Ready to ${next}.`
      : `${holdersLeft} to renew before ${next}: ${workloadsLeft.join(', ')}.`;
  return `${number} is in use, and ${before}. ${left}\n`;
}

function describeSeed({ phase, number, commitment, slotsLeft, neededBy }: SeedProgress): string {
  if (phase === 'idle') return `Seed ${number} is in use.\n`;
  if (phase === 'activated') {
    const left =
      neededBy.length === 0
        ? 'Ready to retire the previous one.'
        : `To rotate before retire: ${neededBy.join(', ')}.`;
    return `Seed ${number} is in use, and the previous one is not retired yet. ${left}\n`;
  }
  const next = `Seed ${number} is in use, and the next one is being distributed to all members.`;
  if (commitment === undefined) return `${next} The leader has not recorded it yet.\n`;
  const left =
    slotsLeft.length === 0
      ? 'Ready to activate.'
      : `Not yet confirmed by: ${slotsLeft.join(', ')}.`;
  return `${next} ${left}\nIts commitment is ${commitment}.\n`;
}

function versionOf({ version }: RecordedRotation): string {
  return version === 0 ? '' : `, version ${version}`;
}

function recordToJson(record: RecordedRotation): Output['RotationStep'] {
  const { number, step, version, transitionHash, approvedBy, timeMs, index } = record;
  return { number, step, version, transitionHash, approvedBy, timeMs, index };
}

function statusToJson(
  answer: RotationsAnswer,
): Omit<Output['RotateStatus'], 'ok' | 'clusterId' | 'records'> {
  const { root, meshCa, seed, sealingPending } = answer;
  const { phase, number, commitment = null, slotsLeft, neededBy } = seed;
  const seedJson = { phase, number, commitment, slotsLeft, neededBy };
  return { root: { ...root }, meshCa: { ...meshCa }, seed: seedJson, sealingPending };
}
