/** Decides which pods are confidential, which Secrets are held and which claims are encrypted. */
import { checkCustomResources, encryptClaims, holdExternal, secretKeysIn } from '@witan/kubernetes';
import type { ClaimHistory, HeldKeys, SecretKey, Source } from '@witan/kubernetes';
import { minorOf } from '../kubectl/kubernetes-version.ts';
import {
  rulesOfOptions,
  selectSecrets,
  selectWorkloads,
  type SelectionOptions,
} from '../kubernetes/selection.ts';
import type { FormerManifest } from '../manifests/former-manifest.ts';
import type { Problems } from '../problems.ts';
import type { ReferenceValuesFile } from '../reference-values/reference-values-file.ts';
import { checkKinds } from './kinds.ts';

/** The options that these decisions depend on. */
export interface AdaptOptions extends SelectionOptions {
  readonly namespace?: string;
  /** Refuses what would be left to the host. */
  readonly strict?: boolean;
  /** The cluster's version, such as `1.34`. */
  readonly kubernetes?: string;
  /** With it, new claims are encrypted, and other writable volumes are refused. */
  readonly claims?: ClaimHistory;
}

/** A deployment with the decisions in its annotations. */
export interface Adapted {
  readonly sources: readonly Source[];
  /** The held keys of the Secrets in the files. */
  readonly held: readonly SecretKey[];
  /** The held Secrets that are not in the files. */
  readonly externalSecrets: readonly HeldKeys[];
  readonly encryptedClaims: readonly string[];
  readonly simulatedClaims: readonly string[];
  readonly kubernetesMinor: number | undefined;
  readonly warnings: readonly string[];
}

/** @throws CliError CLI_USAGE */
export async function adapt(
  given: readonly Source[],
  options: AdaptOptions,
  {
    values,
    former,
  }: { readonly values: ReferenceValuesFile; readonly former: FormerManifest | undefined },
  problems: Problems,
): Promise<Adapted> {
  const { namespace = 'default', storedSecrets: stored, secretRules: rules = [] } = options;
  const { report } = problems;
  const misspelled = checkKinds(given, options, report);
  const secrets = selectSecrets(given, { ...options, namespace }, problems);
  const sources = selectWorkloads(secrets.sources, { ...options, namespace }, values, problems);
  const selection = [...rulesOfOptions(options), ...(options.rules ?? [])];
  const custom = checkCustomResources(sources, { ...options, namespace, rules: selection }, report);
  const holding = { namespace, rules, holdsAll: options.holdSecrets === true };
  const external =
    stored &&
    holdExternal(sources, { ...holding, stored, ofOthers: grantedToOthers(former) }, report);
  const kubernetesMinor =
    options.kubernetes === undefined ? undefined : minorOf(options.kubernetes);
  const cluster = { namespace, kubernetesMinor, isSimulated: values.simulated !== undefined };
  const claims =
    options.claims && (await encryptClaims(sources, { ...options.claims, ...cluster }, report));
  return {
    sources: claims?.sources ?? sources,
    held: secretKeysIn(sources, namespace, () => undefined).filter(({ isHeld }) => isHeld),
    externalSecrets: external?.secrets ?? [],
    encryptedClaims: claims?.encrypted ?? [],
    simulatedClaims: claims?.simulated ?? [],
    kubernetesMinor,
    warnings: [
      ...misspelled,
      ...custom,
      ...[secrets, external, claims].flatMap((one) => one?.warnings ?? []),
    ],
  };
}

function grantedToOthers(former: FormerManifest | undefined): readonly string[] {
  if (former === undefined) return [];
  const { workloads } = JSON.parse(former.text) as Pick<FormerManifest, 'workloads'>;
  return Object.entries(workloads)
    .filter(([name]) => !Object.hasOwn(former.workloads, name))
    .flatMap(([, { importedSecrets = [] }]) => importedSecrets);
}
