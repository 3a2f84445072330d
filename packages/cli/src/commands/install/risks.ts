/** Installation settings that weaken a protection, and so need an explicit option (I13). */
import { isLoginHostReadable, parseTransitSettings, usesProcessorKey } from '@witan/keys';
import type { InstallTee } from '@witan/kubernetes';
import { CliError, wrongOption } from '../../errors.ts';
import { PROCESSOR_KEY_RISK } from '../../protections/processor-key.ts';
import type { Services } from './services.ts';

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
export function checkRisks(options: RiskOptions, tee: InstallTee, services: Services): string {
  if (options.allowOldTdxKernel !== true) return checkLogin(options, tee, services);
  if (tee === 'tdx') return checkLogin(options, tee, services) + OLD_KERNEL;
  throw wrongOption({ option: '--allow-old-tdx-kernel', expected: '--tee tdx', found: tee });
}

function checkProcessorKey(options: RiskOptions, tee: InstallTee): string {
  if (tee === 'simulated' || options.allowHostReadableLogin === true)
    return `Warning: ${PROCESSOR_KEY_RISK}.\n`;
  const expected = '--allow-host-readable-login, to accept that the host may decrypt the seed';
  const fields = { option: '--auto-unseal', expected, found: 'nothing' };
  throw new CliError('CLI_USAGE', PROCESSOR_KEY_RISK, { fields });
}

function checkLogin(options: RiskOptions, tee: InstallTee, services: Services): string {
  if (usesProcessorKey(services.sealing)) return checkProcessorKey(options, tee);
  const sealing = services.sealing && parseTransitSettings(services.sealing);
  if (sealing === undefined || 'field' in sealing) return '';
  const { login } = sealing;
  const aaToml = services.guestTexts?.['aa.toml'];
  if (!isLoginHostReadable(login, aaToml)) return '';
  const safe = 'a login with jwtUrl, and an aa.toml with the https URL of the attestation service';
  if (tee !== 'simulated' && 'jwtUrl' in login && aaToml === undefined) {
    const fields = { option: '--settings', path: 'aa.toml', expected: safe, found: 'no aa.toml' };
    throw new CliError('CLI_USAGE', 'jwtUrl needs aa.toml; see docs/operate/auto-unseal.md', {
      fields,
    });
  }
  if (tee !== 'simulated' && options.allowHostReadableLogin !== true) {
    const expected = `${safe}; or --allow-host-readable-login`;
    const found = 'jwtUrl' in login ? 'aa.toml without https' : `a ${login.method} login`;
    const fields = { option: '--settings', path: 'sealing.login', expected, found };
    throw new CliError('CLI_USAGE', HOST_READABLE, { fields });
  }
  return `Warning: ${HOST_READABLE}. To prevent that, use ${safe}.\n`;
}
