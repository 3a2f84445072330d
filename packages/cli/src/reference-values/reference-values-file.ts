/** The file of reference values that `install` writes and `generate` reads. */
import type { EvidenceKind, GpuReferenceValues, ReferenceValues } from '@witan/attestation';
import { isAddress } from '@witan/client';
import { fieldsOf, isObject, JsonField } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import type { NetworkSettings } from '@witan/kubernetes';
import type { ContainerRuntime } from '@witan/kubernetes/settings';
import { readFirstOwners, type FirstOwnersJson } from '@witan/manifest';
import { CliError, invalidValues } from '../errors.ts';
import { readText } from '../files.ts';
import { containerRuntimeIn } from './container-runtime.ts';
import { isKeyBrokerEndpoint } from './key-broker.ts';
import { parseGuests, valuesOfAnySize, type MeasuredGuest } from './guests.ts';
import { networkIn } from './network.ts';
import { parsePeerPods } from './peer-pods.ts';
import { checked, checkedTemplate, configurationFields } from './values-template.ts';

export { configurationFields, invalidValues, isObject };

export interface ReferenceValuesFile {
  /** Raw entries, copied into the manifest unchanged. */
  readonly coordinators: readonly unknown[];
  /** The same, checked. */
  readonly coordinatorValues: readonly ReferenceValues[];
  /** Reference values of workloads, one entry for each TEE, without the configuration. */
  readonly workloads: readonly WorkloadValues[];
  /** Where present, each pod takes the values of its runtime class and size from here. */
  readonly guests?: readonly MeasuredGuest[];
  /** Those of `workloads` that are for peer pods, and for no others. */
  readonly peerPods?: readonly WorkloadValues[];
  /** Not in the file: `generate` adds those of `--gpu-values`. */
  readonly gpus?: GpuReferenceValues;
  readonly coordinatorEndpoints: readonly string[];
  /** From `witan install --key-broker`. */
  readonly keyBrokerEndpoint?: string;
  /** Where workloads run on a simulated TEE in Kubernetes. */
  readonly simulated?: SimulatedWorkloads;
  /** From `witan install --owner`; the newest Coordinators have them in their initdata. */
  readonly firstOwners?: FirstOwnersJson;
  /** From `witan install --container-runtime`. */
  readonly containerRuntime?: ContainerRuntime;
  /** From `witan install --registry`. */
  readonly registry?: string;
  readonly network?: NetworkSettings | undefined;
  /** Present if `witan install` wrote the file. */
  readonly isInstalled?: true;
}

/** Pod settings for a simulated TEE. */
export interface SimulatedWorkloads {
  /** The Secret with the simulated hardware's keys, in the pods' namespace. */
  readonly secretName: string;
  /** Class that takes the place of confidential ones. */
  readonly runtimeClassName: string;
}

/** Reference values that `generate` completes for each workload with its configuration. */
export interface WorkloadValues {
  readonly tee: EvidenceKind;
  readonly fields: Readonly<Record<string, unknown>>;
}

const FIELDS = [
  'coordinators',
  'workload',
  'coordinatorEndpoints',
  'keyBrokerEndpoint',
  'simulated',
  'settings',
  'firstOwners',
  'guests',
  'peerPods',
  'runtimeClass',
  'installation',
];
const KUBERNETES_NAME = /^[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?$/;
const WORKLOAD_ENTRIES_MAX = 16;

/** @throws CliError CLI_FILE_UNREADABLE, CLI_REFERENCE_VALUES_INVALID */
export async function readReferenceValues(path: string): Promise<ReferenceValuesFile> {
  return parseReferenceValuesFile(await readText(path, 'reference values'));
}

/** @throws CliError CLI_REFERENCE_VALUES_INVALID */
export function parseReferenceValuesFile(text: string): ReferenceValuesFile {
  const document = objectIn(text);
  const unknown = Object.keys(document).find((name) => !FIELDS.includes(name));
  if (unknown !== undefined) throw invalidValues(unknown, `one of ${FIELDS.join(', ')}`, unknown);
  const {
    coordinators,
    coordinatorEndpoints = [],
    simulated,
  } = document as {
    readonly coordinators?: unknown;
    readonly coordinatorEndpoints?: unknown;
    readonly simulated?: unknown;
  };
  if (!Array.isArray(coordinators) || coordinators.length === 0) {
    const isGuestImage = coordinators === undefined && document['guests'] !== undefined;
    throw isGuestImage
      ? invalidValues('', 'the file that witan install writes', 'the supported version')
      : invalidValues('coordinators', 'a list with at least one entry', kindOf(coordinators));
  }
  const isEndpoint = (one: unknown): one is string => isText(one) && isAddress(one);
  if (!Array.isArray(coordinatorEndpoints) || !coordinatorEndpoints.every(isEndpoint)) {
    throw invalidValues(
      'coordinatorEndpoints',
      'a list of host:port',
      kindOf(coordinatorEndpoints),
    );
  }
  const coordinatorValues = coordinators.map((value: unknown, index) =>
    checked(value, `coordinators[${index}]`),
  );
  return {
    coordinators,
    coordinatorValues,
    ...workloadValuesIn(document),
    coordinatorEndpoints,
    ...(simulated === undefined ? {} : { simulated: simulatedIn(simulated) }),
    ...keyBrokerIn(document['keyBrokerEndpoint']),
    ...firstOwnersIn(document['firstOwners']),
    ...installationIn(document['installation']),
  };
}

/** The options of `witan install` that pods inherit. */
function installationIn(value: unknown): Partial<ReferenceValuesFile> {
  if (value === undefined) return {};
  const { registry = '', network } = fieldsOf(value);
  if (!isText(registry)) throw invalidValues('installation.registry', 'a string', kindOf(registry));
  return {
    isInstalled: true,
    containerRuntime: containerRuntimeIn(value),
    ...(registry !== '' && { registry }),
    network: networkIn(network),
  };
}

function workloadValuesIn({
  workload,
  guests,
  peerPods: azure,
}: Readonly<Record<string, unknown>>): Pick<
  ReferenceValuesFile,
  'workloads' | 'guests' | 'peerPods'
> {
  if (azure === undefined) return bareMetalIn(workload, guests);
  const peerPods = workloadsIn(parsePeerPods(azure));
  const others = (workload ?? guests) === undefined ? undefined : bareMetalIn(workload, guests);
  return { ...others, workloads: [...(others?.workloads ?? []), ...peerPods], peerPods };
}

/** The entries of `workloads` for pods that are not peer pods. */
export function bareMetalValues({
  workloads,
  peerPods = [],
}: ReferenceValuesFile): readonly WorkloadValues[] {
  return workloads.filter((one) => !peerPods.includes(one));
}

function bareMetalIn(
  workload: unknown,
  measured: unknown,
): Pick<ReferenceValuesFile, 'workloads' | 'guests'> {
  if (measured === undefined) return { workloads: workloadsIn(workload) };
  if (workload !== undefined)
    throw invalidValues('workload', 'either this field or guests', 'both');
  const guests = parseGuests(measured);
  return { workloads: workloadsIn(guests.map(valuesOfAnySize)), guests };
}

function keyBrokerIn(value: unknown): Pick<ReferenceValuesFile, 'keyBrokerEndpoint'> {
  if (value === undefined) return {};
  if (isText(value) && isKeyBrokerEndpoint(value)) return { keyBrokerEndpoint: value };
  throw invalidValues('keyBrokerEndpoint', 'a DNS name and a port', kindOf(value));
}

function firstOwnersIn(value: unknown): Pick<ReferenceValuesFile, 'firstOwners'> {
  if (value === undefined) return {};
  const field = new JsonField(value, 'firstOwners', ({ path, expected, found }) =>
    invalidValues(path, expected, kindOf(found)),
  );
  readFirstOwners(field, nodeCrypto);
  return { firstOwners: value as FirstOwnersJson };
}

function simulatedIn(value: unknown): SimulatedWorkloads {
  if (!isObject(value)) throw invalidValues('simulated', 'an object', kindOf(value));
  const nameIn = (field: keyof SimulatedWorkloads): string => {
    const name = value[field];
    if (isText(name) && KUBERNETES_NAME.test(name)) return name;
    const found = isText(name) ? name : kindOf(name);
    throw invalidValues(`simulated.${field}`, 'a name of Kubernetes', found);
  };
  return { secretName: nameIn('secretName'), runtimeClassName: nameIn('runtimeClassName') };
}

/** The roots of simulated hardware that an unchecked entry lists. */
export function developmentRootsIn(fields: Readonly<Record<string, unknown>>): readonly string[] {
  const { developmentRoots } = isObject(fields['hardware']) ? fields['hardware'] : fields;
  return Array.isArray(developmentRoots) ? developmentRoots.map(String) : [];
}

/** One object, or a list of them. */
function workloadsIn(value: unknown): readonly WorkloadValues[] {
  const list: readonly unknown[] = Array.isArray(value) ? value : [value];
  if (list.length === 0 || list.length > WORKLOAD_ENTRIES_MAX) {
    throw invalidValues(
      'workload',
      `an object, or 1 to ${WORKLOAD_ENTRIES_MAX} of them`,
      kindOf(value),
    );
  }
  return list.map((fields, index) => {
    const path = Array.isArray(value) ? `workload[${index}]` : 'workload';
    if (!isObject(fields)) throw invalidValues(path, 'an object', kindOf(fields));
    return { tee: checkedTemplate(fields, path).tee, fields };
  });
}

/** The object in a file, unchecked. @throws CliError as `readReferenceValues` */
export async function readValuesObject(path: string): Promise<Readonly<Record<string, unknown>>> {
  return objectIn(await readText(path, 'reference values'));
}

/** As `readValuesObject`, for any JSON value. */
export async function readValuesJson(path: string): Promise<unknown> {
  return jsonIn(await readText(path, 'reference values'));
}

/** Only the Coordinators in a file. @throws CliError as `readReferenceValues` */
export async function readCoordinatorValues(path: string): Promise<readonly ReferenceValues[]> {
  const { coordinators } = await readValuesObject(path);
  return [coordinators].flat().map((value, index) => checked(value, `coordinators[${index}]`));
}

function objectIn(text: string): Readonly<Record<string, unknown>> {
  const value = jsonIn(text);
  if (isObject(value)) return value;
  throw invalidValues('', 'an object', 'something else');
}

function jsonIn(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (cause) {
    const message = 'the reference values are not JSON';
    throw new CliError('CLI_REFERENCE_VALUES_INVALID', message, { cause });
  }
}

function isText(value: unknown): value is string {
  return typeof value === 'string';
}

function kindOf(value: unknown): string {
  return Array.isArray(value) ? `a list of ${value.length}` : typeof value;
}
