/**
 * The Kata drop-in that gives a runtime class the closing parameters.
 *
 * A pod's `kernel_params` annotation cannot carry them: the Go runtime splits it inside quotes and
 * keeps only the last word with each key, which damages the verity table.
 */
import { join } from 'node:path';
import { writeOutput } from '../files.ts';
import { closingParametersFor, namesPolicyFile } from './closed-guest.ts';
import { NO_ACPI_CODE } from './closing-parameters.ts';
import { kataCommandLine, splitParameters } from './command-line.ts';
import type { KataGuest, ReleaseOptions } from './release.ts';
import { HYPERVISOR, Table } from './settings.ts';
import { mergeToml, parseToml } from './toml.ts';

/** Paths of the files for the nodes. */
export interface NodeFiles {
  readonly dropIn: string;
  /** Absent for a class with its own configuration. */
  readonly kataDeployValues?: string;
}

/** Kata applies drop-ins in the order of their names; those of kata-deploy go up to 50. */
const DROP_IN = '90-witan.toml';

/**
 * Adds the parameters that are missing. If the owner's configuration selects a default policy, it
 * is left for `checkGuest` to judge.
 *
 * @returns `guest` itself if there is nothing to add
 */
export function withClosingParameters(
  guest: KataGuest,
  options: { readonly disableAcpiCode?: boolean; readonly serveEvidence?: boolean },
): KataGuest {
  const line = kataCommandLine(guest, 1);
  const hasInitrd = guest.initrd !== undefined;
  const added = [
    ...(namesPolicyFile(line) ? [] : closingParametersFor(line, guest.tee, hasInitrd)),
    ...(options.disableAcpiCode === true ? NO_ACPI_CODE : []),
    ...(options.serveEvidence === true ? ['agent.guest_components_rest_api=attestation'] : []),
  ].filter((one) => !splitParameters(line).includes(one));
  if (added.length === 0) return guest;
  const text = dropInOf([...splitParameters(kernelParamsOf(guest)), ...added].join(' '));
  return { ...guest, document: mergeToml(guest.document, parseToml(text, DROP_IN)) };
}

/** Writes below `directory`, replacing earlier files. @throws CliError CLI_FILE_NOT_WRITTEN */
export async function writeNodeFiles(
  guest: KataGuest,
  directory: string,
  { runtimeClass, config }: ReleaseOptions,
): Promise<NodeFiles> {
  const dropIn = join(directory, 'kata-config', runtimeClass, DROP_IN);
  const content = dropInOf(kernelParamsOf(guest));
  await writeOutput({ path: dropIn, content });
  if (config !== undefined) return { dropIn };
  const kataDeployValues = join(directory, 'kata-config', runtimeClass, 'values.yaml');
  const lines = [
    `# Helm values for kata-deploy ${guest.version}. If you already set dropIn, merge the two.`,
    'shims:',
    `  ${runtimeClass.replace(/^kata-/, '')}:`,
    '    dropIn: |',
    ...content
      .trimEnd()
      .split('\n')
      .map((line) => `      ${line}`),
  ];
  await writeOutput({ path: kataDeployValues, content: `${lines.join('\n')}\n` });
  return { dropIn, kataDeployValues };
}

/** Tells the owner what to do with the files. */
export function describeNodeFiles({ dropIn, kataDeployValues }: NodeFiles): string {
  const withHelm =
    kataDeployValues && `  or pass ${kataDeployValues} to kata-deploy’s Helm chart\n`;
  return (
    'Pods attest only on nodes that have the kernel parameters that close the guest:\n' +
    `  copy ${dropIn} into the class’s config.d directory\n${withHelm ?? ''}`
  );
}

function kernelParamsOf(guest: KataGuest): string {
  return Table.of(guest, HYPERVISOR).text('kernel_params');
}

/** A drop-in replaces the whole setting, so it repeats the class's own parameters. */
function dropInOf(kernelParams: string): string {
  return `[${HYPERVISOR}]\nkernel_params = ${JSON.stringify(kernelParams)}\n`;
}
