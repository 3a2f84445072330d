/** Decides whether Witan or Helm runs a command line, so that `witan helm` can replace `helm`. */
import type { Command, Option } from 'commander';
import { hasValue } from './flag-sets.ts';
import { splitWords } from '../../split-words.ts';

/** The arguments for the `helm` group of Witan's parser, or those for Helm itself. */
type Route = { readonly own: readonly string[] } | HelmCall;

/** A command that changes no release. */
export interface HelmCall {
  readonly verb: string;
  readonly forHelm: readonly string[];
}

/** An operand, or a flag with its value. */
interface Argument {
  readonly words: readonly string[];
  /** Undefined for an operand. */
  readonly flag: string | undefined;
}

const UNINSTALL = /^(?:del|delete|un)$/;
/** Any other command or plugin could install a chart without Witan, as `secrets upgrade` does. */
const HARMLESS = new Set(
  `completion create dep dependencies dependency env fetch get hist history inspect lint list ls
  package plugin pull push registry repo search show status template verify version
  diff unittest secrets/dec secrets/decrypt secrets/view`.split(/\s+/),
);
/** Witan's options that Helm has too. */
const COMMON = /^(?:-n|-o|--(?:namespace|kube-context|kubeconfig|timeout|dry-run|output))$/;
/** Those that mean something else to some commands of Helm. */
const NAMESAKES: ReadonlyMap<string, readonly string[]> = new Map([
  ['--all', ['list', 'ls', 'get']],
  ['--selector', ['list', 'ls']],
  ['--strict', ['lint', 'unittest']],
  ['--key', ['package', 'plugin']],
  ['--context', ['diff']],
]);
/** A flag without a value, other than Helm's global switches. */
const BARE_FLAG = /^(?!--(?:debug|kube-insecure-skip-tls-verify)$)(?:--[^= ]+|-.)$/;
const PROTECTIVE = /^--(?:mesh|hold-secrets|encrypt-logs|log-reader|strict|config|all|selector)$/;

/**
 * @param argv the arguments after `helm`
 * @param group the command `witan helm`, which reports usage errors
 */
export function routeHelm(
  argv: readonly string[],
  group: Command,
  env: Readonly<Record<string, string | undefined>>,
): Route {
  if (env['WITAN_RUNS_HELM']) group.error('error: the helm in PATH must be Helm, not witan-helm');
  const options = group.commands.flatMap((one) => one.options);
  const given = argumentsIn(argv, options);
  const first = given.find(({ flag }) => flag === undefined);
  if (first === undefined) return { own: argv };
  const verb = first.words.join().replace(UNINSTALL, 'uninstall');
  const at = given.indexOf(first);
  if (HARMLESS.has(verb) || HARMLESS.has(`${verb}/${given[at + 1]?.words.join()}`)) {
    const forHelm = given.map((one) => wordsForHelm(one, verb, options));
    // Helm would take the next word as the flag's value, and find another verb.
    const [unclear] = forHelm.slice(0, at).find((words) => BARE_FLAG.test(words.join(' '))) ?? [];
    if (unclear !== undefined) group.error(`error: write ${unclear} after the command`);
    if (verb === 'template') refuseProtections(given, group);
    return { verb, forHelm: forHelm.flat() };
  }
  const own = group.commands.find((one) => one.name() === verb)?.options ?? [];
  const preset =
    splitWords(env['WITAN_HELM_OPTIONS'] ?? '') ??
    group.error('error: WITAN_HELM_OPTIONS has an unclosed quote');
  const defaults = argumentsIn(preset, options);
  for (const [index, { flag, words }] of defaults.entries()) {
    const option = find(options, flag);
    const isComplete = option?.required === (words.length > 1 || words[0] !== flag);
    if (isComplete && !COMMON.test(flag ?? '')) continue;
    const expected = 'options of Witan that Helm does not have, with their values';
    group.error(
      `error: WITAN_HELM_OPTIONS takes ${expected}; check ${flag ?? `item ${index + 1}`}`,
    );
  }
  const all = [...defaults.filter(({ flag }) => find(own, flag)), ...given];
  return { own: [verb, ...all.flatMap((one) => (one === first ? [] : one.words))] };
}

function find(options: readonly Option[], flag: string | undefined): Option | undefined {
  return options.find(({ long, short }) => flag !== undefined && [long, short].includes(flag));
}

function argumentsIn(argv: readonly string[], options: readonly Option[]): readonly Argument[] {
  const found: Argument[] = [];
  for (let at = 0; at < argv.length;) {
    const [flag] = /^(?:--[^=]+|-[^-])/.exec(argv[at] ?? '') ?? [];
    const isBare = flag !== undefined && flag === argv[at];
    const length = isBare && (hasValue(flag) || find(options, flag)?.required) ? 2 : 1;
    found.push({ flag, words: argv.slice(at, at + length) });
    at += length;
  }
  return found;
}

function wordsForHelm(
  { flag = '', words }: Argument,
  verb: string,
  options: readonly Option[],
): readonly string[] {
  if (flag === '--json') return ['--output=json'];
  const isShared = COMMON.test(flag) || NAMESAKES.get(flag)?.includes(verb) === true;
  return isShared || !flag.startsWith('--') || !find(options, flag) ? words : [];
}

/** Whoever applied the output would believe that it has them (I13). */
function refuseProtections(given: readonly Argument[], group: Command): void {
  const { flag } = given.find((one) => PROTECTIVE.test(one.flag ?? '')) ?? {};
  if (flag === undefined) return;
  group.error(
    `error: template prints the chart's own objects, so ${flag} would have no effect; for ` +
      'confidential ones, pipe them to witan generate --all --file - --out -',
  );
}
