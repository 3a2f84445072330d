/** The reference values of an installation, which manifests and pods verify it against. */
import { isDeepStrictEqual } from 'node:util';
import { kindNamed, parseReferenceValues } from '@witan/attestation';
import { fromHex, fromUtf8, type Sha256Hex } from '@witan/core';
import {
  GRPC_PORT,
  keyBrokerEndpointOf,
  SIMULATED_RUNTIME,
  SIMULATED_SECRET,
} from '@witan/kubernetes';
import type { FirstOwnersJson, ValidatedManifest } from '@witan/manifest';
import { CliError } from '../errors.ts';
import { exists, writeOutput } from '../files.ts';
import type { MeasuredGuest } from '../reference-values/guests.ts';
import { configurationOf } from '../protections/documents.ts';
import {
  bareMetalValues,
  configurationFields,
  readReferenceValues,
  readValuesObject,
} from '../reference-values/reference-values-file.ts';
import { readRecordedOptions, type RecordedOptions } from './recorded-options.ts';
import { installedServices, settingsOf, type Services } from './services.ts';

/** Reference values of one kind of guest. */
export type Values = Readonly<Record<string, unknown>>;

/** Measurements of the images, without their launch configuration. */
export interface MeasuredImages {
  readonly coordinatorValues: readonly Values[];
  readonly workloadValues: readonly Values[];
  /** Replaces `workloadValues`: values by runtime class and size. */
  readonly guests?: readonly MeasuredGuest[];
  /** Values of pod VM images for which an owner has passed `--hardened-image`. */
  readonly peerPods?: readonly Values[] | undefined;
  /** Of the Coordinators; absent for the default. */
  readonly runtimeClass?: string | undefined;
}

/** The images of workloads on bare metal. */
export type WorkloadImages = Pick<MeasuredImages, 'workloadValues' | 'guests'>;

/** Contents of the reference values file. */
export interface InstalledValues extends MeasuredImages {
  readonly options: RecordedOptions;
  readonly isSimulated: boolean;
  /** Configuration of the Coordinators. */
  readonly hostData: Sha256Hex;
  /** Complete reference values of the Coordinators being replaced. */
  readonly replaced: readonly unknown[];
  /** Settings that the next upgrade inherits. */
  readonly services: Services;
  readonly firstOwners?: FirstOwnersJson | undefined;
}

/** The Coordinators that a file names: those of the newest installation come first. */
export interface Installed extends Partial<WorkloadImages> {
  readonly options: Partial<RecordedOptions>;
  /** External services of the newest installation. */
  readonly services: Services;
  /** Their runtime class, if the file names it. */
  readonly runtimeClass?: string | undefined;
  readonly firstOwners: FirstOwnersJson | undefined;
  readonly peerPods?: readonly Values[] | undefined;
  readonly newest: readonly unknown[];
  readonly replaced: readonly unknown[];
}

/** @throws CliError CLI_FILE_UNREADABLE, CLI_REFERENCE_VALUES_INVALID */
export async function readInstalled(path: string): Promise<Installed> {
  const values = await readReferenceValues(path);
  const { coordinators, firstOwners, guests } = values;
  const digests = values.coordinatorValues.map(configurationOf);
  const { settings, runtimeClass, installation } = await readValuesObject(path);
  return {
    options: readRecordedOptions(installation, values.coordinatorEndpoints[0]),
    services: installedServices(settings),
    runtimeClass: typeof runtimeClass === 'string' ? runtimeClass : undefined,
    firstOwners,
    workloadValues: bareMetalValues(values).map(({ fields }) => fields),
    ...(guests && { guests }),
    peerPods: values.peerPods?.map(({ fields }) => fields),
    newest: coordinators.filter((_, at) => digests[at] === digests[0]),
    replaced: coordinators.filter((_, at) => digests[at] !== digests[0]),
  };
}

/** Reference values of Coordinators that run these images with a given configuration. */
export function coordinatorsWith(
  { coordinatorValues }: MeasuredImages,
  hostData: Sha256Hex,
): readonly Values[] {
  return coordinatorValues.map((values) => ({
    ...values,
    ...configurationFields(kindNamed(values['tee']), fromHex(hostData)),
  }));
}

/**
 * The `peers` of new Coordinators: those that they replace, and their own reference values, which
 * set their minimum firmware. An entry without a digest stands for the initdata that contains it.
 */
export function peersOf(
  { coordinatorValues }: MeasuredImages,
  replaced: readonly unknown[],
): readonly unknown[] {
  const own = coordinatorValues.map(
    ({ hostData: _snp, mrConfigId: _tdx, initData: _azure, ...values }) => values,
  );
  return [...replaced, ...own];
}

/** @throws AttestationError where the values of an image are malformed */
export function referenceValuesText(installed: InstalledValues): string {
  const { name, namespace } = installed.options;
  const { hostData, isSimulated, replaced, workloadValues } = installed;
  const { guests, peerPods, runtimeClass } = installed;
  const coordinators = coordinatorsWith(installed, hostData);
  const settings = settingsOf(installed.services);
  for (const [index, values] of coordinators.entries()) {
    parseReferenceValues(values, `coordinators[${index}]`);
  }
  const document = {
    coordinators: [...coordinators, ...replaced],
    ...(guests === undefined && workloadValues.length > 0 && { workload: workloadValues }),
    // Before Kubernetes 1.26, the first Service drops terminating pods although they still serve.
    coordinatorEndpoints: [name, `${name}-all`].map(
      (one) => `${one}.${namespace}.svc:${GRPC_PORT}`,
    ),
    keyBrokerEndpoint: keyBrokerEndpointOf(installed.options),
    ...(isSimulated
      ? { simulated: { secretName: SIMULATED_SECRET, runtimeClassName: SIMULATED_RUNTIME } }
      : {}),
    ...(Object.keys(settings).length === 0 ? {} : { settings }),
    firstOwners: installed.firstOwners,
    installation: installed.options,
    ...(runtimeClass !== undefined && { runtimeClass }),
    ...(guests !== undefined && { guests }),
    ...(peerPods !== undefined && { peerPods: { hardenedImage: true, values: peerPods } }),
  };
  return `${JSON.stringify(document, null, 2)}\n`;
}

/**
 * Never drops Coordinators that may be running: unless the manifest lists them, no replica can
 * admit the new ones.
 * @throws CliError CLI_INSTALLED_ALREADY, CLI_FILE_NOT_WRITTEN
 */
export async function writeReferenceValues(path: string, text: string): Promise<void> {
  if (await exists(path)) {
    const { newest } = await readInstalled(path);
    const { coordinators } = JSON.parse(text) as { readonly coordinators: readonly unknown[] };
    const isListed = (one: unknown): boolean =>
      coordinators.some((other) => isDeepStrictEqual(other, one));
    if (!newest.every(isListed)) {
      const fields = {
        path,
        expected: 'the same installation, or --upgrade-from',
        found: 'a different installation',
      };
      throw new CliError('CLI_INSTALLED_ALREADY', { fields });
    }
  }
  await writeOutput({ path, content: text });
}

/** Removes replaced Coordinators from a file. @returns the number of entries removed */
export async function forgetReplaced(path: string): Promise<number> {
  const { newest, replaced } = await readInstalled(path);
  const document = await readValuesObject(path);
  const content = `${JSON.stringify({ ...document, coordinators: newest }, null, 2)}\n`;
  if (replaced.length > 0) await writeOutput({ path, content });
  return replaced.length;
}

/** The digest of the initdata that an entry of a manifest or of the reference values expects. */
export function digestIn(entry: unknown): string {
  return configurationOf(parseReferenceValues(entry, 'coordinators'));
}

/** The entries as the manifest has them. */
export function coordinatorsIn({ bytes }: ValidatedManifest): readonly unknown[] {
  return (JSON.parse(fromUtf8(bytes)) as { readonly coordinators: unknown[] }).coordinators;
}
