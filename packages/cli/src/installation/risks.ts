/** Installation settings that weaken a protection, and so need an explicit option (I13). */
import { parseTransitSettings, usesProcessorKey } from '@witan/keys';
import {
  coordinatorTexts,
  isOnAzure,
  type InstallSettings,
  type InstallTee,
} from '@witan/kubernetes';
import { CliError, wrongOption } from '../errors.ts';
import { loginExposure } from '../protections/login-exposure.ts';
import { PROCESSOR_KEY_RISK } from '../protections/processor-key.ts';

/** The options with which an owner accepts a risk. An upgrade has to repeat them. */
export interface RiskOptions {
  readonly allowHostReadableLogin?: boolean;
  readonly allowOldTdxKernel?: boolean;
}

const HOST_READABLE = 'the host can read the Vault credential and use it to decrypt the seed';
const OLD_KERNEL =
  'Warning: on a TDX kernel before Linux 6.16 the host can swap the initdata, and so obtain the ' +
  'seed.\n';

/**
 * Simulated hardware protects nothing, so it only gets the warnings.
 *
 * @returns warnings for the risks that the installation has
 * @throws CliError CLI_USAGE for a risk that no option accepts
 */
export function checkRisks(options: RiskOptions, settings: InstallSettings): string {
  const { tee } = settings;
  if (options.allowOldTdxKernel !== true) return checkLogin(options, settings);
  if (tee === 'tdx') return checkLogin(options, settings) + OLD_KERNEL;
  throw wrongOption({ option: '--allow-old-tdx-kernel', expected: '--tee tdx', found: tee });
}

function checkProcessorKey(options: RiskOptions, tee: InstallTee): string {
  if (tee === 'simulated' || options.allowHostReadableLogin === true)
    return `Warning: ${PROCESSOR_KEY_RISK}.\n`;
  const expected = '--allow-host-readable-login, to accept that the host may decrypt the seed';
  const fields = { option: '--auto-unseal', expected, found: 'nothing' };
  throw new CliError('CLI_USAGE', PROCESSOR_KEY_RISK, { fields });
}

function checkLogin(options: RiskOptions, settings: InstallSettings): string {
  const { tee } = settings;
  if (usesProcessorKey(settings.sealing)) return checkProcessorKey(options, tee);
  const sealing = settings.sealing && parseTransitSettings(settings.sealing);
  if (sealing === undefined || 'field' in sealing) return '';
  const { login } = sealing;
  const texts = new Map(Object.entries(coordinatorTexts(settings)));
  const found = loginExposure(login, texts, isOnAzure(tee));
  if (found === undefined) return '';
  const safe = 'a login with jwtUrl that meets the conditions in docs/operate/auto-unseal.md';
  if (tee !== 'simulated' && 'jwtUrl' in login && settings.guestTexts?.['aa.toml'] === undefined) {
    const fields = { option: '--settings', path: 'aa.toml', expected: safe, found: 'no aa.toml' };
    throw new CliError('CLI_USAGE', 'jwtUrl needs aa.toml; see docs/operate/auto-unseal.md', {
      fields,
    });
  }
  if (tee !== 'simulated' && options.allowHostReadableLogin !== true) {
    const expected = `${safe}; or --allow-host-readable-login`;
    const fields = { option: '--settings', path: 'sealing.login', expected, found };
    throw new CliError('CLI_USAGE', HOST_READABLE, { fields });
  }
  return `Warning: ${HOST_READABLE}, because of ${found}. To prevent that, use ${safe}.\n`;
}
