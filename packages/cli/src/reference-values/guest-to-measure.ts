/** Reads the guest that a Kata release launches, and checks that it is safe to measure. */
import { wrongOption } from '../errors.ts';
import { isGpuClass } from './runtime-class.ts';
import { namesPolicyFile } from '../kata/closed-guest.ts';
import { kataCommandLine, requireCalculable } from '../kata/command-line.ts';
import { withClosingParameters } from '../kata/drop-in.ts';
import { recordedCommandLine, withVcpus } from '../kata/recorded-line.ts';
import type { CommandLineOf } from '../kata/registers.ts';
import {
  readKataGuest,
  readShortText,
  type KataGuest,
  type ReleaseOptions,
} from '../kata/release.ts';
import { compareRecorded } from '../kata/safety.ts';
import { isBefore } from '../kata/settings.ts';

/** The options that say how Kata launches a guest. */
export interface GuestOptions extends ReleaseOptions {
  /** With either of these two, the nodes' configuration is measured as it is. */
  readonly defaultPolicyDenies?: boolean;
  readonly allowOpenDefaultPolicy?: boolean;
  readonly disableAcpiCode?: boolean;
  readonly serveEvidence?: boolean;
  readonly commandLine?: string;
  readonly vcpuType?: string;
  readonly guestFeatures: string;
}

function isLeftOpen(options: GuestOptions): boolean {
  return options.defaultPolicyDenies === true || options.allowOpenDefaultPolicy === true;
}

/** A guest as the nodes must launch it. */
export interface Launched {
  /** The release with the owner's drop-ins. */
  readonly given: KataGuest;
  /** The same object, unless Witan adds a drop-in. */
  readonly guest: KataGuest;
  readonly lineOf: CommandLineOf;
  readonly warnings: readonly string[];
}

/** Reads a release, and closes its guest unless an option says otherwise. @throws CliError */
export async function guestToMeasure(directory: string, options: GuestOptions): Promise<Launched> {
  const { commandLine: path, disableAcpiCode = false, runtimeClass } = options;
  if (disableAcpiCode && (isLeftOpen(options) || isGpuClass(runtimeClass))) {
    const found = isLeftOpen(options) ? 'an option for the default policy' : runtimeClass;
    const expected = 'a closed guest without GPUs';
    throw wrongOption({ option: '--disable-acpi-code', expected, found });
  }
  if (options.serveEvidence === true && isLeftOpen(options)) {
    const found = 'an option for the default policy';
    throw wrongOption({ option: '--serve-evidence', expected: 'a closed guest', found });
  }
  const given = await readKataGuest(directory, options);
  const recorded =
    path === undefined
      ? undefined
      : recordedCommandLine(await readShortText(path, 'command line'), path);
  const isAsGiven = isLeftOpen(options) || (recorded !== undefined && !namesPolicyFile(recorded));
  const guest = isAsGiven ? given : withClosingParameters(given, options);
  if (recorded !== undefined) {
    const warnings = compareRecorded(withVcpus(recorded, 1), kataCommandLine(guest, 1));
    return { given, guest, lineOf: (vcpus) => withVcpus(recorded, vcpus), warnings };
  }
  requireCalculable(guest);
  const newer =
    `Kata ${guest.version} is newer than 4.1, whose command line was assumed; if attestation ` +
    'fails, give the one from the node’s journal with --command-line';
  const warnings = isBefore(guest.version, 4, 2) ? [] : [newer];
  return { given, guest, lineOf: (vcpus) => kataCommandLine(guest, vcpus), warnings };
}
