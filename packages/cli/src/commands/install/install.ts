/**
 * `witan install`: prints the Coordinators' Kubernetes objects as YAML for `kubectl apply -f -`,
 * and writes their reference values to a file.
 */
import { dirname, isAbsolute, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { usesProcessorKey } from '@witan/keys';
import {
  helmChart,
  installation,
  isOnAzure,
  type Installation,
  type InstallSettings,
  type InstallTee,
  PEER_POD_CLASS,
  unsoundCloud,
} from '@witan/kubernetes';
import { FORMER_MEMORY } from '@witan/kubernetes/settings';
import type { CommandContext } from '../../context.ts';
import { CliError, wrongOption } from '../../errors.ts';
import { remember } from '../../contexts/remember.ts';
import { writeOutput } from '../../files.ts';
import { SIMULATED_WARNING } from '../../output/printer.ts';
import { launchRecordFiles } from '../../reference-values/guests.ts';
import { writeCoordinatorInitdata } from '../../protections/documents.ts';
import {
  describeNetworkChanges,
  mergeNetwork,
  type NetworkOptions,
} from '../../reference-values/network.ts';
import { checkRuntimeClass } from '../../reference-values/runtime-class.ts';
import { developmentRootsIn } from '../../reference-values/reference-values-file.ts';
import { checkedTemplate } from '../../reference-values/values-template.ts';
import { VERSION } from '../../version.ts';
import { weakValueWarnings } from '../../reference-values/weak-values.ts';
import {
  azureCoordinators,
  backupImage,
  readPeerPods,
  totalLossWarning,
  type AzureOptions,
} from './azure.ts';
import { powerCutNote, withAutoUnseal } from './auto-unseal.ts';
import { checkGuestPull, needsHttpBlock } from './guest-pull.ts';
import { coordinatorImage, readMeasuredImages, readWorkloadImages } from './images.ts';
import {
  coordinatorsWith,
  forgetReplaced,
  peersOf,
  readInstalled,
  referenceValuesText,
  writeReferenceValues,
  type Installed,
  type MeasuredImages,
} from './reference-values.ts';
import { SIMULATED_KEYS } from '../../workspace/file-names.ts';
import { firstOwnersFor, warnWithoutOwners, type FirstOwnerOptions } from './first-owners.ts';
import { nextCommands } from './next-commands.ts';
import {
  describeChanges,
  memoryOnTdx,
  mergeOptions,
  settingsOfOptions,
  warnOfMemory,
  type RecordedOptions,
} from './recorded-options.ts';
import { checkRisks, type RiskOptions } from './risks.ts';
import { readServices, settingsOf, type Services } from './services.ts';
import { shellWord } from '../../output/shell-word.ts';
import {
  readSimulatedKeys,
  writeSimulatedKeys,
  type SecretFiles,
} from '../../workspace/simulated-keys.ts';
import type { SimulatedTee } from '../../simulated-tee.ts';

/** Parsed command-line options. */
export interface InstallOptions
  extends AzureOptions, FirstOwnerOptions, NetworkOptions, RiskOptions, Partial<RecordedOptions> {
  readonly simulated?: boolean;
  readonly tee?: string;
  readonly runtimeClass?: string;
  readonly referenceValuesFrom?: string;
  readonly image?: string;
  readonly referenceValues: string;
  readonly settings?: string;
  readonly autoUnseal?: boolean;
  readonly upgradeFrom?: string;
  readonly simulatedKeys?: string;
  readonly kustomize?: string;
  readonly helm?: string;
  readonly upgradeDone?: boolean;
}

/** Settings that depend on the selected hardware. */
interface Hardware extends MeasuredImages {
  readonly tee: InstallTee;
  readonly files: SecretFiles;
}

const DEVELOPMENT = 'a development build of witan, or --tee';
const NO_SIMULATION = 'a build without a simulated TEE';

/** @throws CliError, KubernetesError, AttestationError; no YAML is printed then */
export async function install(
  context: CommandContext,
  options: InstallOptions,
  simulatedTee: SimulatedTee | undefined,
): Promise<void> {
  if (options.upgradeDone === true) {
    await finishUpgrade(context, options);
    return;
  }
  const { upgradeFrom, referenceValues } = options;
  // Reports a wrong option before a missing file.
  teeOf(options, simulatedTee);
  const inUse = upgradeFrom === undefined ? undefined : await readInstalled(upgradeFrom);
  const resolved = await resolveInstallation(context, options, simulatedTee, inUse);
  const made = installOver(inUse, resolved.hardware, resolved.settings);
  await writeValues(options, resolved, made, ({ path, content }) =>
    writeReferenceValues(path, content),
  );
  const output = await writeObjects(options, made);
  const { name, namespace, replicas, image, tee } = resolved.settings;
  const isUpgrade = made.replaced.length > 0;
  const notes = [
    resolved.notes,
    inUse === undefined ? '' : describeChanges(inUse.options, resolved.recorded, options),
    inherited(options, resolved.services),
    `Image: ${image}\nReference values: ${referenceValues}\n`,
    nextCommands({ ...options, name, namespace, replicas, isUpgrade, apply: output.apply }),
  ];
  context.printer.note(notes.join(''));
  await remember(context, {}, { endpoints: [`kubernetes:${namespace}/${name}`] });
  const { hostData } = made.installation;
  const result = { ok: true, simulated: tee === 'simulated', referenceValues, hostData };
  context.printer.result<'Install'>({ ...result, ...output.fields }, output.text);
}

/** Checked options, completed from the running installation and the defaults. */
export interface ResolvedInstallation {
  /** Without `peers`. */
  readonly settings: InstallSettings;
  readonly hardware: Hardware;
  readonly recorded: RecordedOptions;
  readonly services: Services;
  /** Warnings for the user. */
  readonly notes: string;
}

/**
 * @param keptImages measurements to use instead of those that the options select
 * @throws CliError, AttestationError
 */
export async function resolveInstallation(
  context: CommandContext,
  options: InstallOptions,
  simulatedTee: SimulatedTee | undefined,
  inUse: Installed | undefined,
  keptImages?: MeasuredImages,
): Promise<ResolvedInstallation> {
  const tee = teeOf(options, simulatedTee);
  if (options.helm !== undefined && options.kustomize !== undefined) {
    throw usage('--helm', 'either --helm or --kustomize', 'both');
  }
  const network = await mergeNetwork(options, inUse?.options.network);
  const recorded = { ...mergeOptions(options, inUse?.options), network };
  const plain = settingsOfOptions(recorded);
  if (isOnAzure(tee) && plain.replicas === 1) {
    throw usage('--replicas', 'at least 3, because on Azure they keep their data in memory', '1');
  }
  const registry = recorded.registry === '' ? undefined : recorded.registry;
  const image = options.image ?? (await coordinatorImage(context, tee, registry));
  const given = await servicesOf(options, inUse);
  const services = withAutoUnseal(options.autoUnseal, tee, given, inUse?.services);
  const firstOwners = await firstOwnersFor(options, inUse?.firstOwners);
  const hardware = await hardwareOf(options, tee, simulatedTee, inUse, keptImages);
  const guest = hardware.guests?.find((one) => one.runtimeClass === hardware.runtimeClass);
  const before = inUse && (inUse.options.memory ?? FORMER_MEMORY);
  if (tee === 'tdx') recorded.memory = memoryOnTdx(options, before, guest?.coordinatorMemory);
  const settings = {
    ...plain,
    memory: recorded.memory || undefined,
    ...services,
    network,
    blocksHttp: needsHttpBlock(tee, services),
    commandLine: guest?.commandLine,
    firstOwners,
    allowOldTdxKernel: options.allowOldTdxKernel === true,
    tee,
    runtimeClass: hardware.runtimeClass,
    image,
    developmentRoots: rootsOf(hardware),
    peers: [],
    simulatedFiles: hardware.files,
    ...(isOnAzure(tee) && {
      backups: {
        image: await backupImage(context, image),
        coordinators: hardware.coordinatorValues,
      },
    }),
  };
  const isSimulated = tee === 'simulated';
  const notes = [
    weakValues(hardware),
    checkRisks(options, settings),
    warnWithoutOwners(firstOwners),
    warnOfMemory(recorded),
    isOnAzure(tee) ? totalLossWarning(plain.name) : powerCutNote(services),
    checkGuestPull(settings),
    inUse === undefined ? '' : describeNetworkChanges(inUse.options.network, network),
    isSimulated ? SIMULATED_WARNING : '',
  ];
  return { settings, hardware, recorded, services, notes: notes.join('') };
}

/** Writes the reference values with `write`, and the initdata and keys that go with them. */
export async function writeValues(
  options: InstallOptions,
  { hardware, recorded, services, settings }: ResolvedInstallation,
  { installation: { hostData, initdata }, replaced }: PreparedInstallation,
  write: (file: { readonly path: string; readonly content: string }) => Promise<void>,
): Promise<void> {
  const { firstOwners, tee } = settings;
  const isSimulated = tee === 'simulated';
  const values = { ...hardware, replaced, services, firstOwners, isSimulated, hostData };
  const content = referenceValuesText({ ...values, options: recorded });
  // First, so that an interruption never leaves reference values without their initdata.
  for (const document of [initdata, ...launchRecordFiles(hardware.guests)]) {
    await writeCoordinatorInitdata(options.referenceValues, document);
  }
  await write({ path: options.referenceValues, content });
  if (isSimulated) await writeSimulatedKeys(keysFile(options), hardware.files);
}

/** The generated objects in the requested form. */
interface Rendered {
  /** The command that applies them. */
  readonly apply: string;
  /** For standard output, as JSON fields and as text. */
  readonly fields: { readonly yaml?: string; readonly overlay?: string; readonly chart?: string };
  readonly text: string;
}

/** Writes the chart or the kustomize files, if the options ask for them. */
export async function writeObjects(
  { helm, kustomize }: InstallOptions,
  made: PreparedInstallation,
): Promise<Rendered> {
  const { name, namespace, tee } = made.settings;
  const { yaml, files } = made.installation;
  if (helm !== undefined) {
    await writeFiles(helm, helmChart(made.settings, VERSION));
    // Helm takes a bare name for a chart in a repository.
    const chart = shellWord(isAbsolute(helm) || helm.startsWith('.') ? helm : `./${helm}`);
    const place = `--namespace ${namespace} --create-namespace`;
    const apply = `helm upgrade --install ${name} ${chart} ${place}`;
    return { apply, fields: { chart: helm }, text: `${apply}\n` };
  }
  if (kustomize !== undefined) {
    await writeFiles(kustomize, files);
    const overlay = join(kustomize, 'overlays', tee);
    const apply = `kubectl apply -k ${shellWord(overlay)}`;
    return { apply, fields: { overlay }, text: `${apply}\n` };
  }
  const apply = 'kubectl apply -f FILE    # the YAML that this command printed';
  return { apply, fields: { yaml }, text: yaml };
}

async function writeFiles(directory: string, files: Installation['files']): Promise<void> {
  for (const [path, content] of Object.entries(files)) {
    const mode = path.endsWith('/secret.yaml') ? 0o600 : 0o644;
    await writeOutput({ path: join(directory, path), content, mode });
  }
}

/** Finishes an upgrade: future manifests need not list the replaced Coordinators. */
async function finishUpgrade(
  { printer }: CommandContext,
  { referenceValues }: InstallOptions,
): Promise<void> {
  const forgotten = await forgetReplaced(referenceValues);
  const text =
    forgotten === 0
      ? `${referenceValues} lists no replaced Coordinators.\n`
      : `${referenceValues} now lists only the new Coordinators.\n` +
        'Next: when no old pod is running, run witan deploy -f FILES --upgrade-done.\n';
  printer.result<'Install'>({ ok: true, referenceValues, forgotten }, text);
}

/** An installation, and the Coordinators that it takes over from. */
export interface PreparedInstallation {
  readonly settings: InstallSettings;
  readonly installation: Installation;
  readonly replaced: readonly unknown[];
}

/**
 * New Coordinators must trust the running ones. If those have the same configuration and guest
 * image, the command is a rerun and nothing changes.
 */
export function installOver(
  inUse: Installed | undefined,
  images: MeasuredImages,
  settings: InstallSettings,
): PreparedInstallation {
  const over = (replaced: readonly unknown[]): PreparedInstallation => {
    const complete = { ...settings, peers: peersOf(images, replaced) };
    return { settings: complete, installation: installation(complete), replaced };
  };
  if (inUse === undefined) return over([]);
  const again = over(inUse.replaced);
  const coordinators = coordinatorsWith(images, again.installation.hostData);
  return isDeepStrictEqual(inUse.newest, coordinators) ? again : over(inUse.newest);
}

/** @throws CliError CLI_USAGE */
export function teeOf(options: InstallOptions, simulatedTee: SimulatedTee | undefined): InstallTee {
  const { simulated, tee } = options;
  if (simulated === true && tee === undefined) {
    if (simulatedTee !== undefined) return 'simulated';
    throw usage('--simulated', DEVELOPMENT, NO_SIMULATION);
  }
  if (simulated !== true && (tee === 'snp' || tee === 'tdx' || isOnAzure(tee))) return tee;
  const reason = unsoundCloud(tee ?? '');
  const found = reason === undefined ? (tee ?? '') : `${tee}, which cannot be attested: ${reason}`;
  throw usage('--tee', 'snp, tdx, az-snp or az-tdx, or --simulated instead', found);
}

/** An upgrade or resize must keep the external services of the running Coordinators. */
async function servicesOf(
  { settings }: InstallOptions,
  inUse: Installed | undefined,
): Promise<Services> {
  if (settings !== undefined) return await readServices(settings);
  return inUse?.services ?? { sealing: undefined };
}

async function hardwareOf(
  options: InstallOptions,
  tee: InstallTee,
  simulatedTee: SimulatedTee | undefined,
  inUse: Installed | undefined,
  kept: MeasuredImages | undefined,
): Promise<Hardware> {
  const runtimeClass = options.runtimeClass ?? inUse?.runtimeClass;
  if (runtimeClass !== undefined) checkRuntimeClass(runtimeClass, tee);
  const given = await readPeerPods(options);
  if (tee !== 'simulated') {
    const peerPods = given ?? kept?.peerPods ?? inUse?.peerPods;
    const common = { tee, files: {}, peerPods };
    const path = options.referenceValuesFrom;
    if (isOnAzure(tee)) {
      const coordinatorValues =
        kept && !given ? kept.coordinatorValues : azureCoordinators(tee, peerPods);
      const bareMetal = path === undefined ? (kept ?? inUse) : await readWorkloadImages(path);
      const { workloadValues = [], guests } = bareMetal ?? {};
      const own = { coordinatorValues, runtimeClass: runtimeClass ?? PEER_POD_CLASS };
      return { ...common, ...own, workloadValues, ...(guests && { guests }) };
    }
    if (kept !== undefined) return { ...kept, ...common };
    const expected = 'the file that witan evidence reference-values writes';
    if (path === undefined) throw usage('--reference-values-from', expected, '');
    return { ...common, ...(await readMeasuredImages(path, tee, runtimeClass)) };
  }
  if (given !== undefined) throw usage('--azure-values', '--tee', '--simulated');
  const path = keysFile(options);
  const previousSecret = await readSimulatedKeys(path);
  if (previousSecret === undefined && inUse !== undefined) {
    const fields = { what: 'simulated hardware in use', path };
    throw new CliError('CLI_SIMULATED_KEYS_MISSING', {
      fields,
    });
  }
  const made = await simulatedTee?.create(previousSecret === undefined ? {} : { previousSecret });
  if (made === undefined) throw usage('--simulated', DEVELOPMENT, NO_SIMULATION);
  return { tee, ...made, ...kept };
}

function weakValues({ coordinatorValues, guests = [] }: MeasuredImages): string {
  const entries = coordinatorValues.map((values) => checkedTemplate(values, 'coordinators'));
  const open = guests
    .filter(({ launchRecord }) => launchRecord === undefined)
    .map(
      ({ runtimeClass }) =>
        `the guest of ${runtimeClass} is not closed, so its host can impersonate any pod; ` +
        'run witan evidence reference-values without an option for the default policy',
    );
  return [...open, ...weakValueWarnings(entries)]
    .map((warning) => `Warning: ${warning}.\n`)
    .join('');
}

function keysFile({ simulatedKeys, referenceValues }: InstallOptions): string {
  return simulatedKeys ?? join(dirname(referenceValues), SIMULATED_KEYS);
}

function rootsOf({ coordinatorValues }: MeasuredImages): readonly string[] {
  return [...new Set(coordinatorValues.flatMap(developmentRootsIn))];
}

/** Reports the settings that an upgrade inherited. */
function inherited({ settings, upgradeFrom }: InstallOptions, services: Services): string {
  const sealing = usesProcessorKey(services.sealing) ? undefined : services.sealing;
  const names = Object.keys(settingsOf({ ...services, sealing })).join(' and ');
  if (settings !== undefined || names === '') return '';
  return `Kept from ${upgradeFrom ?? ''}: ${names}. Pass --settings to change them.\n`;
}

function usage(option: string, expected: string, found: string): CliError {
  return wrongOption({ option, expected, found });
}
