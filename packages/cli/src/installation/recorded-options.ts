/**
 * Options of `witan install` that are recorded in the reference values, so that an upgrade keeps
 * every option that it does not override.
 */
import { isDeepStrictEqual } from 'node:util';
import { fieldsOf, JsonField } from '@witan/core';
import { KUBERNETES_MINOR, REPLICAS, STORAGE, type InstallSettings } from '@witan/kubernetes';
import type { NetworkSettings } from '@witan/kubernetes';
import { FORMER_MEMORY, type ContainerRuntime } from '@witan/kubernetes/settings';
import { wrongOption, invalidValues } from '../errors.ts';
import { containerRuntimeIn } from '../reference-values/container-runtime.ts';
import { flagOf, networkIn } from '../reference-values/network.ts';
import { minorOf } from '../kubectl/kubernetes-version.ts';
import { placementOf } from './placement.ts';

/** The options as they are written on the command line. An empty string means "none". */
export interface RecordedOptions {
  readonly name: string;
  readonly namespace: string;
  readonly replicas: string;
  readonly storage: string;
  readonly storageClass: string;
  readonly memory: string;
  readonly kubernetes: string;
  readonly registry: string;
  readonly toleration: readonly string[];
  readonly nodeSelector: readonly string[];
  readonly imagePullSecret: readonly string[];
  readonly keyBroker: boolean;
  readonly containerRuntime: ContainerRuntime;
  /** Several options, with the contents of their files; see `mergeNetwork`. */
  readonly network?: NetworkSettings | undefined;
}

type Key = Exclude<keyof RecordedOptions, 'network'>;

const DEFAULTS: RecordedOptions = {
  name: 'witan',
  namespace: 'default',
  replicas: '3',
  storage: STORAGE,
  storageClass: '',
  memory: '',
  kubernetes: `1.${KUBERNETES_MINOR}`,
  registry: '',
  toleration: [],
  nodeSelector: [],
  imagePullSecret: [],
  keyBroker: false,
  containerRuntime: 'containerd',
};
const KEYS = Object.keys(DEFAULTS) as readonly Key[];
const LIST_MAX = 100;

const NAME = /^[a-z]([a-z0-9-]{0,38}[a-z0-9])?$/;
const NAMESPACE = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/;
const QUANTITY = /^[1-9][0-9]*(Ki|Mi|Gi|Ti|k|M|G|T)?$/;

/** Takes each option from the command line, else from the previous installation or its default. */
export function mergeOptions(
  given: Partial<RecordedOptions>,
  previous: Partial<RecordedOptions> = {},
): RecordedOptions {
  const entries = KEYS.map((key) => {
    const value = given[key] ?? previous[key] ?? DEFAULTS[key];
    return [key, typeof value === 'object' ? value.filter((item) => item !== '') : value];
  });
  return Object.fromEntries(entries) as RecordedOptions;
}

/**
 * Reads the field `installation` of a reference values file. Files of version 0.1.0 lack it, and
 * reveal only the name and the namespace, through the address of their Service.
 *
 * @throws CliError CLI_REFERENCE_VALUES_INVALID
 */
export function readRecordedOptions(value: unknown, service = ''): Partial<RecordedOptions> {
  if (value === undefined) {
    const [, name, namespace] = /^([^.]+)\.([^.]+)\.svc[.:]/.exec(service) ?? [];
    return name === undefined || namespace === undefined ? {} : { name, namespace };
  }
  const fields = new JsonField(value, 'installation', ({ path, expected, found }) =>
    invalidValues(path, expected, typeof found),
  ).object();
  const keys = KEYS.filter((key) => key !== 'memory' || key in fieldsOf(value));
  const entries = keys.map((key) => {
    if (key === 'keyBroker') return [key, fields.field(key, false).boolean()];
    if (key === 'containerRuntime') return [key, containerRuntimeIn(value)];
    const field = fields.field(key);
    const isList = Array.isArray(DEFAULTS[key]);
    return [key, isList ? field.list(0, LIST_MAX).map((item) => item.string()) : field.string()];
  });
  const network = networkIn(fieldsOf(value)['network']);
  return { ...(Object.fromEntries(entries) as RecordedOptions), network };
}

/**
 * TDX measures the VM's size in RTMR0, so the memory limit follows the reference values.
 *
 * @param before the limit of the running Coordinators, if there are any
 * @param measured the limit that the reference values name
 * @throws CliError CLI_USAGE
 */
export function memoryOnTdx(
  given: { readonly memory?: string; readonly referenceValuesFrom?: string },
  before: string | undefined,
  measured: string = FORMER_MEMORY,
): string {
  const memory = (given.memory ?? before ?? '') || measured;
  const isCovered = memory === measured || given.referenceValuesFrom !== undefined;
  if (memory === before || isCovered) return memory;
  const expected = `${before ?? measured}, or --reference-values-from with that size’s RTMR0`;
  throw wrongOption({ option: '--memory', expected, found: memory });
}

/** A warning if the limit is below the Coordinators' budget, or the empty string. */
export function warnOfMemory({ memory }: RecordedOptions): string {
  if (memory !== FORMER_MEMORY) return '';
  return (
    `Warning: with ${memory} of memory, a flood of requests can crash a Coordinator. ` +
    'See docs/install/sizing.md#memory to raise the limit.\n'
  );
}

/** The settings that `RecordedOptions` determine. */
type RecordedSettings = Pick<
  InstallSettings,
  | 'name'
  | 'namespace'
  | 'replicas'
  | 'storage'
  | 'storageClass'
  | 'memory'
  | 'kubernetesMinor'
  | 'placement'
  | 'keyBroker'
  | 'containerRuntime'
>;

/** @throws CliError CLI_USAGE */
export function settingsOfOptions(options: RecordedOptions): RecordedSettings {
  const { name, namespace, storage, storageClass, memory, kubernetes } = options;
  const replicas = Number(options.replicas);
  const invalid = (option: string, expected: string, found: string): Error =>
    wrongOption({ option, expected, found });
  if (!NAME.test(name)) throw invalid('--name', 'a DNS label of at most 40 characters', name);
  if (!NAMESPACE.test(namespace)) throw invalid('--namespace', 'a DNS label', namespace);
  if (!REPLICAS.includes(replicas)) {
    throw invalid('--replicas', REPLICAS.join(', '), options.replicas);
  }
  if (!QUANTITY.test(storage)) throw invalid('--storage', 'a size such as 1Gi', storage);
  if (!/^([1-9][0-9]?Gi)?$/.test(memory)) throw invalid('--memory', '1Gi to 99Gi', memory);
  return {
    name,
    namespace,
    replicas,
    storage,
    storageClass: storageClass === '' ? undefined : storageClass,
    memory: memory === '' ? undefined : memory,
    kubernetesMinor: minorOf(kubernetes),
    placement: placementOf(options),
    keyBroker: options.keyBroker,
    containerRuntime: options.containerRuntime,
  };
}

/** Lists the options that an upgrade changes, and those whose previous value is unknown. */
export function describeChanges(
  previous: Partial<RecordedOptions>,
  next: RecordedOptions,
  given: Partial<RecordedOptions>,
): string {
  const show = (value: RecordedOptions[Key] = ''): string => String(value) || 'none';
  const changed = KEYS.filter((key) => key in previous).filter(
    (key) => !isDeepStrictEqual(previous[key], next[key]),
  );
  const lines = changed.map(
    (key) => `Changed ${flagOf(key)} from ${show(previous[key])} to ${show(next[key])}.\n`,
  );
  if (changed.includes('storage') || changed.includes('storageClass')) {
    lines.push(
      'Warning: Kubernetes rejects a change to the volume claim template of a StatefulSet. To ' +
        'expand the volumes, see docs/install/coordinator-storage.md.\n',
    );
  }
  const assumed = (['replicas', 'storage', 'storageClass', 'registry'] as const)
    .filter((key) => previous[key] === undefined && given[key] === undefined)
    .map((key) => `${flagOf(key)} ${show(next[key])}`);
  if (assumed.length > 0) {
    lines.push(
      'Warning: the reference values do not record the options of the running installation. ' +
        `Assuming ${assumed.join(', ')}. If any of them is wrong, rerun with the correct value.\n`,
    );
  }
  return lines.join('');
}
