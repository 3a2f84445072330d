/** `witan backup extract`: writes the files that reinstall a backup's Coordinators. */
import { join } from 'node:path';
import { fieldsOf, fromUtf8 } from '@witan/core';
import { installation, isOnAzure, isPeerPodClass, SIMULATED_RUNTIME } from '@witan/kubernetes';
import { CONTAINER_RUNTIMES } from '@witan/kubernetes/settings';
import { GUEST_ENTRIES, POLICY_ENTRY, SETTINGS_ENTRY, type FirstOwnersJson } from '@witan/manifest';
import type { CommandContext } from '../../context.ts';
import { CliError } from '../../errors.ts';
import { refuseExisting, writeOutput } from '../../files.ts';
import { networkIn } from '../../reference-values/network.ts';
import { SIMULATED_KEYS } from '../../workspace/file-names.ts';
import { writeObjects, writeValues } from '../../installation/write.ts';
import { resolveInstallation, type InstallOptions } from '../../installation/resolve.ts';
import {
  coordinatorsIn,
  digestIn,
  type Installed,
  type MeasuredImages,
  type Values,
} from '../../installation/reference-values.ts';
import { installedServices } from '../../installation/services.ts';
import { shellWord } from '../../output/shell-word.ts';
import { isLater } from '../../recovery/recovered-state.ts';
import { VERSION } from '../../version.ts';
import { checkSigner, readBackupFile, type Contents } from './file.ts';
import { storeOf, verifiedCluster } from '../../trust/connect.ts';
import type { SimulatedTee } from '../../simulated-tee.ts';

/** Options of `witan backup extract`. Those of `install` supply what a backup cannot know. */
export interface ExtractOptions extends Omit<InstallOptions, 'referenceValues'> {
  readonly out: string;
  readonly configDir?: string;
  readonly unverified?: boolean;
}

const UNVERIFIED =
  'Warning: this machine has never verified the cluster, so anyone could have made this backup. ' +
  'A restore with its manifest gives your share to the Coordinators in it: check their ' +
  'measurements and their image first.\n';

/** @throws CliError CLI_BACKUP_*, CLI_CLUSTER_UNKNOWN, CLI_FILE_EXISTS, and those of `install` */
export async function extractBackup(
  context: CommandContext,
  path: string,
  options: ExtractOptions,
  simulatedTee: SimulatedTee | undefined,
): Promise<void> {
  const { header, contents } = await readBackupFile(path);
  const { clusterId } = header.floor;
  const store = storeOf(context, options);
  const pinned = await (options.unverified === true
    ? store.load(clusterId)
    : verifiedCluster(store, clusterId));
  if (pinned === undefined) context.printer.note(UNVERIFIED);
  else checkSigner(header, pinned);
  const isAhead =
    pinned !== undefined &&
    isLater(header.floor, pinned.floor) &&
    header.floor.transitionHash !== pinned.floor.transitionHash;
  const latest = isAhead ? contents?.manifest.bytes : pinned?.manifest;
  const documents = [
    { path: join(options.out, 'latest-manifest.json'), content: latest },
    { path: join(options.out, 'manifest.json'), content: contents?.manifest.bytes },
    {
      path: join(options.out, SETTINGS_ENTRY),
      content: contents && entryOf(contents, SETTINGS_ENTRY),
    },
  ].flatMap(({ content, ...file }) => (content === undefined ? [] : [{ ...file, content }]));
  const referenceValues = join(options.out, 'witan-reference-values.json');
  await refuseExisting([referenceValues]);
  for (const document of documents) await writeOutput(document);
  const files = documents.map((document) => document.path);
  context.printer.note(files.map((file) => `Wrote ${file}.\n`).join(''));
  if (contents === undefined) {
    throw cannotReinstall('a backup of version 0.2.0 does not describe its Coordinators');
  }
  const isKubernetes = entryOf(contents, POLICY_ENTRY) !== undefined;
  const made = isKubernetes
    ? await reinstall(context, contents, { ...options, referenceValues }, simulatedTee)
    : { files: [], text: `Next: start the Coordinators with the initdata ${SETTINGS_ENTRY}.\n` };
  const result = { ok: true, verified: pinned !== undefined, hostData: contents.initdataDigest };
  context.printer.result<'BackupExtract'>(
    { ...result, files: [...files, ...made.files] },
    made.text,
  );
}

/** Renders the installation again, and accepts it only if it measures as the backup's did. */
async function reinstall(
  context: CommandContext,
  contents: Contents,
  given: ExtractOptions & InstallOptions,
  simulatedTee: SimulatedTee | undefined,
): Promise<{ readonly files: readonly string[]; readonly text: string }> {
  const { options, installed, peers } = installationOf(contents, given.memory ?? '');
  const all = { ...options, ...given };
  const isMeasured =
    all.simulated === true || (all.referenceValuesFrom !== undefined && !isOnAzure(all.tee));
  const images = isMeasured ? undefined : imagesOf(contents, installed);
  const resolved = await resolveInstallation(context, all, simulatedTee, installed, images);
  // A backup omits the policy, so only the digest shows the container runtime.
  const variants = CONTAINER_RUNTIMES.flatMap((containerRuntime) => [
    { containerRuntime },
    // Version 0.3.0 did not block plain HTTP for `jwtUrl`.
    ...(resolved.settings.blocksHttp === true ? [{ containerRuntime, blocksHttp: false }] : []),
  ]);
  const lacksRestoreVariable = !entryOf(contents, POLICY_ENTRY)?.includes('WITAN_RESTORE_BACKUP');
  const made = variants
    .map((variant) => {
      const settings = { ...resolved.settings, peers, lacksRestoreVariable, ...variant };
      return { settings, installation: installation(settings), replaced: [] };
    })
    .find((one) => one.installation.hostData === contents.initdataDigest);
  if (made === undefined) throw differing(contents, given);
  const recorded = { ...resolved.recorded, containerRuntime: made.settings.containerRuntime };
  await writeValues(all, { ...resolved, recorded }, made, writeOutput);
  const { fields, apply } = await writeObjects(all, made);
  const yaml = join(given.out, 'coordinators.yaml');
  if (fields.yaml !== undefined)
    await writeOutput({ path: yaml, content: fields.yaml, mode: 0o600 });
  const files = [all.referenceValues, fields.chart ?? fields.overlay ?? yaml];
  context.printer.note(resolved.notes + files.map((file) => `Wrote ${file}.\n`).join(''));
  const command = fields.yaml === undefined ? apply : `kubectl apply -f ${shellWord(yaml)}`;
  return { files, text: `Next: ${command}\nThen run witan backup restore.\n` };
}

/** The options of `install` that the measured configuration reveals. */
function installationOf(
  contents: Contents,
  memory: string,
): {
  readonly options: Partial<InstallOptions>;
  readonly installed: Installed;
  readonly peers: readonly unknown[];
} {
  const {
    slots,
    peers = [],
    sealing,
    floorKeeper,
    firstOwners,
  } = objectIn(contents, SETTINGS_ENTRY);
  const { name, namespace, pod, network } = objectIn(contents, POLICY_ENTRY);
  const { containers, runtimeClassName } = fieldsOf(pod);
  const { image, env } = fieldsOf([containers].flat()[0]);
  const hasVariable = (prefix: string): boolean =>
    [env].flat().some((one) => String(fieldsOf(one)['name']).startsWith(prefix));
  const newest = coordinatorsIn(contents.manifest).filter(
    (entry) => digestIn(entry) === contents.initdataDigest,
  );
  if (newest.length === 0)
    throw cannotReinstall('its manifest does not list the replica that saved it');
  const isSimulated = runtimeClassName === SIMULATED_RUNTIME;
  const options = {
    ...(isSimulated
      ? { simulated: true, simulatedKeys: SIMULATED_KEYS }
      : { tee: String(fieldsOf(newest[0])['tee']) }),
    name: String(name),
    namespace: String(namespace),
    replicas: String([slots].flat().length),
    image: String(image),
    keyBroker: hasVariable('WITAN_KEY_BROKER'),
    // The measured configuration shows that the owners accepted these risks.
    allowOldTdxKernel: hasVariable('WITAN_ALLOW_OLD_TDX_KERNEL'),
    allowHostReadableLogin: true,
  };
  const installed = {
    options: { network: networkIn(network), memory },
    services: installedServices({ sealing, floorKeeper }),
    runtimeClass: isSimulated ? undefined : String(runtimeClassName),
    firstOwners: firstOwners as FirstOwnersJson | undefined,
    newest,
    replaced: [],
  };
  return { options, installed, peers: [peers].flat() };
}

/** The guest images that the backup's manifest accepts. */
function imagesOf({ manifest }: Contents, { newest, runtimeClass }: Installed): MeasuredImages {
  const { workloads } = fieldsOf(JSON.parse(fromUtf8(manifest.bytes)));
  const entries = Object.values(fieldsOf(workloads)).flatMap(
    (one) => fieldsOf(one)['referenceValues'],
  );
  // Coordinators and peer pods share their image.
  const isShared = entries.length === 0 || isPeerPodClass(runtimeClass);
  const texts = [...(isShared ? newest : []), ...entries].map((entry) =>
    JSON.stringify({
      ...fieldsOf(entry),
      hostData: undefined,
      mrConfigId: undefined,
      initData: undefined,
    }),
  );
  const all = [...new Set(texts)].map((text) => JSON.parse(text) as Values);
  const azure = all.filter(({ tee }) => isOnAzure(String(tee)));
  const workloadValues = all.filter((one) => !azure.includes(one));
  return {
    coordinatorValues: newest.map(fieldsOf),
    workloadValues,
    runtimeClass,
    ...(azure.length > 0 && { peerPods: azure }),
  };
}

function entryOf({ initdata }: Contents, entry: string): string | undefined {
  return initdata.find(({ name }) => name === entry)?.text;
}

function objectIn(contents: Contents, entry: string): Values {
  try {
    return fieldsOf(JSON.parse(entryOf(contents, entry) ?? ''));
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    throw cannotReinstall(`its ${entry} is not JSON`);
  }
}

function differing({ version, initdata }: Contents, { settings }: ExtractOptions): CliError {
  const withheld = GUEST_ENTRIES.filter((entry) => initdata.some(({ name }) => name === entry));
  if (version !== VERSION) return cannotReinstall(`run this command with witan ${version}`);
  if (withheld.length === 0 && settings === undefined) {
    return cannotReinstall('run this command with the build of witan that installed them');
  }
  const reason = withheld.length === 0 ? '' : `a backup omits ${withheld.join(' and ')}, so `;
  return cannotReinstall(
    `${reason}pass the installation's own --settings and --reference-values-from`,
  );
}

function cannotReinstall(reason: string): CliError {
  const message = `cannot reproduce the backup's Coordinators: ${reason}`;
  return new CliError(
    'CLI_BACKUP_NO_INSTALLATION',
    `${message}; or restore into other ones (docs/operate/backup.md)`,
  );
}
