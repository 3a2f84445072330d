/** The options of `witan generate` that choose the confidential pods and their settings. */
import {
  externalSecrets,
  holdAll,
  KubernetesError,
  markHeld,
  parseSelector,
  selectPods,
  type SecretRule,
  type Source,
  type WorkloadRule,
} from '@witan/kubernetes';
import { missingOption, wrongOption } from '../errors.ts';
import type { Problems } from '../problems.ts';
import type { ReferenceValuesFile } from '../reference-values/reference-values-file.ts';
import { checkRuntimeClass } from '../reference-values/runtime-class.ts';

/** Options that select pods. */
export interface SelectionOptions {
  /** For selected pods, and for pods that are confidential already. */
  readonly runtimeClass?: string;
  /** Makes the pods with these labels confidential. */
  readonly selector?: string;
  /** Makes all pods confidential. */
  readonly all?: boolean;
  /** From the configuration file. */
  readonly rules?: readonly WorkloadRule[];
  readonly secretRules?: readonly SecretRule[];
  /** For selected pods on real hardware if nothing else names one. */
  readonly defaultRuntimeClass?: string;
  /** Lets the selection include a chart's test pods. */
  readonly selectsTests?: boolean;
  /** Accepts files without a confidential pod. */
  readonly allowsNoPods?: boolean;
  /** Holds all Secrets that can be held. */
  readonly holdSecrets?: boolean;
  /** The held names that the cluster knows. With it, Secrets outside the files can be held. */
  readonly storedSecrets?: readonly string[];
}

/** Marks the Secrets to hold. The warnings name those that `--hold-secrets` leaves to the host. */
export function selectSecrets(
  given: readonly Source[],
  options: SelectionOptions & { readonly namespace: string },
  problems: Problems,
): { readonly sources: readonly Source[]; readonly warnings: readonly string[] } {
  const { secretRules = [], holdSecrets = false, namespace } = options;
  const external = secretRules.length === 0 ? [] : externalSecrets(given, namespace);
  const isUsedElsewhere = ({ held, matches }: SecretRule): boolean =>
    (options.storedSecrets !== undefined || held === 'false') && external.some(matches);
  const sources = markHeld(given, secretRules, namespace, problems.report, isUsedElsewhere);
  return holdSecrets ? holdAll(sources, namespace) : { sources, warnings: [] };
}

/** @throws CliError CLI_USAGE */
export function selectWorkloads(
  sources: readonly Source[],
  options: SelectionOptions & { readonly namespace: string },
  { simulated }: ReferenceValuesFile,
  problems: Problems,
): readonly Source[] {
  const { runtimeClass } = options;
  const ofOptions = rulesOfOptions(options);
  const rules = [...ofOptions, ...(options.rules ?? [])];
  // With a selection, the same options work for real and for simulated hardware.
  const selects = rules.some(({ confidential }) => confidential === true);
  const tee = simulated === undefined || selects ? undefined : 'simulated';
  if (runtimeClass !== undefined) checkRuntimeClass(runtimeClass, tee);
  if (rules.length === 0 && runtimeClass === undefined) return sources;
  const defaultRuntimeClass = simulated?.runtimeClassName ?? options.defaultRuntimeClass;
  const hasClass = [runtimeClass, defaultRuntimeClass, ...rules.map((one) => one.runtimeClass)];
  if (ofOptions.length > 0 && hasClass.every((one) => one === undefined)) {
    const expected = 'the runtime class of the selected pods, such as kata-qemu-snp';
    throw missingOption({ option: '--runtime-class', expected, found: 'nothing' });
  }
  const selection = { ...options, runtimeClass, defaultRuntimeClass, rules };
  const selected = selectPods(sources, selection, problems.report);
  const unused = selected.unused.filter(({ path }) => path !== '--all' || !options.allowsNoPods);
  // After another problem, the rule's pod may be one that could not be read.
  for (const { path, position, confidential } of problems.isEmpty ? unused : []) {
    const pod = confidential === undefined ? 'confidential pod' : 'pod';
    const fields = { path, expected: `a match for at least one ${pod}`, found: 'no match' };
    problems.report(new KubernetesError('KUBERNETES_FIELD_INVALID', fields), position);
  }
  return selected.sources;
}

/** The rule for `--all` or `--selector`. @throws CliError CLI_USAGE */
export function rulesOfOptions({
  selector,
  all = false,
}: SelectionOptions): readonly WorkloadRule[] {
  const rule = {
    position: undefined,
    confidential: true,
    runtimeClass: undefined,
    annotations: {},
  };
  if (selector === undefined) return all ? [{ ...rule, path: '--all', matches: () => true }] : [];
  if (all) throw wrongOption({ option: '--all', expected: 'no --selector', found: 'both' });
  const selects = parseSelector({ value: selector, path: '--selector' });
  return [{ ...rule, path: '--selector', matches: ({ labels }) => selects(labels) }];
}
