/**
 * Finds the files of an installation: those that `witan install` wrote to the working directory,
 * or else those of a context, which are fetched from the cluster if they are missing.
 */
import { dirname, join } from 'node:path';
import { ClientError, type SettledDeployment } from '@witan/client';
import { developmentRootsOf } from '@witan/evidence';
import { withVerified } from '../trust/trust.ts';
import type { ClusterOptions, CommandContext } from '../context.ts';
import { readContexts, type NamedCluster, fullEndpoint } from '../contexts/file.ts';
import { findTarget, settingsDirectory } from '../contexts/find.ts';
import { kubeContextFor, remember, rememberTarget } from '../contexts/remember.ts';
import type { Steps } from '../kubernetes/steps.ts';
import { CliError, missingOption } from '../errors.ts';
import { exists, writeOutput } from '../files.ts';
import { DEPLOY_DIRECTORY, REFERENCE_VALUES, SIMULATED_KEYS } from './file-names.ts';
import { SIMULATED_WARNING } from '../output/printer.ts';
import { openSigners } from '../owner-keys/signer.ts';
import { configurationOf } from '../protections/documents.ts';
import {
  parseReferenceValuesFile,
  readReferenceValues,
} from '../reference-values/reference-values-file.ts';
import { unapprovedField } from './approved-values.ts';
import { meetCluster, type ContactOptions } from './first-contact.ts';
import { fetchValues, validSignatures, type Named } from './published.ts';
import { keysIn, selectedContext, storedDirectory } from './stored.ts';
import { isFirstContact, storeOf } from '../trust/connect.ts';

/** A published copy that only the manifest vouches for. Each command fetches and checks it anew. */
const UNSIGNED_VALUES = 'unsigned-reference-values.json';

/** Options that select an installation and its files. */
export interface WorkspaceOptions extends ContactOptions {
  /** Whether the command uses the Coordinators' own settings, which no manifest vouches for. */
  readonly needsSettings?: boolean;
  readonly referenceValues?: string;
  readonly simulatedKeys?: string;
  readonly out?: string;
  readonly ownerKey?: readonly string[];
}

/** An installation, and where its files are. */
export interface Workspace {
  /** Holds the owners' keys, initdata and generated files. */
  readonly directory: string;
  readonly referenceValues: string;
  readonly simulatedKeys: string;
  readonly installed: Named;
  /** The options that reach its Coordinators. */
  readonly cluster: ClusterOptions;
  /** Present if the files are those of a context. */
  readonly stored?: { readonly keys: readonly string[]; readonly active: SettledDeployment };
}

/** @throws CliError CLI_NOT_INSTALLED, CLI_CLUSTER_NOT_OWNED, and those of the cluster's client */
export async function openWorkspace(steps: Steps, options: WorkspaceOptions): Promise<Workspace> {
  const { context } = steps;
  const named = await contextFor(context, options);
  const hasFile = options.context === undefined && (await exists(REFERENCE_VALUES));
  const path = options.referenceValues ?? (hasFile ? REFERENCE_VALUES : undefined);
  if (path === undefined) return await openStored(steps, options, named);
  const { coordinatorEndpoints, coordinatorValues } = await readReferenceValues(path);
  const [service = ''] = coordinatorEndpoints;
  const [name = '', namespace = ''] = service.split(/[.:]/);
  const endpoint = endpointOf({ name, namespace });
  const isSuperseded =
    options.referenceValues === undefined &&
    named?.endpoints.includes(endpoint) === true &&
    (await exists(join(storedDirectory(context, options, named.name), REFERENCE_VALUES)));
  if (isSuperseded) return await openStored(steps, options, named);
  if (options.context !== undefined) await findTarget(context, options);
  if (developmentRootsOf(coordinatorValues).length > 0) steps.noteOnce(SIMULATED_WARNING.trimEnd());
  const target = options.endpoint ?? (options.context === undefined ? [endpoint] : undefined);
  return {
    directory: options.out ?? DEPLOY_DIRECTORY,
    referenceValues: path,
    simulatedKeys: options.simulatedKeys ?? join(dirname(path), SIMULATED_KEYS),
    installed: { name, namespace },
    cluster: { ...clusterOptionsIn(options), ...(target && { endpoint: target }) },
  };
}

/** The endpoint that reaches the pods of an installation. */
export function endpointOf({ name, namespace }: Named): string {
  return `kubernetes:${namespace}/${name}`;
}

/** Only the options that select and reach a cluster. */
export function clusterOptionsIn(options: ClusterOptions): ClusterOptions {
  const keys = ['endpoint', 'context', 'configDir', 'timeout', 'cluster', 'endorsements'] as const;
  return Object.fromEntries(keys.flatMap((key) => (key in options ? [[key, options[key]]] : [])));
}

/** An explicit kubeconfig context rules out the contexts of other Kubernetes clusters. */
async function contextFor(
  context: CommandContext,
  options: ClusterOptions,
): Promise<NamedCluster | undefined> {
  const named = await selectedContext(context, options);
  const { kubeContext } = context.kubernetes;
  if (kubeContext === undefined || (named?.kubeContext ?? kubeContext) === kubeContext)
    return named;
  if (options.context !== undefined) {
    const expected = `the kubeconfig context of the context ${options.context}`;
    throw missingOption({ option: '--kube-context', expected, found: kubeContext });
  }
  const { all } = await readContexts(settingsDirectory(context, options));
  const there = all.filter((one) => one.kubeContext === kubeContext);
  return there.length === 1 && options.endpoint === undefined ? there[0] : undefined;
}

/** @param known undefined on a machine that has not seen the installation yet */
export async function openStored(
  steps: Steps,
  options: WorkspaceOptions,
  known: NamedCluster | undefined,
): Promise<Workspace> {
  const { context } = steps;
  // Reports a context that does not exist.
  if (known === undefined && options.context !== undefined) await findTarget(context, options);
  context.kubernetes.kubeContext ??= known?.kubeContext;
  const given = options.endpoint ?? known?.endpoints ?? [];
  const installed = await installationAt(context, given);
  const endpoints = given.length > 0 ? given : [endpointOf(installed)];
  const own = known && (await keysIn(storedDirectory(context, options, known.name)));
  const keys = options.ownerKey ?? own ?? [];
  if (keys.length === 0) {
    const expected = "an owner's private key; witan install --apply printed where it stored one";
    throw missingOption({ option: '--owner-key', expected, found: 'nothing' });
  }
  const { context: _name, ...rest } = clusterOptionsIn(options);
  const place = { ...rest, endpoint: endpoints };
  const pinned = options.cluster ?? known?.cluster ?? (await pinnedAt(context, place));
  const wanted = { ...place, cluster: pinned ?? 'new', strict: options.strict === true };
  const isFirst = await isFirstContact(context, wanted);
  const id = isFirst ? await firstContact(steps, wanted, installed, keys) : wanted.cluster;
  const cluster = { ...place, cluster: id };
  const active = await withVerified(context, cluster, (_, deployment) =>
    Promise.resolve(deployment),
  );
  if (active.simulated) steps.noteOnce(SIMULATED_WARNING.trimEnd());
  const kubeContext = await kubeContextFor(context, [endpointOf(installed)]);
  const contact = { endpoints: known?.endpoints ?? endpoints, cluster: id, kubeContext };
  const name = await remember(context, options, { ...contact, ...(known && { name: known.name }) });
  const directory = storedDirectory(context, options, name ?? id);
  const referenceValues = await refreshValues(steps, installed, active, {
    ...options,
    directory,
    keys,
  });
  const simulatedKeys = options.simulatedKeys ?? join(directory, SIMULATED_KEYS);
  return {
    directory,
    referenceValues,
    simulatedKeys,
    installed,
    cluster,
    stored: { keys, active },
  };
}

async function installationAt(
  context: CommandContext,
  endpoints: readonly string[],
): Promise<Named> {
  const isFull = (one: string): boolean => /^kubernetes:.+\/./.test(one);
  const given = endpoints.map(fullEndpoint).find(isFull);
  const found = given === undefined ? await context.kubernetes.installations() : [given];
  const [, namespace, name] = /^kubernetes:(.+)\/(.+)$/.exec(found[0] ?? '') ?? [];
  if (found.length === 1 && namespace !== undefined && name !== undefined)
    return { name, namespace };
  const fields = { expected: 'one installation', found: found.join(', ') || 'none' };
  if (found.length === 0) throw new CliError('CLI_NOT_INSTALLED', { fields });
  const message = 'select an installation with --endpoint kubernetes:NAMESPACE/NAME';
  throw new CliError('CLI_NO_ENDPOINT', message, { fields });
}

/** The cluster that `witan verify` has pinned at these endpoints. */
async function pinnedAt(
  context: CommandContext,
  options: ClusterOptions & { readonly endpoint: readonly string[] },
): Promise<string | undefined> {
  const behind = await context.kubernetes.endpointsBehind(options.endpoint[0] ?? '');
  const all = await storeOf(context, options).list();
  return all.find(({ endpoints }) => endpoints.some((one) => behind.includes(one)))?.clusterId;
}

/** Pins the cluster that these keys own, unless the options select a verified one already. */
export async function pinByKeys(
  steps: Steps,
  options: ClusterOptions,
  keys: readonly string[],
): Promise<ClusterOptions> {
  const { context } = steps;
  if (!(await isFirstContact(context, options))) return {};
  const { endpoints, context: named } = await findTarget(context, options);
  const wanted = { ...options, cluster: options.cluster ?? named?.cluster ?? 'new' };
  const cluster = await firstContact(steps, wanted, await installationAt(context, endpoints), keys);
  await rememberTarget(context, options, cluster);
  return { cluster };
}

async function firstContact(
  steps: Steps,
  options: ContactOptions,
  installed: Named,
  keys: readonly string[],
): Promise<string> {
  const published = await fetchValues(steps, installed);
  if (published === undefined) throw notPublished(installed, 'none');
  const { coordinatorValues } = parseReferenceValuesFile(published.text);
  const id = await meetCluster(steps.context, options, coordinatorValues, keys);
  if (id === undefined) throw new ClientError('CLIENT_NO_MANIFEST');
  return id;
}

/**
 * Replaces a file that is missing, or that another owner's upgrade has outdated. Fewer owners than
 * the threshold must not choose what this machine signs.
 *
 * @returns the path of the reference values
 */
async function refreshValues(
  steps: Steps,
  installed: Named,
  active: SettledDeployment,
  {
    directory,
    keys,
    needsSettings,
  }: WorkspaceOptions & { readonly directory: string; readonly keys: readonly string[] },
): Promise<string> {
  const { manifest } = active;
  const path = join(directory, REFERENCE_VALUES);
  const listed = new Set(manifest.coordinators.map(configurationOf));
  const isCurrent = ({ coordinatorValues }: ReturnType<typeof parseReferenceValuesFile>): boolean =>
    coordinatorValues.some((one) => listed.has(configurationOf(one)));
  if ((await exists(path)) && isCurrent(await readReferenceValues(path))) return path;
  const published = await fetchValues(steps, installed);
  if (published === undefined) throw notPublished(installed, 'none');
  const signed = validSignatures(published, active);
  if (signed.size === 0)
    throw notPublished(installed, 'a copy that no current owner has signed for this cluster');
  const values = parseReferenceValuesFile(published.text);
  if (!isCurrent(values))
    throw notPublished(installed, 'a copy whose Coordinators the manifest no longer lists');
  const isTrusted =
    signed.size >= manifest.updateThreshold ||
    (await openSigners(steps.context, keys)).some(({ fingerprint }) => signed.has(fingerprint));
  if (!isTrusted) {
    const unapproved = needsSettings ? 'settings' : unapprovedField(values, manifest, installed);
    const counts = { expected: manifest.updateThreshold, found: signed.size };
    if (unapproved !== undefined)
      throw new CliError('CLI_REFERENCE_VALUES_UNAPPROVED', { fields: { ...counts, unapproved } });
  }
  const target = isTrusted ? path : join(directory, UNSIGNED_VALUES);
  await writeOutput({ path: target, content: published.text });
  return target;
}

function notPublished({ name, namespace }: Named, found: string): CliError {
  const expected = `the ConfigMap ${namespace}/${name}-reference-values`;
  return new CliError('CLI_REFERENCE_VALUES_UNAVAILABLE', { fields: { expected, found } });
}
