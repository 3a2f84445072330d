/**
 * Settings of the endorsement store, from command-line flags or environment variables.
 *
 * The operator sets them, which for a confidential guest means the host, so none is trusted. A
 * wrong directory, mirror or proxy can only make endorsements missing or stale, and evidence is
 * then rejected. The maximum age does not protect against a host, which can set any value; only the
 * expiry signed by the vendor does.
 */
import { durationSeconds, textList } from '@witan/core';
import { EndorsementsError } from './errors.ts';
import { PCCS_ROOT_LIST, type BaseUrls } from './sources.ts';
import type { EndorsementStoreOptions } from './store.ts';

/** Options for `parseArgs` of `node:util`. */
export const ENDORSEMENT_OPTIONS = {
  endorsements: { type: 'string' },
  'endorsements-mirror': { type: 'string', multiple: true },
  'endorsements-proxy': { type: 'string' },
  'endorsements-offline': { type: 'boolean' },
  'endorsements-max-age': { type: 'string' },
} as const;

/** Lines for a program's `--help`. */
export const ENDORSEMENT_USAGE = `Fetching AMD, Intel and NVIDIA collateral:
  --endorsements DIR             cache directory; default none        (WITAN_ENDORSEMENTS)
  --endorsements-mirror NAME=URL use a mirror; repeatable. NAME is kds, pcs, certificates, ocsp, or
                                 pccs (Intel's caching service, instead of pcs and certificates)
                                 (WITAN_ENDORSEMENTS_MIRROR, comma separated)
  --endorsements-proxy URL       proxy, or none; default HTTPS_PROXY (WITAN_ENDORSEMENTS_PROXY)
  --endorsements-offline         never use the network           (WITAN_ENDORSEMENTS_OFFLINE=true)
  --endorsements-max-age DAYS    maximum age of cached CRLs and collateral; default 30, or
                                 their expiry in a Coordinator (WITAN_ENDORSEMENTS_MAX_AGE)`;

/** Parsed flag values, named as in `ENDORSEMENT_OPTIONS`. */
export interface EndorsementValues {
  readonly endorsements?: string | undefined;
  readonly 'endorsements-mirror'?: readonly string[] | undefined;
  readonly 'endorsements-proxy'?: string | undefined;
  readonly 'endorsements-offline'?: boolean | undefined;
  readonly 'endorsements-max-age'?: string | undefined;
}

/** Cache and download settings of a program. */
export interface EndorsementSettings extends Pick<
  EndorsementStoreOptions,
  'directory' | 'offline' | 'baseUrls' | 'proxy' | 'maximumAgeMs'
> {
  /** Whether anything was set at all. */
  readonly given: boolean;
}

const DAY_MS: number = 24 * 60 * 60 * 1000;
const MAXIMUM_AGE_DAYS_DEFAULT = '30';
const MAXIMUM_AGE_DAYS_MAX = 3650;
const MIRRORS: ReadonlyMap<string, keyof BaseUrls> = new Map([
  ['kds', 'amdKds'],
  ['pcs', 'intelPcs'],
  ['certificates', 'intelCertificates'],
  ['ocsp', 'nvidiaOcsp'],
]);

/**
 * Reads settings from flags, falling back to environment variables.
 *
 * @throws EndorsementsError ENDORSEMENTS_OPTION_INVALID
 */
export function endorsementSettings(
  values: EndorsementValues,
  env: Readonly<Record<string, string | undefined>>,
): EndorsementSettings {
  const given = (name: string): string | undefined => {
    const value = env[name];
    return value === '' ? undefined : value;
  };
  const directory = values.endorsements ?? given('WITAN_ENDORSEMENTS');
  const mirrors =
    values['endorsements-mirror'] ?? textList(given('WITAN_ENDORSEMENTS_MIRROR') ?? '');
  const proxy = values['endorsements-proxy'] ?? given('WITAN_ENDORSEMENTS_PROXY');
  const offline = values['endorsements-offline'] ?? readFlag(given('WITAN_ENDORSEMENTS_OFFLINE'));
  const maximumAge = values['endorsements-max-age'] ?? given('WITAN_ENDORSEMENTS_MAX_AGE');
  return {
    given: directory !== undefined || mirrors.length > 0 || offline,
    maximumAgeMs: readDays(maximumAge ?? MAXIMUM_AGE_DAYS_DEFAULT) * DAY_MS,
    offline,
    baseUrls: readMirrors(mirrors),
    ...(directory === undefined ? {} : { directory }),
    ...(proxy === undefined ? {} : { proxy }),
  };
}

function readFlag(text: string | undefined): boolean {
  if (text === undefined || text === 'false') return false;
  if (text === 'true') return true;
  throw invalid('WITAN_ENDORSEMENTS_OFFLINE', 'true or false', text);
}

function readDays(text: string): number {
  const seconds = durationSeconds(text);
  const days = seconds === undefined ? Number(text) : (seconds * 1000) / DAY_MS;
  if (text.trim() !== '' && days > 0 && days <= MAXIMUM_AGE_DAYS_MAX) return days;
  const expected = `days, above 0 and at most ${MAXIMUM_AGE_DAYS_MAX}`;
  throw invalid('endorsements-max-age', expected, text);
}

function readMirrors(items: readonly string[]): Partial<BaseUrls> {
  const urls: { -readonly [Name in keyof BaseUrls]?: string } = {};
  for (const item of items) {
    const at = item.indexOf('=');
    const name = item.slice(0, Math.max(0, at)).trim();
    const url = item.slice(at + 1).trim();
    const own = MIRRORS.get(name);
    const given: Partial<BaseUrls> =
      name === 'pccs'
        ? { intelPcs: url, intelCertificates: url.replace(/\/+$/, '') + PCCS_ROOT_LIST }
        : own === undefined
          ? {}
          : { [own]: url };
    const names = Object.keys(given);
    if (names.length === 0 || names.some((each) => each in urls)) {
      const expected =
        'NAME=URL, once for each of ocsp, kds, pcs and certificates; pccs is the last two';
      throw invalid('endorsements-mirror', expected, name);
    }
    Object.assign(urls, given);
  }
  return urls;
}

function invalid(option: string, expected: string, found: string): EndorsementsError {
  const fields = { option, expected, found: found.slice(0, 80) };
  return new EndorsementsError('ENDORSEMENTS_OPTION_INVALID', { fields });
}
