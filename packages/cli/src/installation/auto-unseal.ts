/** `--auto-unseal`: selects the processor's key as the sealing provider, and states its price. */
import { SNP_DERIVED_KEY, usesProcessorKey } from '@witan/keys';
import type { InstallTee } from '@witan/kubernetes';
import { wrongOption } from '../errors.ts';
import type { Services } from './services.ts';

const PAGE = 'docs/operate/processor-key.md';

/**
 * Only the option or another provider ends the use of the processor's key; new settings keep it.
 *
 * @throws CliError CLI_USAGE
 */
export function withAutoUnseal(
  isWanted: boolean | undefined,
  tee: InstallTee,
  services: Services,
  inUse: Services | undefined,
): Services {
  const option = isWanted === false ? '--no-auto-unseal' : '--auto-unseal';
  if (services.sealing !== undefined && !usesProcessorKey(services.sealing)) {
    if (isWanted === undefined) return services;
    const expected = '--settings with a file that has no sealing provider';
    throw wrongOption({ option, expected, found: String(services.sealing['provider']) });
  }
  const isOn = isWanted ?? usesProcessorKey(services.sealing ?? inUse?.sealing);
  if (isOn && tee !== 'snp' && tee !== 'simulated') {
    const expected = '--tee snp; for other hardware, see docs/operate/auto-unseal.md';
    throw wrongOption({ option, expected, found: tee });
  }
  return { ...services, sealing: isOn ? { provider: SNP_DERIVED_KEY } : undefined };
}

/** What a power cut will mean for Coordinators with disks (I13). */
export function powerCutNote({ sealing, floorKeeper }: Services): string {
  if (sealing === undefined) {
    return (
      'Note: if all Coordinators stop at once, as in a power cut, no pod starts until owners ' +
      'submit their recovery shares. For alternatives and their risks, see ' +
      'docs/operate/auto-unseal.md.\n'
    );
  }
  if (!usesProcessorKey(sealing)) return '';
  const rollback = 'Without a floor keeper, the host can unseal old copies of the disks. ';
  return (
    'Warning: after a power cut, the processors unseal the cluster without its owners. ' +
    (floorKeeper === undefined ? rollback : '') +
    `A retired build can decrypt the seed until you rotate it. See ${PAGE}.\n`
  );
}
