/** Pods of version 0.3.0 and earlier refuse a history of more than `TRANSITIONS_MAX` (I14). */
import { TRANSITIONS_MAX, TRANSITIONS_RESERVE, type ValidatedManifest } from '@witan/manifest';
import { CliError } from '../errors.ts';
import type { Asked } from './removals.ts';

const STRANDS =
  `running pods of version 0.3.0 or earlier cannot restart after generation ${TRANSITIONS_MAX}; ` +
  'deploy their workloads with this CLI first, or set WITAN_STRAND_OLD_PODS=true';

/**
 * Keeps the last generations that such pods accept for the updates that replace them.
 *
 * @throws CliError CLI_PODS_TOO_OLD; ClientError
 */
export async function refuseLastGenerations(
  { context, client, deployment }: Asked,
  next: ValidatedManifest,
): Promise<void> {
  const left = TRANSITIONS_MAX - deployment.mark.generation;
  if (left < 0 || left > TRANSITIONS_RESERVE) return;
  context.printer.note(
    `Note: after generation ${TRANSITIONS_MAX}, the cluster prunes its history. ` +
      'To keep all of it, archive the output of witan history --json, or a backup.\n',
  );
  if (context.env['WITAN_STRAND_OLD_PODS'] === 'true') return;
  const { stranded = [] } = (await client.getRotations({ withStranded: true })).seed;
  const { workloads: active } = deployment.manifest;
  const old = stranded.filter((name) => active.has(name));
  const untouched = old.filter((name) => active.get(name)?.text === next.workloads.get(name)?.text);
  if (untouched.length === 0 || (left > 0 && untouched.length < old.length)) return;
  throw new CliError('CLI_PODS_TOO_OLD', STRANDS, { fields: { workloads: untouched.join(', ') } });
}
