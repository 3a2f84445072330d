/** The parts of `witan install` for peer pods on Azure. */
import { dirname } from 'node:path/posix';
import { BACKUPS_KEPT } from '@witan/kubernetes';
import type { CommandContext } from '../context.ts';
import { missingOption } from '../errors.ts';
import { readImages } from '../images-file.ts';
import { HARDENED_IMAGE, parseAzureValues } from '../reference-values/peer-pods.ts';
import { invalidValues, readValuesJson } from '../reference-values/reference-values-file.ts';
import { VERSION } from '../version.ts';
import type { Values } from './reference-values.ts';

/** The options that name a pod VM image. */
export interface AzureOptions {
  readonly azureValues?: string;
  readonly hardenedImage?: boolean;
}

const NO_VALUES = {
  option: '--azure-values',
  expected: 'the file that witan evidence azure-values writes',
};

/** @throws CliError CLI_USAGE, CLI_FILE_UNREADABLE, CLI_REFERENCE_VALUES_INVALID */
export async function readPeerPods(options: AzureOptions): Promise<readonly Values[] | undefined> {
  const { azureValues: path, hardenedImage = false } = options;
  if (path === undefined && hardenedImage) throw missingOption(NO_VALUES);
  if (path === undefined) return undefined;
  if (hardenedImage) return parseAzureValues(await readValuesJson(path), path);
  const expected =
    `your statement that ${HARDENED_IMAGE}; ` +
    'with the stock image, the host can impersonate any pod';
  throw missingOption({ option: '--hardened-image', expected });
}

/** @throws CliError CLI_USAGE, CLI_REFERENCE_VALUES_INVALID */
export function azureCoordinators(
  tee: string,
  peerPods: readonly Values[] | undefined,
): readonly Values[] {
  if (peerPods === undefined) throw missingOption(NO_VALUES);
  const coordinatorValues = peerPods.filter((values) => values['tee'] === tee);
  if (coordinatorValues.length > 0) return coordinatorValues;
  throw invalidValues(NO_VALUES.option, `an entry for ${tee}`, 'none');
}

/** The CLI's image, from the same registry as that of the Coordinators. */
export async function backupImage({ env }: CommandContext, coordinator: string): Promise<string> {
  const digest = (await readImages(env))?.get('cli')?.digest;
  // Nothing trusts the job, so a tag will do.
  return `${dirname(coordinator)}/cli${digest === undefined ? `:${VERSION}` : `@${digest}`}`;
}

/** What an owner has to know before installing Coordinators without disks. */
export function totalLossWarning(name: string): string {
  return (
    'Warning: on Azure, Coordinators keep their data only in memory. If all replicas stop at ' +
    'once, the owners must restore a backup, and every later change is lost. Without a backup, ' +
    `the CAs and all secrets are lost. The CronJob ${name}-backups saves one every hour, and ` +
    `keeps ${BACKUPS_KEPT} on the claim of that name; copy them out of the cluster.\n`
  );
}
