/**
 * Guests that must not get reference values: their measurement would be right, and the host could
 * still run code in them. The checks read the final command line, so they also hold for a recorded
 * one, which comes from the host.
 */
import { CliError } from '../errors.ts';
import { splitParameters } from './command-line.ts';

/** Parameters that give the host's console a shell. Underscores stand for dashes too. */
const SHELL = new RegExp(
  String.raw`^(?:agent\.debug_console(?:_vport)?|(?:rd)?init|(?:rd\.)?(?:emergency|rescue)` +
    String.raw`|single|[sS1-5]|_b|kgdboc)$`,
);
/**
 * Parameters that can replace the policy, start other programs, or disable the attestation agent,
 * which verifies the initdata. The kernel passes names without a dot to init as its environment.
 */
const STARTUP =
  /^(?:(?:rd\.)?systemd\.|agent\.(?:config_file|guest_components_procs)$|KATA_|SYSTEMD_|LD_)/;
/** The uses of those parameters that are known to be harmless. */
const HARMLESS: ReadonlyMap<string, RegExp> = new Map([
  ['systemd.unit', /^kata-containers\.target$/],
  ['systemd.mask', /^systemd-networkd\.(?:service|socket)$/],
  ['systemd.show_status', /^\w*$/],
  ['systemd.log_level', /^\w+$/],
  ['systemd.log_target', /^console$/],
  ['systemd.unified_cgroup_hierarchy', /^\w*$/],
  ['agent.guest_components_procs', /^(?:attestation-agent|confidential-data-hub|api-server-rest)$/],
]);
/** Parameters that programs read from /proc/cmdline, with their own quoting rules. */
const USER_SPACE = /^(?:agent|kata|(?:rd\.)?systemd)\./;
const IMAGE = /^"?(?:dm[-_]mod\.create|kata\.extension\.)/;
/** One read-only verity target without options, such as `ignore_corruption`. */
const VERITY =
  /^dm-verity,,,ro,0 \d+ verity 1 [\w/]+ [\w/]+ \d+ \d+ \d+ 0 sha256 [\da-f]{64} [\da-f-]+$/i;

/**
 * Refuses the parameters that close a guest too; `checkGuest` takes them out first.
 *
 * @param hasInitrd whether the guest runs from an initrd, which is measured itself
 * @returns warnings
 * @throws CliError CLI_KATA_UNSAFE
 */
export function checkCommandLine(commandLine: string, hasInitrd: boolean): readonly string[] {
  if (!/^[ -~]*$/.test(commandLine)) throw unsafe('printable ASCII', 'other characters');
  // The agent splits at every space, even inside quotes, and systemd also removes single quotes.
  const words = commandLine.replaceAll(/["']/g, '').split(' ');
  const all = [...splitParameters(commandLine), ...words.filter((word) => USER_SPACE.test(word))];
  const parameters = all.map((parameter) => {
    const [name = '', ...value] = parameter.replaceAll('"', '').split('=');
    return { name: name.replaceAll('-', '_'), value: value.join('=') };
  });
  const valuesOf = (wanted: string): readonly string[] =>
    parameters.filter(({ name }) => name === wanted).map(({ value }) => value);
  const shell = parameters.find(({ name }) => SHELL.test(name));
  if (shell !== undefined) throw unsafe('no parameter that gives the host a shell', shell.name);
  const startup = parameters.find(
    ({ name, value }) => STARTUP.test(name) && HARMLESS.get(name)?.test(value) !== true,
  );
  if (startup !== undefined) {
    throw unsafe('no parameter that changes which programs or policy start', startup.name);
  }
  // The kernel does not read what follows.
  if (valuesOf('__').length > 0) throw unsafe('kernel parameters only', '--');
  const isOnly = (name: string, pattern: RegExp): boolean =>
    valuesOf(name).length > 0 && valuesOf(name).every((value) => pattern.test(value));
  if (!hasInitrd && !(isOnly('dm_mod.create', VERITY) && isOnly('root', /^\/dev\/dm-0$/))) {
    throw unsafe('kernel_verity_params for the root image', 'a root image that nothing measures');
  }
  const open = parameters.find(
    ({ name, value }) => name.startsWith('kata.extension.') && !value.includes('root_hash='),
  );
  if (open !== undefined) throw unsafe('verity_params for each extension image', open.name);
  const isVerbose = valuesOf('agent.log').some((level) => /^(debug|trace)$/.test(level));
  return isVerbose || valuesOf('agent.trace').length > 0
    ? ['the agent’s debug log or tracing is on, and shows the host what happens in the guest']
    : [];
}

/**
 * A recorded line may order the parameters differently, but it has to name the release's images.
 *
 * @param calculated the line that the configuration gives
 * @returns warnings about other differences
 * @throws CliError CLI_KATA_UNSAFE
 */
export function compareRecorded(recorded: string, calculated: string): readonly string[] {
  const without = (line: string, other: string): readonly string[] => {
    const others = new Set(splitParameters(other));
    return splitParameters(line).filter((parameter) => !others.has(parameter));
  };
  const [added, missing] = [without(recorded, calculated), without(calculated, recorded)];
  const image = [...added, ...missing].find((parameter) => IMAGE.test(parameter));
  if (image !== undefined) {
    throw unsafe('the verity parameters of the release', `a difference in ${image}`);
  }
  return [
    ...(added.length > 0 ? [`review what the recorded command line adds: ${added.join(' ')}`] : []),
    ...(missing.length > 0 ? [`the recorded command line lacks: ${missing.join(' ')}`] : []),
  ];
}

/** The error for a guest that its host could enter. */
export function unsafe(expected: string, found: string): CliError {
  const fields = { expected, found };
  return new CliError('CLI_KATA_UNSAFE', { fields });
}
