/** The option `--runtime-class`. */
import {
  isOnAzure,
  isPeerPodClass,
  PEER_POD_CLASS,
  unsupportedGuests,
  type InstallTee,
} from '@witan/kubernetes';
import { wrongOption } from '../errors.ts';

const NAME = /^kata-[a-z0-9.-]{0,247}[a-z0-9]$/;

/**
 * Refuses names that cannot work. Operators name classes freely, so other names pass.
 *
 * @param tee undefined where pods may run on either
 * @throws CliError CLI_USAGE
 */
export function checkRuntimeClass(name: string, tee?: InstallTee): void {
  const guests = unsupportedGuests(name);
  const refuse = (expected: string): never => {
    const found = name.slice(0, 253) + (guests === undefined ? '' : `, which runs ${guests}`);
    throw wrongOption({ option: '--runtime-class', expected, found });
  };
  if (tee === 'simulated') refuse('none with simulated hardware');
  const isOther =
    tee !== undefined &&
    (isOnAzure(tee) !== isPeerPodClass(name) ||
      name.split('-').includes(tee.endsWith('snp') ? 'tdx' : 'snp'));
  if (!NAME.test(name) || guests !== undefined || isOther) {
    const example = isOnAzure(tee) ? PEER_POD_CLASS : `kata-qemu-${tee ?? 'snp'}-runtime-rs`;
    refuse(`a confidential class of Kata, such as ${example}`);
  }
}

/** Whether a class has the name of one of Kata's classes for NVIDIA GPUs. */
export function isGpuClass(name: string): boolean {
  return name.includes('nvidia');
}
