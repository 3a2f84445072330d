/** Determines the Coordinators' settings from the options and from an earlier installation. */
import { dirname, join } from 'node:path';
import {
  isOnAzure,
  PEER_POD_CLASS,
  unsoundCloud,
  type Installation,
  type InstallSettings,
  type InstallTee,
} from '@witan/kubernetes';
import { FORMER_MEMORY } from '@witan/kubernetes/settings';
import type { CommandContext } from '../context.ts';
import { CliError, wrongOption } from '../errors.ts';
import { SIMULATED_WARNING } from '../output/printer.ts';
import {
  describeNetworkChanges,
  mergeNetwork,
  type NetworkOptions,
} from '../reference-values/network.ts';
import { checkRuntimeClass } from '../reference-values/runtime-class.ts';
import { developmentRootsIn } from '../reference-values/reference-values-file.ts';
import { checkedTemplate } from '../reference-values/values-template.ts';
import { weakValueWarnings } from '../reference-values/weak-values.ts';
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
import type { Installed, MeasuredImages } from './reference-values.ts';
import { SIMULATED_KEYS } from '../workspace/file-names.ts';
import { firstOwnersFor, warnWithoutOwners, type FirstOwnerOptions } from './first-owners.ts';
import {
  memoryOnTdx,
  mergeOptions,
  settingsOfOptions,
  warnOfMemory,
  type RecordedOptions,
} from './recorded-options.ts';
import { checkRisks, type RiskOptions } from './risks.ts';
import { readServices, type Services } from './services.ts';
import { readSimulatedKeys, type SecretFiles } from '../workspace/simulated-keys.ts';
import type { SimulatedTee } from '../simulated-tee.ts';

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

/** An installation, and the Coordinators that it takes over from. */
export interface PreparedInstallation {
  readonly settings: InstallSettings;
  readonly installation: Installation;
  readonly replaced: readonly unknown[];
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

export function keysFile({ simulatedKeys, referenceValues }: InstallOptions): string {
  return simulatedKeys ?? join(dirname(referenceValues), SIMULATED_KEYS);
}

function rootsOf({ coordinatorValues }: MeasuredImages): readonly string[] {
  return [...new Set(coordinatorValues.flatMap(developmentRootsIn))];
}

function usage(option: string, expected: string, found: string): CliError {
  return wrongOption({ option, expected, found });
}
