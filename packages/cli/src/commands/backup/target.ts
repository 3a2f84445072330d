/**
 * Compares the running Coordinators with a backup, before anything is sent to them. The result only
 * warns or refuses: it never widens the set of Coordinators that get a share (I12).
 */
import { isDeepStrictEqual } from 'node:util';
import { isTrustFailure, type EndpointStatus, type ReplicaStatus } from '@witan/client';
import { FLOOR_KEEPER_GIVEN_UP, isLossName, type ValidatedManifest } from '@witan/manifest';
import { unknownSlot } from '../../unknown-name.ts';
import type { CommandContext } from '../../context.ts';
import { CliError } from '../../errors.ts';
import type { RecoverOptions } from '../../recovery/recover.ts';
import type { BackupFile } from './file.ts';
import { connect } from '../../trust/connect.ts';

/** The manifests that the running Coordinators are compared with. */
export interface Manifests {
  /** The one that says who may get a share. */
  readonly trusted: ValidatedManifest;
  /** The latest that this machine knows, and that running pods have presumably seen. */
  readonly latest: ValidatedManifest | undefined;
  /** The backup's own, if it is known. */
  readonly restored: ValidatedManifest | undefined;
}

const FOLLOW =
  'Clients and running pods will follow the restored cluster, so the original must be gone for ' +
  'good.\n';
const KEEP_PODS =
  'To keep the pods running, apply the latest installation instead, and pass the latest manifest ' +
  'with --manifest and --owner-key; witan backup extract writes it as latest-manifest.json.\n';
const NOT_FOLLOW =
  'Warning: running pods will not follow the restored cluster, because the latest manifest does ' +
  'not list these Coordinators. Restart all pods after the restore, and generate them again if ' +
  `they refuse retired builds.\n${KEEP_PODS}`;
const UNTRUSTED =
  'The last verified manifest does not list these Coordinators. If they are from before an ' +
  'upgrade or a scaling and you still trust that build, pass the manifest of that time with ' +
  `--manifest; all pods must then be restarted.\n${KEEP_PODS}`;

/**
 * Prints how the installation differs from the backup's, and what pods will do.
 *
 * @returns what to do once the cluster serves
 * @throws CliError CLI_RESTORE_*; ClientError if an endpoint is unreachable or not trusted
 */
export async function checkTarget(
  context: CommandContext,
  options: RecoverOptions,
  { header }: BackupFile,
  { trusted, latest, restored }: Manifests,
): Promise<string> {
  const note = (text: string): void => context.printer.note(text);
  const answers = await statusesUnder(context, options, trusted);
  if (options.manifest === undefined && answers.some(isRefused)) note(UNTRUSTED);
  const statuses = answers.map((answer) => {
    if (answer.kind === 'failed') throw answer.error;
    return answer.status;
  });
  // A failed attestation is an answer here, and no error to report.
  const quiet = { ...context, printer: { ...context.printer, note: () => undefined } };
  const isListedIn = async (manifest: ValidatedManifest): Promise<boolean> =>
    isDeepStrictEqual(manifest.coordinators, trusted.coordinators) ||
    !(await statusesUnder(quiet, options, manifest)).some(isRefused);
  refuseServing(statuses);
  const isOther = restored !== undefined && !(await isListedIn(restored));
  if (restored !== undefined) {
    note(`The backup's manifest ${isOther ? 'does not list' : 'lists'} these Coordinators.\n`);
  } else if (options.ownerKey === undefined) {
    note(
      'This backup does not name its Coordinators. If they were upgraded or scaled since, pass ' +
        'the latest manifest with --manifest and --owner-key.\n',
    );
  }
  const isFollowed = latest === undefined || (await isListedIn(latest));
  note(isFollowed ? FOLLOW : NOT_FOLLOW);
  // Once the restore has begun, another owner may have approved a manifest.
  const hasBegun = statuses.every(({ recovery }) => recovery?.clusterId === header.floor.clusterId);
  if (isOther && options.ownerKey === undefined && !hasBegun) {
    throw new CliError('CLI_RESTORE_OTHER_INSTALLATION');
  }
  const scale = checkSlots(header.slots, statuses, options.acceptMissing ?? []);
  note(scale);
  return scale + (isFollowed ? '' : 'Restart all pods: they do not accept these Coordinators.\n');
}

async function statusesUnder(
  context: CommandContext,
  options: RecoverOptions,
  { coordinators }: ValidatedManifest,
): Promise<readonly EndpointStatus[]> {
  // A new installation has a cluster ID of its own.
  const client = await connect(context, options, coordinators, {});
  try {
    return await client.getStatus();
  } finally {
    client.close();
  }
}

function isRefused(answer: EndpointStatus): boolean {
  return answer.kind === 'failed' && isTrustFailure(answer.error.code);
}

function refuseServing(statuses: readonly ReplicaStatus[]): void {
  const serving = statuses.find(({ phase }) => phase === 'serving');
  if (serving === undefined) return;
  const fields = { slot: serving.slot, found: `generation ${serving.generation}` };
  throw new CliError('CLI_RESTORE_TARGET_IN_USE', { fields });
}

/** @returns advice if the installation has other slots than the backup */
function checkSlots(
  saved: readonly string[],
  statuses: readonly ReplicaStatus[],
  givenUp: readonly string[],
): string {
  const known = [...saved, FLOOR_KEEPER_GIVEN_UP];
  const unknown = givenUp.find((slot) => !known.includes(slot) && !isLossName(slot));
  if (unknown !== undefined) throw unknownSlot(unknown, known);
  const found = [...new Set(statuses.map(({ slot }) => slot))].toSorted();
  const installed = [...new Set(statuses.flatMap(({ slots }) => slots))];
  if (installed.some((slot) => !found.includes(slot))) {
    throw new CliError('CLI_RESTORE_SLOTS_MISSING', { fields: { expected: installed, found } });
  }
  const lacking = saved.filter((slot) => !found.includes(slot) && !givenUp.includes(slot));
  if (lacking.length > 0) {
    const message =
      'the installation lacks slots of the backup, and nothing was sent; install them, or pass ' +
      `--accept-missing ${lacking.join(' ')}`;
    throw new CliError('CLI_RESTORE_SLOTS_MISSING', message, {
      fields: { expected: saved, found },
    });
  }
  const extra = found.filter((slot) => !saved.includes(slot));
  if (extra.length === 0 && found.length === saved.length) return '';
  const idle = extra.length === 0 ? '' : ` Until then, ${extra.join(', ')} will stay sealed.`;
  return (
    `The backup has ${saved.length} slots, and the installation ${found.length}. After the ` +
    `restore, run witan scale ${found.length}, or witan cluster scale ${found.length} without ` +
    `Kubernetes.${idle}\n`
  );
}
