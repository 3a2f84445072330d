/**
 * `witan install`: prints the Coordinators' Kubernetes objects as YAML for `kubectl apply -f -`,
 * and writes their reference values to a file.
 */
import { dirname, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import {
  installation,
  REPLICAS,
  type Installation,
  type InstallSettings,
  type InstallTee,
} from '@witan/kubernetes';
import type { CommandContext } from '../context.ts';
import { CliError } from '../errors.ts';
import { remember } from '../contexts/remember.ts';
import { writeOutput } from '../files.ts';
import { SIMULATED_WARNING } from '../printer.ts';
import { writeCoordinatorInitdata } from '../protections/documents.ts';
import type { SimulatedTee } from '../run.ts';
import { checkRuntimeClass } from '../runtime-class.ts';
import { checkedTemplate } from '../values-template.ts';
import { weakValueWarnings } from '../weak-values.ts';
import { coordinatorImage, readMeasuredImages } from './images.ts';
import {
  coordinatorsWith,
  forgetReplaced,
  readInstalled,
  referenceValuesText,
  writeReferenceValues,
  type Installed,
  type MeasuredImages,
} from './reference-values.ts';
import { SIMULATED_KEYS } from './file-names.ts';
import { firstOwnersFor, warnWithoutOwners, type FirstOwnerOptions } from './first-owners.ts';
import { checkRisks, type RiskOptions } from './risks.ts';
import { readServices, settingsOf, type Services } from './services.ts';
import { readSimulatedKeys, writeSimulatedKeys, type SecretFiles } from './simulated-keys.ts';

/** Options as commander gives them. */
export interface InstallOptions extends FirstOwnerOptions, RiskOptions {
  readonly simulated?: boolean;
  readonly tee?: string;
  readonly runtimeClass?: string;
  readonly referenceValuesFrom?: string;
  readonly name: string;
  readonly namespace: string;
  readonly replicas: string;
  readonly image?: string;
  readonly registry?: string;
  readonly storage: string;
  readonly storageClass?: string;
  readonly kubernetes: string;
  readonly referenceValues: string;
  readonly settings?: string;
  readonly upgradeFrom?: string;
  readonly simulatedKeys?: string;
  readonly kustomize?: string;
  readonly upgradeDone?: boolean;
}

/** Settings that depend on the selected hardware. */
interface Hardware extends MeasuredImages {
  readonly tee: InstallTee;
  readonly files: SecretFiles;
}

const DEVELOPMENT = 'a witan for development, or --tee';
const NAME = /^[a-z]([a-z0-9-]{0,38}[a-z0-9])?$/;
const NAMESPACE = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/;
const QUANTITY = /^[1-9][0-9]*(Ki|Mi|Gi|Ti|k|M|G|T)?$/;
const VERSION = /^v?1\.(\d{1,3})(\.\d+)?\+?$/;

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
  const tee = teeOf(options, simulatedTee);
  const plain = plainSettings(options);
  const image = await coordinatorImage(context, tee, options);
  const { upgradeFrom } = options;
  const inUse = upgradeFrom === undefined ? undefined : await readInstalled(upgradeFrom);
  const services = await servicesOf(options, inUse);
  const firstOwners = await firstOwnersFor(options, inUse?.firstOwners);
  const warnings = checkRisks(options, tee, services) + warnWithoutOwners(firstOwners);
  const hardware = await hardwareOf(options, tee, simulatedTee, inUse);
  const made = installOver(inUse, hardware, {
    ...plain,
    ...services,
    firstOwners,
    allowOldTdxKernel: options.allowOldTdxKernel === true,
    tee,
    runtimeClass: hardware.runtimeClass,
    image,
    developmentRoots: rootsOf(hardware),
    peers: [],
    simulatedFiles: hardware.files,
  });
  const { name, namespace } = plain;
  const isSimulated = tee === 'simulated';
  const { hostData } = made.installation;
  const text = referenceValuesText({
    ...hardware,
    ...made,
    services,
    firstOwners,
    name,
    namespace,
    isSimulated,
    hostData,
  });
  await writeReferenceValues(options.referenceValues, text);
  await writeCoordinatorInitdata(options.referenceValues, made.installation.initdata);
  if (isSimulated) await writeSimulatedKeys(keysFile(options), hardware.files);
  context.printer.note(weakValues(hardware));
  context.printer.note(warnings + notes(options, made, isSimulated) + kept(options, services));
  await remember(context, {}, { endpoints: [`kubernetes:${namespace}/${name}`] });
  const { referenceValues, kustomize } = options;
  const result = { ok: true, simulated: isSimulated, referenceValues, hostData };
  const { yaml, files } = made.installation;
  if (kustomize === undefined) {
    context.printer.result<'Install'>({ ...result, yaml }, yaml);
    return;
  }
  for (const [path, content] of Object.entries(files)) {
    const mode = path.endsWith('/secret.yaml') ? 0o600 : 0o644;
    await writeOutput({ path: join(kustomize, path), content, mode });
  }
  const overlay = join(kustomize, 'overlays', tee);
  context.printer.result<'Install'>({ ...result, overlay }, `kubectl apply -k ${overlay}\n`);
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
      : `${referenceValues} lists the new Coordinators alone.\n` +
        'Next: once no old pod runs, witan deploy or witan generate with --upgrade-done.\n';
  printer.result<'Install'>({ ok: true, referenceValues, forgotten }, text);
}

/** An installation, and the Coordinators that it takes over from. */
interface Made {
  readonly installation: Installation;
  readonly replaced: readonly unknown[];
}

/**
 * New Coordinators must trust the running ones. If those have the same configuration and guest
 * image, the command is a rerun and nothing changes.
 */
function installOver(
  inUse: Installed | undefined,
  images: MeasuredImages,
  settings: InstallSettings,
): Made {
  if (inUse === undefined) return { installation: installation(settings), replaced: [] };
  const again = installation({ ...settings, peers: inUse.replaced });
  if (isDeepStrictEqual(inUse.newest, coordinatorsWith(images, again.hostData))) {
    return { installation: again, replaced: inUse.replaced };
  }
  return {
    installation: installation({ ...settings, peers: inUse.newest }),
    replaced: inUse.newest,
  };
}

function teeOf(options: InstallOptions, simulatedTee: SimulatedTee | undefined): InstallTee {
  const { simulated, tee } = options;
  if (simulated === true && tee === undefined) {
    if (simulatedTee !== undefined) return 'simulated';
    throw usage(
      '--simulated',
      'a witan for development, or --tee',
      'one without simulated hardware',
    );
  }
  if (simulated !== true && (tee === 'snp' || tee === 'tdx')) return tee;
  throw usage('--tee', 'snp or tdx, or else --simulated', tee ?? '');
}

function plainSettings(
  options: InstallOptions,
): Pick<
  InstallSettings,
  'name' | 'namespace' | 'replicas' | 'storage' | 'storageClass' | 'kubernetesMinor'
> {
  const { name, namespace, storage, storageClass } = options;
  const replicas = Number(options.replicas);
  const minor = VERSION.exec(options.kubernetes)?.[1];
  if (!NAME.test(name)) throw usage('--name', 'a DNS label of at most 40 characters', name);
  if (!NAMESPACE.test(namespace)) throw usage('--namespace', 'a DNS label', namespace);
  if (!REPLICAS.includes(replicas))
    throw usage('--replicas', REPLICAS.join(', '), options.replicas);
  if (!QUANTITY.test(storage)) throw usage('--storage', 'a size such as 1Gi', storage);
  if (minor === undefined)
    throw usage('--kubernetes', 'a version such as 1.30', options.kubernetes);
  const kubernetesMinor = Number(minor);
  return { name, namespace, replicas, storage, storageClass, kubernetesMinor };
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
): Promise<Hardware> {
  const runtimeClass = options.runtimeClass ?? inUse?.runtimeClass;
  if (runtimeClass !== undefined) checkRuntimeClass(runtimeClass, tee);
  if (tee !== 'simulated') {
    const path = options.referenceValuesFrom;
    const expected = 'the file that witan evidence reference-values writes';
    if (path === undefined) throw usage('--reference-values-from', expected, '');
    return { tee, files: {}, ...(await readMeasuredImages(path, tee, runtimeClass)) };
  }
  const path = keysFile(options);
  const previousSecret = await readSimulatedKeys(path);
  if (previousSecret === undefined && options.upgradeFrom !== undefined) {
    const fields = { what: 'simulated hardware in use', path };
    throw new CliError('CLI_SIMULATED_KEYS_MISSING', {
      fields,
    });
  }
  const made = await simulatedTee?.create(previousSecret === undefined ? {} : { previousSecret });
  if (made === undefined) throw usage('--simulated', DEVELOPMENT, 'another');
  return { tee, ...made };
}

function weakValues({ coordinatorValues }: MeasuredImages): string {
  const entries = coordinatorValues.map((values) => checkedTemplate(values, 'coordinators'));
  return weakValueWarnings(entries)
    .map((warning) => `Warning: ${warning}.\n`)
    .join('');
}

function keysFile({ simulatedKeys, referenceValues }: InstallOptions): string {
  return simulatedKeys ?? join(dirname(referenceValues), SIMULATED_KEYS);
}

function rootsOf({ coordinatorValues }: MeasuredImages): readonly string[] {
  const roots = coordinatorValues.flatMap(({ developmentRoots }) =>
    Array.isArray(developmentRoots) ? developmentRoots.map(String) : [],
  );
  return [...new Set(roots)];
}

function notes(
  { referenceValues, namespace }: InstallOptions,
  made: Made,
  simulated: boolean,
): string {
  const isUpgrade = made.replaced.length > 0;
  const keep = isUpgrade ? '--keep ' : '';
  const generate = `witan generate ${keep}--reference-values ${referenceValues}`;
  const steps = [generate, `witan set --endpoint kubernetes:${namespace}`];
  const apply = 'kubectl apply';
  const next = isUpgrade ? [...steps, apply] : [apply, ...steps];
  return (
    (simulated ? SIMULATED_WARNING : '') +
    `Reference values: ${referenceValues}\nNext: ${next.join(', then ')}.\n`
  );
}

/** Reports the settings that an upgrade inherited. */
function kept({ settings, upgradeFrom }: InstallOptions, services: Services): string {
  const names = Object.keys(settingsOf(services)).join(' and ');
  if (settings !== undefined || names === '') return '';
  return `Kept from ${upgradeFrom ?? ''}: ${names}. Give --settings to change them.\n`;
}

function usage(option: string, expected: string, found: string): CliError {
  const fields = { option, expected, found };
  return new CliError('CLI_USAGE', 'an option is wrong; see --help', { fields });
}
