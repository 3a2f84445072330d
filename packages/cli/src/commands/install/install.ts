/**
 * `witan install`: prints the Coordinators' Kubernetes objects as YAML for `kubectl apply -f -`,
 * and writes their reference values to a file.
 */
import { isDeepStrictEqual } from 'node:util';
import { usesProcessorKey } from '@witan/keys';
import { installation, type InstallSettings } from '@witan/kubernetes';
import type { CommandContext } from '../../context.ts';
import { remember } from '../../contexts/remember.ts';
import {
  coordinatorsWith,
  forgetReplaced,
  peersOf,
  readInstalled,
  writeReferenceValues,
  type Installed,
  type MeasuredImages,
} from '../../installation/reference-values.ts';
import { nextCommands } from './next-commands.ts';
import { describeChanges } from '../../installation/recorded-options.ts';
import { settingsOf, type Services } from '../../installation/services.ts';
import type { SimulatedTee } from '../../simulated-tee.ts';
import {
  resolveInstallation,
  teeOf,
  type InstallOptions,
  type PreparedInstallation,
} from '../../installation/resolve.ts';
import { writeObjects, writeValues } from '../../installation/write.ts';

/** @throws CliError, KubernetesError, AttestationError; no YAML is printed then */
export async function install(
  context: CommandContext,
  options: InstallOptions,
  simulatedTee: SimulatedTee | undefined,
): Promise<void> {
  if (options.upgradeDone === true) {
    await finishUpgrade(context, options);
    return;
  }
  const { upgradeFrom, referenceValues } = options;
  // Reports a wrong option before a missing file.
  teeOf(options, simulatedTee);
  const inUse = upgradeFrom === undefined ? undefined : await readInstalled(upgradeFrom);
  const resolved = await resolveInstallation(context, options, simulatedTee, inUse);
  const made = installOver(inUse, resolved.hardware, resolved.settings);
  await writeValues(options, resolved, made, ({ path, content }) =>
    writeReferenceValues(path, content),
  );
  const output = await writeObjects(options, made);
  const { name, namespace, replicas, image, tee } = resolved.settings;
  const isUpgrade = made.replaced.length > 0;
  const notes = [
    resolved.notes,
    inUse === undefined ? '' : describeChanges(inUse.options, resolved.recorded, options),
    inherited(options, resolved.services),
    `Image: ${image}\nReference values: ${referenceValues}\n`,
    nextCommands({ ...options, name, namespace, replicas, isUpgrade, apply: output.apply }),
  ];
  context.printer.note(notes.join(''));
  await remember(context, {}, { endpoints: [`kubernetes:${namespace}/${name}`] });
  const { hostData } = made.installation;
  const result = { ok: true, simulated: tee === 'simulated', referenceValues, hostData };
  context.printer.result<'Install'>({ ...result, ...output.fields }, output.text);
}

/** Finishes an upgrade: future manifests need not list the replaced Coordinators. */
async function finishUpgrade(
  { printer }: CommandContext,
  { referenceValues }: InstallOptions,
): Promise<void> {
  const forgotten = await forgetReplaced(referenceValues);
  const text =
    forgotten === 0
      ? `${referenceValues} lists no replaced Coordinators.\n`
      : `${referenceValues} now lists only the new Coordinators.\n` +
        'Next: when no old pod is running, run witan deploy -f FILES --upgrade-done.\n';
  printer.result<'Install'>({ ok: true, referenceValues, forgotten }, text);
}

/**
 * New Coordinators must trust the running ones. If those have the same configuration and guest
 * image, the command is a rerun and nothing changes.
 */
export function installOver(
  inUse: Installed | undefined,
  images: MeasuredImages,
  settings: InstallSettings,
): PreparedInstallation {
  const over = (replaced: readonly unknown[]): PreparedInstallation => {
    const complete = { ...settings, peers: peersOf(images, replaced) };
    return { settings: complete, installation: installation(complete), replaced };
  };
  if (inUse === undefined) return over([]);
  const again = over(inUse.replaced);
  const coordinators = coordinatorsWith(images, again.installation.hostData);
  return isDeepStrictEqual(inUse.newest, coordinators) ? again : over(inUse.newest);
}

/** Reports the settings that an upgrade inherited. */
function inherited({ settings, upgradeFrom }: InstallOptions, services: Services): string {
  const sealing = usesProcessorKey(services.sealing) ? undefined : services.sealing;
  const names = Object.keys(settingsOf({ ...services, sealing })).join(' and ');
  if (settings !== undefined || names === '') return '';
  return `Kept from ${upgradeFrom ?? ''}: ${names}. Pass --settings to change them.\n`;
}
