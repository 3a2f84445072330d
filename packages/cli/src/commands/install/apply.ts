/**
 * `witan install --apply`: installs the Coordinators and sets a first manifest that has only
 * owners. Everything is stored with a context, and a rerun continues.
 */
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { setManifestFile } from '../../approvals/application-update.ts';
import { createOwnerKey } from '../../owner-keys/create.ts';
import { timeoutMsOf, type ClusterOptions, type CommandContext } from '../../context.ts';
import { readContexts, type NamedCluster, fullEndpoint } from '../../contexts/file.ts';
import { settingsDirectory } from '../../contexts/find.ts';
import { kubeContextFor, remember } from '../../contexts/remember.ts';
import { applyAdmissionPolicy, createNamespace } from '../../rollout/namespaces.ts';
import { initdataOf, objectsIn, type KubeObject } from '../../kubernetes/objects.ts';
import { verdictOf, verifyCluster } from '../../verification/after-rollout.ts';
import { Steps } from '../../kubernetes/steps.ts';
import { kubernetesVersion } from '../../rollout/version.ts';
import { waitForPods } from '../../rollout/wait.ts';
import { CliError, missingOption } from '../../errors.ts';
import { exists, writeOutput } from '../../files.ts';
import { readOwnership } from '../../manifests/ownership.ts';
import { kubectlFailed } from '../../kubectl/kubectl.ts';
import { formatManifest } from '../../manifests/manifest-text.ts';
import { recordCluster } from '../../owner-keys/cluster-line.ts';
import { openSigners } from '../../owner-keys/signer.ts';
import { configurationOf } from '../../protections/documents.ts';
import { readReferenceValues } from '../../reference-values/reference-values-file.ts';
import { syncInitdata } from '../../workspace/initdata.ts';
import { fetchValues, publishValues, type Named } from '../../workspace/published.ts';
import { keysIn, storedDirectory } from '../../workspace/stored.ts';
import { endpointOf, openStored, type Workspace } from '../../workspace/workspace.ts';
import { REFERENCE_VALUES } from '../../workspace/file-names.ts';
import { refuseLoopbackImage } from '../../installation/guest-pull.ts';
import { installOver } from './install.ts';
import { writeValues } from '../../installation/write.ts';
import { resolveInstallation, teeOf, type InstallOptions } from '../../installation/resolve.ts';
import { refusePredecessor, setAside } from './predecessor.ts';
import { mergeOptions, settingsOfOptions } from '../../installation/recorded-options.ts';
import { readInstalled } from '../../installation/reference-values.ts';
import { shellWord } from '../../output/shell-word.ts';
import { connect } from '../../trust/connect.ts';
import type { SimulatedTee } from '../../simulated-tee.ts';
import { keyName } from '../../owner-keys/command-name.ts';

/** Parsed command-line options. */
export interface ApplyOptions extends InstallOptions, Pick<ClusterOptions, 'timeout' | 'cluster'> {
  readonly apply?: boolean;
  readonly shares?: boolean;
  readonly recoveryOwner?: readonly string[];
  readonly ownerKey?: readonly string[];
}

/** An installation that is under way. */
interface Job {
  readonly steps: Steps;
  readonly options: ApplyOptions;
  readonly installed: Named;
  /** Name of its context. */
  readonly name: string;
  readonly directory: string;
}

const OWNER = 'owner';

/** @throws CliError, ClientError, and those of `witan install` */
export async function installAndApply(
  context: CommandContext,
  options: ApplyOptions,
  simulatedTee: SimulatedTee | undefined,
): Promise<void> {
  teeOf(options, simulatedTee);
  const { name, namespace } = settingsOfOptions(mergeOptions(options));
  const installed = { name, namespace };
  const steps = new Steps(context, timeoutMsOf({ timeout: '300', ...options }));
  const [live] = await steps.get(namespace, [`statefulset/${name}`]);
  const endpoints = [endpointOf(installed)];
  const kubeContext = await kubeContextFor(context, endpoints);
  const known = await knownContext(context, installed, kubeContext);
  const stored = known && join(storedDirectory(context, {}, known.name), REFERENCE_VALUES);
  const isOwn = live !== undefined && (await lists(stored, live));
  if (live !== undefined && !isOwn && (await fetchValues(steps, installed)) === undefined)
    throw installedAlready(
      installed,
      'Coordinators that witan install --apply did not set up here',
    );
  if (live === undefined) await refusePredecessor(steps, installed, known, options);
  const contact = { endpoints, kubeContext, isCurrent: true, isNew: live === undefined };
  const saved = await remember(context, {}, { ...contact, ...(known && { name: known.name }) });
  if (saved === undefined)
    throw new CliError('CLI_FILE_NOT_WRITTEN', { fields: { what: 'contexts' } });
  const directory = storedDirectory(context, {}, saved);
  const job = { steps, options, installed, name: saved, directory };
  if (live === undefined) await setAside(steps, directory);
  await mkdir(directory, { recursive: true, mode: 0o700 });
  if (live === undefined || isOwn) await applyCoordinators(job, simulatedTee, live);
  const cluster = live === undefined ? undefined : known?.cluster;
  if ((live === undefined || isOwn) && cluster === undefined) await setFirstManifest(job);
  await finish(job);
}

async function knownContext(
  context: CommandContext,
  installed: Named,
  kubeContext: string | undefined,
): Promise<NamedCluster | undefined> {
  const { all } = await readContexts(settingsDirectory(context, {}));
  return all.find(
    (one) =>
      (one.kubeContext ?? kubeContext) === kubeContext &&
      one.endpoints.map(fullEndpoint).includes(endpointOf(installed)),
  );
}

/** Whether the reference values in this file are those of the running Coordinators. */
async function lists(path: string | undefined, live: KubeObject): Promise<boolean> {
  if (path === undefined || !(await exists(path))) return false;
  const { coordinatorValues } = await readReferenceValues(path);
  return coordinatorValues.some((one) => configurationOf(one) === initdataOf(live)?.digest);
}

function installedAlready({ name, namespace }: Named, found: string): CliError {
  const message =
    'the namespace has other Coordinators of this name; change them with witan upgrade or ' +
    'witan scale, or pass another --name or --namespace';
  return new CliError('CLI_INSTALLED_ALREADY', message, { fields: { namespace, name, found } });
}

/** The owners of the first manifest. Without options, that is one whose key is created here. */
async function publicKeysOf({ options, directory }: Job): Promise<readonly string[]> {
  if (options.owner !== undefined) return options.owner;
  if (options.ownerKey !== undefined) {
    const expected = 'the public keys of the owners, with --owner-key';
    throw missingOption({ option: '--owner', expected, found: 'nothing' });
  }
  const out = join(directory, 'keys');
  if (!(await exists(join(out, `${OWNER}.key.pem`))))
    await createOwnerKey({ name: OWNER, out, type: 'p256' });
  return [join(out, `${OWNER}.pub.pem`)];
}

/** @param live the StatefulSet of an earlier run, which this one must not replace */
async function applyCoordinators(
  job: Job,
  simulatedTee: SimulatedTee | undefined,
  live: KubeObject | undefined,
): Promise<void> {
  const { steps, installed, directory } = job;
  const referenceValues = join(directory, REFERENCE_VALUES);
  const before = live && (await readInstalled(referenceValues));
  const owners =
    before && job.options.owner === undefined ? {} : { owner: await publicKeysOf(job) };
  const options = { ...job.options, ...owners, referenceValues };
  const resolved = await resolveInstallation(steps.context, options, simulatedTee, before);
  refuseLoopbackImage(resolved.settings);
  const made = installOver(before, resolved.hardware, resolved.settings);
  if (live !== undefined && made.installation.hostData !== initdataOf(live)?.digest)
    throw installedAlready(installed, 'another version, or other options');
  steps.context.printer.note(resolved.notes);
  if (live === undefined) await writeValues(options, resolved, made, writeOutput);
  await createNamespace(steps, installed.namespace, resolved.settings.tee !== 'simulated');
  const text = made.installation.yaml;
  const objects = objectsIn([{ name: 'coordinators.yaml', text }], installed.namespace);
  if (live === undefined) {
    // Client-side, as `witan upgrade` applies them.
    const argv = ['apply', '--filename=-'];
    const { ok, errors } = await steps.query(argv, objects);
    if (!ok) throw kubectlFailed(argv, errors);
  }
  if (job.options.endorsementsOffline === true)
    steps.noteOnce(`Reference values for witan endorsements push: ${referenceValues}`);
  steps.noteOnce(`Waiting for the Coordinators ${installed.namespace}/${installed.name}.`);
  await waitForPods(steps, { objects });
}

/** @throws CliError CLI_APPROVALS_PENDING */
async function setFirstManifest(job: Job): Promise<void> {
  const { steps, options, installed, directory } = job;
  const { context } = steps;
  const values = await readReferenceValues(join(directory, REFERENCE_VALUES));
  const owner = await publicKeysOf(job);
  const { owners, thresholds } = await readOwnership(
    { ...options, owner, shares: options.shares !== false },
    undefined,
  );
  const { coordinators } = values;
  const manifest = join(directory, 'first-manifest.json');
  const document = {
    apiVersion: 'witan.dev/v1',
    coordinators,
    workloads: {},
    owners,
    ...thresholds,
  };
  await writeOutput({ path: manifest, content: formatManifest(document) });
  const ownerKey = options.ownerKey ?? (await keysIn(directory));
  const endpoint = [endpointOf(installed)];
  const place = { endpoint, timeout: String(steps.timeoutMs / 1000), cluster: 'new' };
  const client = await connect(context, place, values.coordinatorValues);
  const { kind } = await client.getDeployment().finally(() => client.close());
  if (kind === 'settled') return;
  if (ownerKey.length < (thresholds.updateThreshold ?? 1)) {
    const file = `--manifest ${shellWord(manifest)} --endpoint ${endpoint.join()}`;
    const command =
      `witan approve ${file} --owner-key KEY --out FILE; ` + `witan set ${file} --approval FILE`;
    throw new CliError('CLI_APPROVALS_PENDING', { fields: { command } });
  }
  const { json } = await setManifestFile(context, { ...place, manifest, ownerKey });
  for (const { owner: name, file } of json.recovery?.shares ?? [])
    steps.noteOnce(`Recovery share of ${name}: ${file}`);
}

/** Publishes the reference values, installs the admission policy, and verifies the cluster. */
async function finish(job: Job): Promise<void> {
  const { steps, options, installed, directory, name } = job;
  const { context } = steps;
  const { all } = await readContexts(settingsDirectory(context, {}));
  const known = all.find((one) => one.name === name);
  const { timeout, ownerKey } = options;
  const given = { ...(timeout !== undefined && { timeout }), ...(ownerKey && { ownerKey }) };
  const workspace: Workspace = await openStored(steps, { ...given, needsSettings: true }, known);
  const { referenceValues, stored } = workspace;
  const key = keyName(stored?.keys[0] ?? '');
  if (stored === undefined) return;
  const { clusterId, manifest, simulated } = stored.active;
  if (ownerKey === undefined) await recordCluster(key, clusterId);
  const signers = await openSigners(context, stored.keys);
  await publishValues(steps, installed, { path: referenceValues, clusterId, manifest, signers });
  await syncInitdata(steps, directory, manifest, [installed.namespace]);
  await applyAdmissionPolicy(steps, await kubernetesVersion(steps));
  const report = await verifyCluster({ steps, workspace });
  const owner = manifest.owners.find((one) => one.fingerprint === signers[0]?.fingerprint);
  const share = owner?.roles.includes('recovery') ? ' and decrypts its recovery share' : '';
  context.printer.result<'Install'>(
    { ok: true, simulated, referenceValues, clusterId, context: name, ownerKey: key },
    verdictOf(report) +
      (signers[0]?.privateKey ? `Back up ${key}: it approves changes${share}.\n` : '') +
      `Cluster ID: ${clusterId}\n` +
      'Next: witan helm upgrade --install NAME CHART, ' +
      'or witan deploy --application NAME -f FILES\n',
  );
}
