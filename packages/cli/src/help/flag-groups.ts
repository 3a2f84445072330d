/** Groups a command's flags by topic. Long lists show their rare flags only with `--help-all`. */
import type { Command, Option } from 'commander';

interface FlagGroup {
  readonly heading: string;
  readonly everyday: readonly string[];
  readonly rare: readonly string[];
}

const UNGROUPED_FLAGS_MAX = 14;
const UNABRIDGED_FLAGS_MAX = 24;
const HELP_ALL = '--help-all';

function group(heading: string, everyday: string, rare: string): FlagGroup {
  const flags = (names: string): string[] => (names.match(/\S+/g) ?? []).map((name) => `--${name}`);
  return { heading: `${heading}:`, everyday: flags(everyday), rare: flags(rare) };
}

/** In the order of the help. A flag that is not listed is an everyday flag of the first group. */
export const FLAG_GROUPS: readonly FlagGroup[] = [
  group(
    'Options',
    '',
    `recursive selector manifest-dir client-side recreate show-logs upgrade-done upgrade-from
    simulated-keys kubernetes container-runtime coordinator-endpoint token-issuer initdata
    previous`,
  ),
  group(
    'Protection options',
    'mesh hold-secrets encrypt-logs strict application-calls',
    `no-mesh no-hold-secrets no-encrypt-logs no-strict no-application-calls log-reader share-secret
    gpu-values pin-cluster new-cluster refuse-retired`,
  ),
  group('Owner options', '', 'threshold recovery-owner recovery-threshold no-shares'),
  group(
    'Image and network options',
    'registry',
    `image initializer-image image-configurations image-pull-secret lock resolve-tags key-broker
    no-key-broker registry-ca registry-mirror proxy proxy-except endorsements-mirror
    endorsements-offline no-endorsements-offline`,
  ),
  group(
    'Hardware options',
    '',
    `azure-values hardened-image kata-version command-line vcpu-type guest-features
    disable-acpi-code serve-evidence`,
  ),
  group(
    'Options that override a check',
    '',
    `adopt any-cluster no-policy trust-lookup trust-root skip-pod-check replace-secret keep-secret
    expose-secret allow-downgrade allow-lost-writes allow-namespace allow-weaker allow-no-updates
    allow-host-readable-login allow-old-tdx-kernel allow-renewals`,
  ),
  group(
    'Connection options',
    'context endpoint kube-context timeout',
    'kubeconfig config-dir cluster',
  ),
  group('Output options', 'output json verbose help help-all', ''),
];

const RARE = new Set(FLAG_GROUPS.flatMap(({ rare }) => rare));

function rankOf({ long = '' }: Option): number {
  const rank = FLAG_GROUPS.findIndex(({ everyday, rare }) => [...everyday, ...rare].includes(long));
  return Math.max(rank, 0);
}

/** Makes the command's help list its rare flags too. */
export function showAllFlags(command: Command): Command {
  return command.setOptionValue('helpAll', true);
}

/** Call this after the command's flags have been added. Those of its example are never hidden. */
export function groupFlags(command: Command, example: string): void {
  const count = command.options.length;
  if (count <= UNGROUPED_FLAGS_MAX) return;
  const isRare = ({ long = '', mandatory }: Option): boolean =>
    RARE.has(long) && !mandatory && !example.split(/[\s=]/).includes(long);
  const hidden = count > UNABRIDGED_FLAGS_MAX ? command.options.filter(isRare) : [];
  if (hidden.length > 0) {
    command.option(HELP_ALL, `also list ${hidden.length} less common options`);
    command.on('option:help-all', () => command.help());
  }
  const usual = command.createHelp();
  command.configureHelp({
    visibleOptions: () =>
      usual
        .visibleOptions(command)
        .filter((one) => command.getOptionValue('helpAll') === true || !hidden.includes(one))
        .toSorted((a, b) => rankOf(a) - rankOf(b) || Number(isRare(a)) - Number(isRare(b)))
        .map((one) => one.helpGroup(FLAG_GROUPS[rankOf(one)]?.heading ?? '')),
    // The names let users search the short help for a rare flag.
    optionDescription: (one) =>
      one.long === HELP_ALL && command.getOptionValue('helpAll') !== true
        ? `${one.description}: ${hidden.map(({ long }) => long).join(', ')}`
        : usual.optionDescription(one),
    // Commander would order the groups by the registration of their flags.
    groupItems: (_all, visible, groupOf) => Map.groupBy(visible, groupOf),
  });
}
