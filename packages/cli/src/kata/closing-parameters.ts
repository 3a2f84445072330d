/**
 * The kernel parameters that close Kata's stock guest: with them, the agent serves no request
 * unless the attestation agent has checked the initdata. See docs/install/reference-values.md.
 */

/** What the parameters depend on. */
export interface GuestKind {
  readonly tee: 'snp' | 'tdx';
  /** Whether the attestation agent comes from the extension image `coco`, as with runtime-rs. */
  readonly hasCocoExtension: boolean;
  /** Kata's `dm-mod.create` table, without quotes. Undefined for a guest with an initrd. */
  readonly verityTable: string | undefined;
}

/** Without them a damaged block only fails one read, and systemd starts a rescue shell. */
export const VERITY_OPTIONS = '2 panic_on_corruption panic_on_error';

/** The kernel reads the static ACPI tables, and never starts the interpreter for their code. */
export const NO_ACPI_CODE: readonly string[] = ['initcall_blacklist=acpi_init', 'pci=noacpi'];

/** The attestation agent skips its check of the initdata if this device is missing. */
const TEE_DEVICES: Readonly<Record<GuestKind['tee'], string>> = {
  snp: '/sys/devices/platform/sev-guest',
  tdx: '/sys/devices/virtual/misc/tdx_guest',
};
const COCO_EXTENSION = '/run/kata-extensions/coco';

/** The parameters, to be added after Kata's own. */
export function closingParameters(guest: GuestKind): readonly string[] {
  const variable = `KATA_AGENT_POLICY_FILE=${policyPath(guest)}`;
  const { verityTable } = guest;
  return [
    // The kernel serves this value as a file. It is a policy without rules, which denies all.
    'sysctl.kernel.domainname="package agent_policy"',
    `systemd.setenv=${variable}`,
    // For guests without systemd: the kernel puts it into the environment of init.
    variable,
    // Credentials from the host could add a drop-in to the agent's unit.
    'systemd.import_credentials=no',
    'systemd.setenv=SUSHELL=/usr/bin/false',
    // The kernel uses the last table.
    ...(verityTable === undefined ? [] : [`dm-mod.create="${verityTable} ${VERITY_OPTIONS}"`]),
  ];
}

/**
 * The path enters and leaves each directory that the check of the initdata needs. If one is
 * missing, the agent cannot load its default policy, and the guest stops.
 */
function policyPath({ tee, hasCocoExtension }: GuestKind): string {
  const required = [TEE_DEVICES[tee], ...(hasCocoExtension ? [COCO_EXTENSION] : [])];
  const detours = required.map((path) => path + '/..'.repeat(path.split('/').length - 1));
  return `${detours.join('')}/proc/sys/kernel/domainname`;
}
