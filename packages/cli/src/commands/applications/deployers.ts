/** `witan application grant`, `revoke`, `pause` and `resume`. */
import { basename } from 'node:path';
import type { SettledDeployment } from '@witan/client';
import { loadApprovalPublicKey, publicKeyPemOf, spkiFingerprint, spkiOf } from '@witan/keys';
import { isLabel, type ValidatedManifest } from '@witan/manifest';
import { withKeys, withoutKeys, withPaused, type DeployKey } from '../../applications/grants.ts';
import { change, type Updated, type UpdateOptions } from '../../approvals/application-update.ts';
import { reportUpdate } from '../../approvals/outcomes.ts';
import type { CommandContext } from '../../context.ts';
import { exportCluster, refuseOtherFile } from '../../trust/cluster-file.ts';
import { CliError, missingOption, wrongOption } from '../../errors.ts';
import { readText } from '../../files.ts';
import { leftBehind } from '../../protections/deployers.ts';

interface Options extends UpdateOptions {
  readonly threshold?: string;
  readonly allowRenewals?: boolean;
}

export async function grant(
  context: CommandContext,
  application: string,
  { key = [], out, ...options }: Options & { readonly key?: string[]; readonly out?: string },
): Promise<void> {
  const threshold = thresholdOf(options);
  if (key.length === 0 && threshold === undefined)
    throw missingOption({ option: '--key', expected: 'a public key file', found: 'nothing' });
  const keys = await Promise.all(key.map(readKey));
  if (out !== undefined) await refuseOtherFile(out);
  const updated = await update(context, options, (active, deployment) => {
    const next = withKeys(active, application, keys, threshold);
    if (keys.length > 0 && options.allowRenewals !== true) refuseRenewals(deployment);
    return next;
  });
  if (updated.status === 'dry-run') return reportUpdate(context, updated);
  if (out !== undefined)
    await exportCluster(context, { ...options, cluster: updated.json.clusterId }, out);
  const next =
    out === undefined
      ? 'Next: witan context export --out witan-cluster.json, for the pipeline.\n'
      : `Next: commit ${out}, and start the pipeline with witan context import.\n`;
  reportUpdate(context, { ...updated, text: updated.text + next });
}

export async function revoke(
  context: CommandContext,
  application: string,
  names: readonly string[],
  { all = false, ...options }: Options & { readonly all?: boolean },
): Promise<void> {
  if (all === names.length > 0) {
    const expected = 'either the names of deploy keys or --all';
    throw wrongOption({ option: '[name...]', expected, found: all ? 'both' : 'neither' });
  }
  const threshold = thresholdOf(options);
  const updated = await update(context, options, (active) =>
    withoutKeys(active, application, all ? undefined : names, threshold),
  );
  const left = leftBehind(updated.manifest, application);
  const lists = [
    ['These pods stay accepted until you deploy a reviewed version', left.acceptedPods],
    ['If the key was misused, replace these afterwards', left.secretsToReplace],
    ['Other applications are affected through', left.shared],
  ] as const;
  const text = lists
    .filter(([, list]) => list.length > 0)
    .map(([title, list]) => `${title}:\n  ${list.join('\n  ')}\n`);
  const json = { ...updated.json, ...left };
  reportUpdate(context, { ...updated, json, text: updated.text + text.join('') });
}

export async function setPaused(
  isPaused: boolean,
  context: CommandContext,
  application: string | undefined,
  options: UpdateOptions,
): Promise<void> {
  const edit = (active: ValidatedManifest) => withPaused(active, application, isPaused);
  reportUpdate(context, await update(context, options, edit));
}

function update(
  context: CommandContext,
  options: UpdateOptions,
  edit: (active: ValidatedManifest, deployment: SettledDeployment) => ValidatedManifest,
): Promise<Updated> {
  return change(context, options, ({ deployment }) => ({
    manifest: edit(deployment.manifest, deployment),
    application: undefined,
    advice: [],
  }));
}

/** One team's releases must not make the pods of all others renew (I17). */
export function refuseRenewals({ meshCaPolicy, manifest }: SettledDeployment): void {
  if (meshCaPolicy !== 'per-update' || manifest.renewOnUpdate === 'changed') return;
  const message =
    "each release would renew the certificates of all applications' pods; run " +
    'witan rotate mesh-ca-policy stable first, or accept that with --allow-renewals';
  throw new CliError('CLI_USAGE', message, { fields: { expected: 'stable', found: meshCaPolicy } });
}

function thresholdOf({ threshold: found }: Options): number | undefined {
  if (found === undefined) return undefined;
  if (/^[1-9]\d{0,2}$/.test(found)) return Number(found);
  throw wrongOption({ option: '--threshold', expected: '1 to the number of keys', found });
}

async function readKey(path: string): Promise<DeployKey> {
  const key = loadApprovalPublicKey(await readText(path, 'deploy key'));
  const fingerprint = spkiFingerprint(spkiOf(key));
  const stem = basename(path).replace(/(\.pub)?\.(pem|jwk|json|pub)$/, '');
  const name = isLabel(stem) ? stem : `key-${fingerprint.slice(0, 8)}`;
  return { name, publicKey: publicKeyPemOf(key), fingerprint };
}
