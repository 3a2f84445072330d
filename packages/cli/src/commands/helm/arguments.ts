/** Sorts the arguments that `witan helm` passes on by the run of Helm that needs them. */
import { wrongOption } from '../../errors.ts';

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

const words = (text: string): ReadonlySet<string> => new Set(text.trim().split(/\s+/));

/** Flags that supply values. */
export const VALUE_FLAGS: ReadonlySet<string> = words(`
  --values --set --set-file --set-json --set-literal --set-string`);
/** Flags that find or render the chart, and have a value. */
const SOURCE_WITH_VALUE = words(`
  --version --repo --username --password --ca-file --cert-file --key-file --keyring
  --post-renderer --post-renderer-args --registry-config --repository-cache --repository-config
  --content-cache`);
const SOURCE_SWITCHES = words(`
  --devel --verify --dependency-update --insecure-skip-tls-verify --pass-credentials --plain-http
  --enable-dns --render-subchart-notes --skip-schema-validation`);
/** Flags that both a rendering and an installation need. */
const SHARED_SWITCHES = words('--take-ownership --disable-openapi-validation');
/** Flags whose effect `witan helm` provides itself. */
const REPLACED = words(`
  --install --reuse-values --reset-values --reset-then-reuse-values --hide-secret
  --create-namespace --replace`);
const OTHERS_WITH_VALUE = words(`
  --description --history-max --labels --cascade --filter --burst-limit --qps --color --colour
  --name-template`);
const SHORT: Readonly<Record<string, string>> = {
  '-f': '--values',
  '-i': '--install',
  '-l': '--labels',
  '-g': '--generate-name',
};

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
    flags.push({ name, ...(value !== undefined && { value }) });
  }
  return { operands, flags };
}

function hasValue(name: string): boolean {
  return [VALUE_FLAGS, SOURCE_WITH_VALUE, OTHERS_WITH_VALUE].some((names) => names.has(name));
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
  return last !== undefined && last.value !== 'false' && last.value !== 'none';
}

/** The flags that determine what a chart renders. */
export function renderingFlags({ flags }: HelmArguments): readonly Flag[] {
  const sets = [VALUE_FLAGS, SOURCE_WITH_VALUE, SOURCE_SWITCHES, SHARED_SWITCHES];
  return flags.filter(({ name }) => sets.some((names) => names.has(name)));
}

/** The flags for installing the rendered objects. None of them has a value of the chart. */
export function applyingFlags({ flags }: HelmArguments): readonly Flag[] {
  const sets = [VALUE_FLAGS, SOURCE_WITH_VALUE, SOURCE_SWITCHES, REPLACED];
  return flags.filter(({ name }) => !sets.some((names) => names.has(name)));
}

/** Flags as words of a command line. */
export function wordsOf(flags: readonly Flag[]): readonly string[] {
  return flags.map(({ name, value }) => (value === undefined ? name : `${name}=${value}`));
}

const UNIT_SECONDS: Readonly<Record<string, number>> = { h: 3600, m: 60, s: 1 };

/** Reads a duration as Helm does, or a number of seconds. @throws CliError CLI_USAGE */
export function secondsIn(text: string): number {
  const parts = /^\d+$/.test(text) ? [`${text}s`] : (text.match(/\d+(?:\.\d+)?[hms]/g) ?? []);
  const seconds = parts.reduce(
    (sum, part) => sum + Number.parseFloat(part) * (UNIT_SECONDS[part.slice(-1)] ?? 0),
    0,
  );
  if (seconds >= 1 && [text, `${text}s`].includes(parts.join(''))) return Math.ceil(seconds);
  throw wrongOption({ option: '--timeout', expected: 'a duration such as 5m or 90s', found: text });
}
