/** What `witan deploy` and `witan helm` know before they change anything. */
import { cp } from 'node:fs/promises';
import { join } from 'node:path';
import { ClientError, type SettledDeployment } from '@witan/client';
import { trusted, withVerified } from '../trust/trust.ts';
import { createOwnerKey } from '../owner-keys/create.ts';
import { CliError } from '../errors.ts';
import { readManifest } from '../manifests/manifest-file.ts';
import { exists, readText, writeOutput } from '../files.ts';
import { readReferenceValues } from '../reference-values/reference-values-file.ts';
import { meetCluster, withClusterOf } from '../workspace/first-contact.ts';
import { syncInitdata } from '../workspace/initdata.ts';
import type { Workspace, WorkspaceOptions } from '../workspace/workspace.ts';
import type { Steps } from '../kubernetes/steps.ts';
import { openSigners } from '../owner-keys/signer.ts';
import { activeFile, type Owners, type Session } from './session.ts';
import { kubernetesVersion } from './version.ts';
import { isFirstContact } from '../trust/connect.ts';

/** Options about the owners and the active manifest. */
export interface SessionOptions extends WorkspaceOptions {
  /** The name of the owner whose key is in the workspace, and public key files of other owners. */
  readonly owner?: readonly string[];
  readonly recoveryOwner?: readonly string[];
  /** A manifest to trust the Coordinators by, instead of the one that was deployed last. */
  readonly keep?: string;
  readonly showLogs?: boolean;
}

/** Where a session works. */
interface SessionTarget {
  /** For objects that name none. */
  readonly namespace: string;
  /** For a dry run, the directory that takes all new files. */
  readonly scratch?: string | undefined;
  /** Asks the Coordinators for their manifest even if the workspace has never seen one. */
  readonly needsActive?: boolean;
}

const DEFAULT_OWNER = 'owner';
/** No owner's name looks like this. */
const KEY_FILE = /[/\\]|\.(pem|jwk|json)$/;

/**
 * Fetches the active manifest, so that entries removed by another owner are not restored.
 */
export async function openSession(
  steps: Steps,
  workspace: Workspace,
  options: SessionOptions,
  { namespace, scratch, needsActive = false }: SessionTarget,
): Promise<Session> {
  const { directory, stored, installed } = workspace;
  const version = await kubernetesVersion(steps);
  const owners = await ownersOf(workspace, options, scratch ?? directory);
  const base = { steps, workspace, version, ...owners, showsLogs: options.showLogs === true };
  const last = activeFile(directory);
  const known = options.keep ?? ((await exists(last)) ? last : undefined);
  const keep = activeFile(scratch ?? directory);
  const isUnknown = stored === undefined && known === undefined;
  const found = isUnknown && needsActive ? await findActive(base, options) : stored?.active;
  if (isUnknown && found === undefined) return { ...base, active: undefined, keep: undefined };
  if (stored === undefined && known !== undefined)
    await writeOutput({ path: keep, content: await readText(known, 'manifest') });
  const isNew = stored === undefined && options.cluster === 'new';
  const active = isNew ? undefined : (found ?? (await fetchActive(base, options, keep)));
  if (active !== undefined) {
    await writeOutput({ path: keep, content: active.manifest.bytes });
    const namespaces = [namespace, installed.namespace];
    // New pods inherit settings from the initdata beside `keep`, in a dry run too.
    if (scratch !== undefined && (await exists(join(directory, 'initdata'))))
      await cp(join(directory, 'initdata'), join(scratch, 'initdata'), { recursive: true });
    await syncInitdata(steps, scratch ?? directory, active.manifest, namespaces);
  }
  return { ...base, active, keep };
}

/** The manifest may have changed since, so it only names the Coordinators to trust. */
async function fetchActive(
  {
    steps: { context },
    workspace: { cluster },
    keys,
  }: Pick<Session, 'steps' | 'workspace' | 'keys'>,
  { strict = false }: SessionOptions,
  manifest: string,
): Promise<SettledDeployment> {
  if (await isFirstContact(context, cluster)) {
    const { coordinators } = await readManifest(manifest);
    const contact = withClusterOf({ ...cluster, strict }, await openSigners(context, keys));
    const id = await meetCluster(context, contact, coordinators, keys).catch((error: unknown) => {
      if (!(error instanceof CliError) || error.code !== 'CLI_CLUSTER_NOT_OWNED') throw error;
      // A new owner has approved nothing yet, so the file must be the active manifest.
      return withVerified(context, { ...contact, manifest }, (_, { clusterId }) =>
        Promise.resolve(clusterId),
      );
    });
    // Nothing is pinned, so the host could present any cluster to the next connection (I12).
    if (id === undefined) throw new ClientError('CLIENT_NO_MANIFEST');
  }
  const { client } = await trusted(context, { ...cluster, manifest });
  try {
    const deployment = await client.getDeployment();
    if (deployment.kind === 'founded') throw new ClientError('CLIENT_NO_MANIFEST');
    return deployment;
  } finally {
    client.close();
  }
}

/** @returns undefined before the first manifest @throws CliError CLI_CLUSTER_NOT_OWNED */
async function findActive(
  {
    steps: { context },
    workspace: { cluster, referenceValues },
    keys,
  }: Pick<Session, 'steps' | 'workspace' | 'keys'>,
  { strict = false }: SessionOptions,
): Promise<SettledDeployment | undefined> {
  if (await isFirstContact(context, cluster)) {
    const { coordinatorValues } = await readReferenceValues(referenceValues);
    const id = await meetCluster(context, { ...cluster, strict }, coordinatorValues, keys);
    if (id === undefined) return undefined;
  }
  return await withVerified(context, cluster, (_, deployment) => Promise.resolve(deployment));
}

/**
 * Outside of a context, creates the named owner's key on first use. A key is never replaced.
 *
 * @param root directory below which a new key is written
 */
async function ownersOf(
  { directory, stored }: Workspace,
  { owner = [], ownerKey = [], recoveryOwner = [] }: SessionOptions,
  root: string,
): Promise<Owners> {
  const files = owner.filter((one) => KEY_FILE.test(one));
  const areListed = files.length + recoveryOwner.length > 0;
  const named = owner.findLast((one) => !KEY_FILE.test(one));
  const name = named ?? DEFAULT_OWNER;
  const hasOwn = await exists(join(directory, 'keys', `${name}.key.pem`));
  const mayCreate = stored === undefined && (named !== undefined || ownerKey.length === 0);
  if (!hasOwn && !mayCreate)
    return { keys: stored?.keys ?? ownerKey, publicKeys: files, areListed };
  const out = join(hasOwn ? directory : root, 'keys');
  if (!hasOwn) await createOwnerKey({ name, out, type: 'p256' });
  return {
    keys: [join(out, `${name}.key.pem`), ...ownerKey],
    publicKeys: [join(out, `${name}.pub.pem`), ...files],
    areListed,
  };
}
