/**
 * Parses `witan install --settings`: the external services that Coordinators use, and the guest
 * components' configuration. All of it is measured, so the host cannot change it.
 */
import { posix } from 'node:path';
import { isObject } from '@witan/core';
import { FloorKeeperError, parseFloorKeeperSettings } from '@witan/floor-keeper';
import { parseSealingSettings, type VaultLogin } from '@witan/keys';
import {
  CREDENTIALS_DIRECTORY,
  SERVICE_ACCOUNT_TOKEN,
  type InstallSettings,
} from '@witan/kubernetes';
import { GUEST_ENTRIES } from '@witan/manifest';
import { CliError } from '../errors.ts';
import { readText } from '../files.ts';
import { invalidValues } from '../reference-values/reference-values-file.ts';

/** Settings of the services, as written in the file, and the file that a login reads. */
export type Services = Pick<
  InstallSettings,
  'sealing' | 'floorKeeper' | 'credentialFile' | 'guestTexts'
>;

/** Makes the error for a value, by its path in the document. */
type Refuse = (path: string, expected: string, found: string) => CliError;

const OPTION = '--settings';
const MEMBERS: readonly string[] = ['sealing', 'floorKeeper', ...GUEST_ENTRIES];
/** Longest `aa.toml` or `cdh.toml`, in characters. */
const GUEST_TEXT_MAX = 32 * 1024;

/** @throws CliError CLI_FILE_UNREADABLE, CLI_USAGE with the path of the wrong field */
export async function readServices(file: string): Promise<Services> {
  const text = await readText(file, 'Coordinator settings');
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (cause) {
    const fields = { option: OPTION, path: file, expected: 'a JSON object', found: 'invalid JSON' };
    throw new CliError('CLI_FILE_UNREADABLE', 'the settings are not valid JSON', { fields, cause });
  }
  return servicesIn(value, (path, expected, found) => {
    const fields = { option: OPTION, file, path, expected, found };
    return new CliError('CLI_USAGE', 'invalid Coordinator setting', { fields });
  });
}

/**
 * Reads the settings that an installation has already.
 *
 * @param value member `settings` of its reference values
 * @throws CliError CLI_REFERENCE_VALUES_INVALID
 */
export function installedServices(value: unknown): Services {
  return servicesIn(value ?? {}, (path, expected, found) =>
    invalidValues(path === '' ? 'settings' : `settings.${path}`, expected, found),
  );
}

/** The settings as the reference values keep them for the next upgrade. */
export function settingsOf({
  sealing,
  floorKeeper,
  guestTexts,
}: Services): Readonly<Record<string, unknown>> {
  return {
    ...(sealing === undefined ? {} : { sealing }),
    ...(floorKeeper === undefined ? {} : { floorKeeper }),
    ...guestTexts,
  };
}

function servicesIn(value: unknown, refuse: Refuse): Services {
  const expected = `an object with any of ${MEMBERS.join(', ')}`;
  if (!isObject(value)) throw refuse('', expected, Array.isArray(value) ? 'a list' : typeof value);
  const unknown = Object.keys(value).find((name) => !MEMBERS.includes(name));
  if (unknown !== undefined) throw refuse(unknown, expected, 'an unknown field');
  const { sealing, floorKeeper } = value;
  return {
    ...(floorKeeper === undefined ? {} : { floorKeeper: keeperIn(floorKeeper, refuse) }),
    ...(sealing === undefined ? { sealing } : sealingIn(sealing, refuse)),
    guestTexts: Object.fromEntries(
      GUEST_ENTRIES.filter((name) => name in value).map((name) => [
        name,
        guestTextIn(name, value[name], refuse),
      ]),
    ),
  };
}

/** The text becomes a TOML literal string, which has no escapes. It is never quoted in errors. */
function guestTextIn(name: string, value: unknown, refuse: Refuse): string {
  const expected = `the contents of ${name} as a string of up to ${GUEST_TEXT_MAX} characters`;
  if (typeof value !== 'string') throw refuse(name, expected, typeof value);
  const text = value.replace(/^\uFEFF/, '').replaceAll('\r\n', '\n');
  if (text.length > GUEST_TEXT_MAX) throw refuse(name, expected, `${text.length} characters`);
  if (!text.includes('=')) throw refuse(name, expected, 'no TOML setting');
  if (/'''|'$|(?![\t\n])\p{Cc}|\p{Cs}/u.test(text)) {
    const form = 'TOML with a final newline, and """ around multi-line strings';
    throw refuse(name, form, "''', a final ' or a control character");
  }
  return text;
}

function keeperIn(value: unknown, refuse: Refuse): InstallSettings['floorKeeper'] {
  try {
    parseFloorKeeperSettings(value);
  } catch (error) {
    if (!(error instanceof FloorKeeperError)) throw error;
    const { field, expected, found } = error.fields;
    throw refuse(placeOf('floorKeeper', String(field)), String(expected), String(found));
  }
  return value as InstallSettings['floorKeeper'];
}

function sealingIn(value: unknown, refuse: Refuse): Omit<Services, 'floorKeeper'> {
  const parsed = parseSealingSettings(value);
  if ('field' in parsed) {
    throw refuse(placeOf('sealing', parsed.field), parsed.expected, parsed.found);
  }
  const sealing = value as InstallSettings['sealing'];
  if (!('login' in parsed)) return { sealing };
  const [field, file] = fileOf(parsed.login);
  if (file === undefined) return { sealing };
  // Pods have no other files that could hold a credential.
  if (file !== SERVICE_ACCOUNT_TOKEN && posix.dirname(file) !== CREDENTIALS_DIRECTORY) {
    const expected = `a file in ${CREDENTIALS_DIRECTORY}, where the credentials Secret is mounted`;
    throw refuse(placeOf('sealing', field), expected, file);
  }
  return { sealing, credentialFile: file };
}

/** The field that names the file with the credential, and the file; none for a service. */
function fileOf(login: VaultLogin): readonly [field: string, file: string | undefined] {
  if (login.method === 'token') return ['tokenFile', login.tokenFile];
  if (login.method === 'approle') return ['login.secretIdFile', login.secretIdFile];
  return ['login.jwtFile', login.jwtFile];
}

function placeOf(member: string, field: string): string {
  return field === '' ? member : `${member}.${field}`;
}
