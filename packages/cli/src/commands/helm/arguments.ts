/** Sorts the arguments that `witan helm` passes on by the run of Helm that needs them. */
import { wrongOption } from '../../errors.ts';
import { DRY_RUN_MODES, hasValue, IDLE_MODES, OFF, ON, REPLACED, SHORT } from './flag-sets.ts';
import { SHARED_SWITCHES, SOURCE_SWITCHES, SOURCE_WITH_VALUE, VALUE_FLAGS } from './flag-sets.ts';

/** One of Helm's flags, under its long name if it is known. */
export interface Flag {
  readonly name: string;
  readonly value?: string;
}

/** The arguments that are not Witan's. */
export interface HelmArguments {
  readonly operands: readonly string[];
  readonly flags: readonly Flag[];
}

/**
 * An unknown flag is passed on as a switch, so its value has to follow an equals sign.
 *
 * @throws CliError CLI_USAGE, which never quotes a value
 */
export function parseArguments(argv: readonly string[], verb: string): HelmArguments {
  const operands: string[] = [];
  const flags: Flag[] = [];
  const rest = [...argv];
  for (let word = rest.shift(); word !== undefined; word = rest.shift()) {
    if (/^-i[a-z]/.test(word)) {
      rest.unshift('-i', `-${word.slice(2)}`);
      continue;
    }
    const [, given, attached] = /^(--[^=]+|-[^-])(?:=?(.*))?$/s.exec(word) ?? [];
    if (given === undefined) {
      operands.push(word);
      continue;
    }
    const name = SHORT[given] ?? given;
    refuseUnsupported(name);
    // A switch in helm install, where a following word would be taken for the chart.
    const isMode = name === '--server-side' && /^(?:true|false|auto)$/.test(rest[0] ?? '');
    const takesValue = hasValue(name) || (isMode && verb !== 'install');
    const value = word === given ? (takesValue ? rest.shift() : undefined) : (attached ?? '');
    if (takesValue && value === undefined)
      throw wrongOption({ option: name, expected: 'a value', found: 'nothing' });
    if (value !== undefined && REPLACED.has(name)) checkSwitch(name, value);
    flags.push({ name, ...(value !== undefined && { value }) });
  }
  return { operands, flags };
}

/** Helm never sees these switches, so it cannot refuse a wrong value. */
function checkSwitch(option: string, value: string): void {
  const isDryRun = option === '--dry-run';
  if (ON.has(value) || OFF.has(value) || (isDryRun && DRY_RUN_MODES.has(value))) return;
  const expected = isDryRun ? 'none, client or server' : 'true or false';
  throw wrongOption({ option, expected, found: 'another value' });
}

/** Only Helm reads them, so kubectl would act as another user or on another cluster. */
export function refuseHelmCredentials(env: Readonly<Record<string, string | undefined>>): void {
  for (const [option, value = ''] of Object.entries(env)) {
    if (!/^HELM_KUBE(?:TOKEN|AS|APISERVER|CAFILE|TLS_|INSECURE_)/.test(option)) continue;
    // Helm sets all of them for its plugins.
    if (option.includes('INSECURE') ? !ON.has(value) : value === '') continue;
    const expected = 'this setting in the kubeconfig file, which also applies to kubectl';
    throw wrongOption({ option, expected, found: 'an environment variable' });
  }
}

function refuseUnsupported(option: string): void {
  if (option.startsWith('--kube-')) {
    const expected = '--kubeconfig or --kube-context, which also apply to kubectl';
    throw wrongOption({ option, expected, found: option });
  }
  if (option === '--generate-name' || option === '--name-template') {
    const expected = 'a release name, by which a second run finds the release';
    throw wrongOption({ option, expected, found: option });
  }
}

/** Whether a switch is given and not set to false. */
export function isOn({ flags }: HelmArguments, ...names: readonly string[]): boolean {
  const last = flags.findLast(({ name }) => names.includes(name));
  return last !== undefined && ![OFF, IDLE_MODES].some((off) => off.has(last.value ?? ''));
}

/** The flags that determine what a chart renders. */
export function renderingFlags({ flags }: HelmArguments): readonly Flag[] {
  const sets = [VALUE_FLAGS, SOURCE_WITH_VALUE, SOURCE_SWITCHES, SHARED_SWITCHES];
  return flags.filter(({ name }) => sets.some((names) => names.has(name)));
}

/** The flags for installing the rendered objects. None of them has a value of the chart. */
export function applyingFlags({ flags }: HelmArguments): readonly Flag[] {
  const sets = [VALUE_FLAGS, SOURCE_WITH_VALUE, SOURCE_SWITCHES, REPLACED];
  const own = flags.filter(({ name }) => !sets.some((names) => names.has(name)));
  // A switch in `helm install`, which needs true, false or auto in `helm upgrade`.
  return own.map((flag) => {
    const { name, value = 'true' } = flag;
    const isSwitch = name === '--server-side' && (ON.has(value) || OFF.has(value));
    return isSwitch ? { name, value: String(ON.has(value)) } : flag;
  });
}

/** Flags as words of a command line. */
export function wordsOf(flags: readonly Flag[]): readonly string[] {
  return flags.map(({ name, value }) => (value === undefined ? name : `${name}=${value}`));
}
