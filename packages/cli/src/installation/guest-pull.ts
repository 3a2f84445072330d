/** Checks that the Coordinators' guests can pull their image. */
import { fieldsOf } from '@witan/core';
import { changesPulls, isOnAzure, type InstallSettings, type InstallTee } from '@witan/kubernetes';
import { wrongOption } from '../errors.ts';
import { checkGuestTexts, loopbackWarnings } from '../kata/guest-pull.ts';
import type { Services } from './services.ts';

const PULL_SECRETS =
  'a confidential guest pulls its image itself, and does not receive imagePullSecrets. Allow ' +
  'anonymous pulls of the Coordinator image (docs/install/network.md)';
const UNKNOWN_LINE =
  'the reference values lack the kernel command line, so guests will ignore any proxy, key ' +
  'broker, login or signature policy on it. To keep those, use witan evidence reference-values';

/**
 * Whether to add a table `[image]` that keeps a registry from naming `jwtUrl` as its token service.
 *
 * @throws CliError CLI_GUEST_CONFIG_INVALID, CLI_KATA_INVALID
 */
export function needsHttpBlock(tee: InstallTee, { sealing, guestTexts = {} }: Services): boolean {
  const hasUrl = 'jwtUrl' in fieldsOf(fieldsOf(sealing)['login']);
  if (!hasUrl || tee === 'simulated' || isOnAzure(tee)) return false;
  return checkGuestTexts(guestTexts, '--settings') === undefined;
}

/**
 * @returns warnings
 * @throws CliError CLI_USAGE, CLI_GUEST_CONFIG_INVALID, CLI_KATA_INVALID
 */
export function checkGuestPull(settings: InstallSettings): string {
  const { tee, image, placement, network = {}, guestTexts = {} } = settings;
  if (tee === 'simulated') return '';
  const own = checkGuestTexts(guestTexts, '--settings');
  if (own && changesPulls(network)) {
    const expected = 'either a table [image] in cdh.toml, or options for a CA, mirror or proxy';
    throw wrongOption({ option: '--settings', expected, found: 'both' });
  }
  const needsLogin = !isOnAzure(tee) && (placement?.imagePullSecrets ?? []).length > 0;
  const hasTable = changesPulls(network) || settings.blocksHttp === true;
  const dropsLine = hasTable && !isOnAzure(tee) && settings.commandLine === undefined;
  return [
    ...loopbackWarnings([image], network),
    ...(needsLogin ? [PULL_SECRETS] : []),
    ...(dropsLine ? [UNKNOWN_LINE] : []),
  ]
    .map((warning) => `Warning: ${warning}.\n`)
    .join('');
}

/**
 * For the commands that start Coordinators themselves, and would wait for them in vain.
 *
 * @throws CliError CLI_USAGE
 */
export function refuseLoopbackImage(settings: InstallSettings): void {
  const { tee, image, network, developmentRoots, guestTexts = {} } = settings;
  if (tee === 'simulated' || developmentRoots.length > 0) return;
  // The owner's table may name a mirror.
  if (checkGuestTexts(guestTexts, '--settings') !== undefined) return;
  if (loopbackWarnings([image], network).length === 0) return;
  const expected = 'a registry that guests reach with HTTPS; in a guest, localhost is the guest';
  throw wrongOption({ option: '--registry or --image', expected, found: image });
}
