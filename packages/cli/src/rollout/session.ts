/** One run of `witan deploy` or `witan helm` against an installation. */
import { join } from 'node:path';
import type { SettledDeployment } from '@witan/client';
import type { Updated, UpdateOptions } from '../approvals/submit.ts';
import { CliError } from '../errors.ts';
import { writeOutput } from '../files.ts';
import type { Steps } from '../kubernetes/steps.ts';
import { openSigners } from '../owner-keys/signer.ts';
import type { Reader } from '../approvals/read-values.ts';
import { trusted } from '../trust/trust.ts';
import type { Workspace } from '../workspace/workspace.ts';
import type { KubernetesVersion } from './version.ts';

/** One run against an installation. */
export interface Session extends Owners {
  readonly steps: Steps;
  readonly workspace: Workspace;
  /** Undefined before the first manifest. */
  readonly active: SettledDeployment | undefined;
  /** A file with the manifest that the change builds on, if there is one. */
  readonly keep: string | undefined;
  readonly version: KubernetesVersion | undefined;
  /** Whether a failed rollout may print decrypted lines without a terminal. */
  readonly showsLogs?: boolean;
}

/** Files with the keys of owners. */
export interface Owners {
  /** Private keys that approve. */
  readonly keys: readonly string[];
  readonly publicKeys: readonly string[];
  /** Whether the options list owners, who then replace those of the active manifest. */
  readonly areListed: boolean;
}

/** The copy of the manifest that was active when a command last looked. */
export function activeFile(directory: string): string {
  return join(directory, 'manifest-in-force.json');
}

/** Must follow every update, because `--cluster new` builds on this copy. */
export async function writeActive({ workspace }: Session, { manifest }: Updated): Promise<void> {
  await writeOutput({ path: activeFile(workspace.directory), content: manifest.bytes });
}

/** The session after its manifest was set. It names the cluster, which may have been new. */
export function withCluster(session: Session, { json }: Updated): Session {
  const cluster = { ...session.workspace.cluster, cluster: json.clusterId };
  return { ...session, workspace: { ...session.workspace, cluster } };
}

/** The options with which the session's owners sign. Other owners may add their approvals later. */
export function signingOptions({ workspace, keys }: Session): UpdateOptions {
  const { cluster, directory } = workspace;
  return { ...cluster, ownerKey: keys, initdata: [directory], propose: true };
}

/** @throws CliError CLI_APPROVALS_PENDING */
export function requireApproved(
  { steps }: Session,
  updated: Updated,
  { flags = '', isLast = false }: { readonly flags?: string; readonly isLast?: boolean } = {},
): Updated {
  if (updated.status === 'set') steps.noteOnce(`Generation ${updated.generation} is active.`);
  if (updated.sharesError !== undefined) throw updated.sharesError;
  if (updated.status !== 'pending') return updated;
  const command = `witan approve --proposal ${updated.proposal ?? ''} --owner-key KEY${flags}`;
  const next = isLast ? 'that completes the rollout' : 'when they have, run this command again';
  const message = `other owners must approve the change; ${next}`;
  throw new CliError('CLI_APPROVALS_PENDING', message, { fields: { command } });
}

/** Runs `use` with a connection for reading records and values; none before the first manifest. */
export async function withReader<Value>(
  { steps: { context }, workspace, keys, active: deployment }: Session,
  use: (reader: Reader | undefined) => Promise<Value>,
): Promise<Value> {
  if (deployment === undefined) return await use(undefined);
  const signers = await openSigners(context, keys);
  const { client } = await trusted(context, workspace.cluster, deployment.manifest.coordinators);
  try {
    return await use({ context, client, deployment, signers });
  } finally {
    client.close();
  }
}
