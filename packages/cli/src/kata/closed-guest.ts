/**
 * Decides from a kernel command line whether a guest is closed. `reference-values` and the list of
 * protections both use this check. It accepts exactly the parameters of `closingParameters`.
 */
import {
  closingParameters,
  NO_ACPI_CODE,
  VERITY_OPTIONS,
  type GuestKind,
} from './closing-parameters.ts';
import { splitParameters } from './command-line.ts';
import { checkCommandLine, unsafe } from './safety.ts';

/** What a command line that is not refused does. */
export interface Closure {
  /** Whether the agent refuses every request until the initdata has been checked. */
  readonly isClosed: boolean;
  readonly runsAcpiCode: boolean;
  /** Without it, nothing shows that the guest has an attestation agent. */
  readonly hasCocoExtension: boolean;
  /** Parameters that neither Kata nor Witan sets. */
  readonly unknown: readonly string[];
  readonly warnings: readonly string[];
}

/** The kernel keeps 2047 characters, including `initrd=initrd` and all digits of `nr_cpus`. */
const CHARACTERS_MAX = 2030;
const TABLE = /^"?dm[-_]mod\.create=/;
/** Other values for what the closing parameters set. The name of a sysctl may have slashes. */
const OVERRIDE = /^(?:sysctl[./][^=]*domainname|SUSHELL=)/;
/** With a file system that needs no device, such as virtiofs, `root=` names a share of the host. */
const OTHER_ROOT = /^rootfstype(?!=(?:ext4|xfs|erofs)$)/;
const COCO_EXTENSION = 'kata.extension.coco.';
const AGENT_UNIT = 'systemd.unit=kata-containers.target';
/** What Kata's runtimes and shipped configurations set. `checkCommandLine` checks the values. */
const KNOWN: readonly RegExp[] = [
  /^(?:agent|systemd|nvrc|i8042|kata\.extension)\.[\w.-]+(?:=[^"]*)?$/,
  /^(?:dm-mod\.create|root|rootfstype)=/,
  /^(?:rootflags=(?:data=ordered,errors=remount-)?)?ro$/,
  /^pci=(?:lastbus=0|realloc|nocrs|assign-busses)$/,
  /^(?:quiet|debug|console=(?:hvc[01]|ttyS0)|reboot=k|panic=1|nr_cpus=\d+|selinux=[01])$/,
  /^(?:tsc=reliable|no_timer_check|rcupdate\.rcu_expedited=1|noreplace-smp|cryptomgr\.notests)$/,
  /^(?:net\.ifnames=0|scsi_mod\.scan=none|intel_iommu=on|iommu=pt|cgroup_no_v1=all)$/,
];

/** Whether a line selects the agent's default policy, in any spelling. */
export function namesPolicyFile(commandLine: string): boolean {
  return /KATA.AGENT.POLICY.FILE/.test(commandLine.replaceAll(/["'\\]/g, ''));
}

/** The parameters that close the guest of this command line. */
export function closingParametersFor(
  commandLine: string,
  tee: GuestKind['tee'],
  hasInitrd: boolean,
): readonly string[] {
  const parameters = splitParameters(commandLine);
  const table = parameters.find((one) => TABLE.test(one));
  return closingParameters({
    tee,
    hasCocoExtension: commandLine.includes(COCO_EXTENSION),
    verityTable: hasInitrd ? undefined : table?.replace(TABLE, '').replaceAll('"', ''),
  });
}

/**
 * A line that selects a default policy must have all of the closing parameters, and nothing that
 * undoes one. Any other line is an open guest.
 *
 * @param hasInitrd whether the guest runs from an initrd, which is measured itself
 * @throws CliError CLI_KATA_UNSAFE
 */
export function checkGuest(
  commandLine: string,
  tee: GuestKind['tee'],
  hasInitrd: boolean,
): Closure {
  const parameters = splitParameters(commandLine);
  const closing = closingParametersFor(commandLine, tee, hasInitrd);
  const others = parameters.filter((one) => !closing.includes(one));
  // Splitting trims the parameters, which would hide tabs and line breaks from the other checks.
  if (!/^[ -~]*$/.test(commandLine)) throw unsafe('printable ASCII', 'other characters');
  const warnings = checkCommandLine(others.join(' '), hasInitrd);
  const tables = parameters.filter((one) => TABLE.test(one));
  const stopsOnErrors = (table = ''): boolean => table.includes(VERITY_OPTIONS);
  if (tables.some((table) => stopsOnErrors(table)) && !stopsOnErrors(tables.at(-1))) {
    throw unsafe(`${VERITY_OPTIONS} in the last verity table`, 'a later table without them');
  }
  const isClosed = namesPolicyFile(commandLine);
  if (isClosed) requireEffective(commandLine, closing, hasInitrd);
  return {
    isClosed,
    runsAcpiCode: !NO_ACPI_CODE.every((one) => parameters.includes(one)),
    hasCocoExtension: commandLine.includes(COCO_EXTENSION),
    unknown: others.filter(
      (one) => !KNOWN.some((known) => known.test(one)) && !NO_ACPI_CODE.includes(one),
    ),
    warnings,
  };
}

/** Checks that the kernel and systemd both see each required parameter, and keep its value. */
function requireEffective(
  commandLine: string,
  closing: readonly string[],
  hasInitrd: boolean,
): void {
  if (commandLine.length > CHARACTERS_MAX) {
    const expected = `a command line of at most ${CHARACTERS_MAX} characters`;
    throw unsafe(expected, String(commandLine.length));
  }
  // Between single quotes, systemd would miss a parameter that the kernel sees.
  if (/['\\]/.test(commandLine) || commandLine.split('"').length % 2 === 0) {
    throw unsafe('double quotes in pairs, and no single quote or backslash', 'other quoting');
  }
  const required = hasInitrd ? closing : [...closing, AGENT_UNIT];
  const parameters = splitParameters(commandLine);
  const missing = required.find((one) => !parameters.includes(one));
  if (missing !== undefined) throw unsafe(`the kernel parameter ${missing}`, 'none');
  const override = parameters
    .filter((one) => !required.includes(one))
    .map((one) => one.replaceAll('"', ''))
    // The kernel mounts `root=` if the initrd has no init.
    .find(
      (one) => OVERRIDE.test(one) || OTHER_ROOT.test(one) || (hasInitrd && one.startsWith('root=')),
    );
  if (override !== undefined) throw unsafe('no parameter that opens the guest again', override);
}
