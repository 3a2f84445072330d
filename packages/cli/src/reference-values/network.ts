/** The network options of `witan install`, and their record in the reference values. */
import { JsonField } from '@witan/core';
import { endorsementSettings, EndorsementsError } from '@witan/evidence';
import {
  KubernetesError,
  readCertificates,
  readMirror,
  readProxy,
  readProxyExceptions,
  type NetworkSettings,
} from '@witan/kubernetes';
import { invalidValues, wrongOption } from '../errors.ts';
import { readText } from '../files.ts';

/** As given on the command line. An empty string removes a setting. */
export interface NetworkOptions extends Omit<
  NetworkSettings,
  'registryCa' | 'endorsementsOffline'
> {
  /** A path. */
  readonly registryCa?: string;
  readonly endorsementsOffline?: boolean;
}

/** Makes the error for a setting. */
type Refuse = (key: string, expected: string, found: string) => Error;

const KEYS: readonly (keyof NetworkSettings)[] = [
  'registryCa',
  'registryMirror',
  'proxy',
  'proxyExcept',
  'endorsementsMirror',
  'endorsementsOffline',
];
const LIST_MAX = 32;
/** For each setting. Every pod's initdata repeats them. */
const CHARACTERS_MAX: number = 16 * 1024;
/** Without commas, which separate mirrors, and `$`, which Kubernetes expands. */
const ENDORSEMENTS_MIRROR = /^\w+=(https?:\/\/[\w.:/%~[\]-]+)$/;

/**
 * Takes each setting from the options, else from the previous installation.
 *
 * @returns undefined if nothing is set
 * @throws CliError CLI_USAGE, CLI_FILE_UNREADABLE
 */
export async function mergeNetwork(
  options: NetworkOptions,
  previous: NetworkSettings = {},
): Promise<NetworkSettings | undefined> {
  const merged = Object.fromEntries(KEYS.map((key) => [key, options[key] ?? previous[key]]));
  const path = options.registryCa;
  // With the newline, an empty file is an error instead of a removal.
  if (path !== undefined)
    merged['registryCa'] = [path && `${await readText(path, 'registry CA')}\n`];
  const refuse: Refuse = (key, expected, found) =>
    wrongOption({ option: flagOf(key), expected, found });
  // The limits also apply to the recorded form, which has one item for each certificate.
  return checkNetwork(checkNetwork(merged, refuse) ?? {}, refuse);
}

/** Reads the field `installation.network`. @throws CliError CLI_REFERENCE_VALUES_INVALID */
export function networkIn(value: unknown): NetworkSettings | undefined {
  return checkNetwork(value ?? {}, (key, expected, found) =>
    invalidValues(`installation.network.${key}`, expected, found),
  );
}

/** One line for each setting that differs. */
export function describeNetworkChanges(
  previous: NetworkSettings = {},
  next: NetworkSettings = {},
): string {
  const lines = KEYS.flatMap((key) => {
    const [before, after] = [previous, next].map((one) => String(one[key] ?? 'none'));
    const values = key === 'registryCa' ? '' : ` from ${before} to ${after}`;
    return before === after ? [] : [`Changed ${flagOf(key)}${values}.\n`];
  });
  if (lines.length === 0) return '';
  return `${lines.join('')}Pods keep their registry settings until you deploy them again.\n`;
}

/** The flag of a recorded option. */
export function flagOf(key: string): string {
  return `--${key.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
}

function checkNetwork(value: unknown, refuse: Refuse): NetworkSettings | undefined {
  const fields = new JsonField(value, '', ({ path, expected, found }) =>
    refuse(path, expected, typeof found),
  ).object(KEYS);
  const texts = (path: string, items: readonly JsonField[]): { path: string; value: string }[] => {
    const given = items.map((item) => item.string()).filter((text) => text !== '');
    const { length } = given.join('');
    if (length <= CHARACTERS_MAX) return given.map((text) => ({ path, value: text }));
    throw refuse(path, `at most ${CHARACTERS_MAX} characters`, String(length));
  };
  const list = (key: string): ReturnType<typeof texts> =>
    texts(key, fields.field(key, []).list(0, LIST_MAX));
  const single = (key: string): ReturnType<typeof texts> => texts(key, [fields.field(key, '')]);
  try {
    const entries = Object.entries({
      registryCa: list('registryCa').flatMap(readCertificates),
      registryMirror: list('registryMirror').map(readMirror),
      proxy: single('proxy').map(readProxy).join(''),
      proxyExcept: single('proxyExcept').map(readProxyExceptions).join(''),
      endorsementsMirror: checkMirrors(
        list('endorsementsMirror').map((one) => one.value),
        refuse,
      ),
      endorsementsOffline: fields.field('endorsementsOffline', false).boolean(),
    }).filter(([, one]) => (typeof one === 'boolean' ? one : one.length > 0));
    return entries.length === 0 ? undefined : Object.fromEntries(entries);
  } catch (error) {
    if (!(error instanceof KubernetesError || error instanceof EndorsementsError)) throw error;
    const { path = 'endorsementsMirror', expected, found } = error.fields;
    throw refuse(String(path), String(expected), String(found));
  }
}

/** A Coordinator would exit on a mirror that it cannot parse. */
function checkMirrors(mirrors: readonly string[], refuse: Refuse): readonly string[] {
  if (!mirrors.every((one) => URL.canParse(ENDORSEMENTS_MIRROR.exec(one)?.[1] ?? ''))) {
    const expected = 'NAME=URL, with an http or https URL without a password or query';
    throw refuse('endorsementsMirror', expected, 'other text');
  }
  endorsementSettings({ 'endorsements-mirror': mirrors }, {});
  return mirrors;
}
