/** `witan generate`: from a deployment to a manifest, initdata and a changed deployment. */
import { dirname, join } from 'node:path';
import { isAddress } from '@witan/client';
import { fromHex, utf8 } from '@witan/core';
import {
  isPinned,
  readSources,
  transformDeployment,
  type DeployedWorkload,
  type TransformedDeployment,
} from '@witan/kubernetes';
import { FIRST_FORM_BYTES_MAX, type ValidatedManifest } from '@witan/manifest';
import { CliError, missingOption, wrongOption } from '../errors.ts';
import { parseStored, type CommandContext } from '../context.ts';
import { exists, writeOutput } from '../files.ts';
import {
  chooseBinding,
  type BindingOptions,
  type BindingSettings,
} from '../generate/cluster-binding.ts';
import {
  defaultOutput,
  isOfOthers,
  outputPaths,
  readDeployment,
} from '../generate/deployment-files.ts';
import {
  formerSecret,
  keepFormer,
  readFormer,
  withFormer,
  type FormerManifest,
  type FormerOptions,
} from '../generate/former-manifest.ts';
import { readImagesOf, type ImageSourceOptions } from '../generate/image-source.ts';
import { machineToJson, withMachines, type SizedWorkload } from '../generate/machines.ts';
import { readOwnership, type OwnerOptions, type Ownership } from '../generate/owners.ts';
import { reportDryRun } from '../generate/dry-run.ts';
import { describePolicies, describeResult, type Written } from '../generate/report.ts';
import { reviewGenerated, writeOtherInitdata } from '../generate/review.ts';
import { showReview, withReview } from '../protections/review.ts';
import { SIMULATED_KEYS } from '../install/file-names.ts';
import { readImages } from '../images-file.ts';
import {
  configurationFields,
  readReferenceValues,
  type ReferenceValuesFile,
} from '../reference-values-file.ts';
import { minorOf } from '../kubernetes-version.ts';
import { SIMULATED_WARNING, type Output } from '../printer.ts';
import { checkRuntimeClass } from '../runtime-class.ts';

export interface GenerateOptions
  extends OwnerOptions, FormerOptions, ImageSourceOptions, BindingOptions {
  readonly file: readonly string[];
  readonly recursive?: boolean;
  /** Default: `witan-reference-values.json`, if it exists. */
  readonly referenceValues?: string;
  /** Writes nothing. */
  readonly dryRun?: boolean;
  /** Undefined: see `defaultOutput`. */
  readonly out?: string;
  readonly namespace: string;
  /** Replaces the runtime class of every confidential pod. */
  readonly runtimeClass?: string;
  /** The cluster's version, such as `1.34`. */
  readonly kubernetes?: string;
  readonly initializerImage?: string;
  /** The registry that this build's images were pushed to. */
  readonly registry?: string;
  readonly coordinatorEndpoint?: readonly string[];
}

const FILES_AT_ONCE = 32;
const DEFAULT_LIFETIME_SECONDS = 86_400;
/** Every manifest names its version. */
const MANIFEST_MARK = 'witan.dev/v1';
/** The file that `witan install` writes. */
const REFERENCE_VALUES = 'witan-reference-values.json';
/** Placeholder for an unknown image; no image has this digest. */
const UNKNOWN_IMAGE = `ghcr.io/witan/initializer@sha256:${'0'.repeat(64)}`;

/** @throws CliError, KubernetesError, KeysError, ManifestError; nothing is written then */
export async function generate(context: CommandContext, options: GenerateOptions): Promise<void> {
  const out = options.out ?? (await defaultOutput(options.file));
  const valuesPath = await referenceValuesPath(options);
  const values = await readReferenceValues(valuesPath);
  const former = await readFormer(options);
  const initializerImage = await initializerImageOf(context, options, values);
  const keys = join(dirname(valuesPath), SIMULATED_KEYS);
  const own = [out, join(out, 'manifest.json'), valuesPath, keys, options.keep ?? out];
  const files = await readDeployment({ ...options, own });
  const ownership = await readOwnership(options, former);
  const sources = readSources(files);
  const images = await readImagesOf(context, sources, options, values);
  const transform = (binding: BindingSettings): TransformedDeployment =>
    transformDeployment(sources, {
      images,
      strict: options.strict === true,
      kubernetesMinor: options.kubernetes === undefined ? undefined : minorOf(options.kubernetes),
      coordinator: {
        endpoints: endpointsIn(options) ?? values.coordinatorEndpoints,
        referenceValues: values.coordinators,
        ...binding,
      },
      initializerImage: initializerImage ?? UNKNOWN_IMAGE,
      namespace: options.namespace,
      ...hardwareSettings(values, options),
    });
  const binding = await chooseBinding(context, options, { ownership, former, out, transform });
  const deployment = transform(binding.settings);
  const workloads = withMachines(deployment.workloads, values, images, options.runtimeClass);
  const update = { former, isDone: options.upgradeDone };
  const manifest = manifestText(values, workloads, ownership, update);
  // Validate the manifest as `set` does before writing anything.
  const checked = parseStored(utf8(manifest));
  const paths = await outputPaths(files, out, options.out === undefined);
  const written = { manifest: join(out, 'manifest.json'), deployments: paths };
  if (options.out === undefined && (await isOfOthers(written.manifest, MANIFEST_MARK))) {
    const fields = { path: written.manifest, nextStep: 'give --out another directory' };
    throw new CliError('CLI_FILE_EXISTS', { fields });
  }
  const made = { ...deployment, manifest: checked, path: written.manifest, valuesPath };
  const { review, documents } = await reviewGenerated(made, options, former?.text);
  // With JSON output, the list appears only in the result.
  const show = context.printer.format === 'json' ? withReview : showReview;
  if (options.dryRun === true) {
    await reportDryRun(show(context, review), written, checked);
    return;
  }
  await writeMade(deployment, out, paths, files);
  await writeOtherInitdata(made, documents);
  await writeOutput({ path: written.manifest, content: manifest });
  const warnings = [
    ...warningsOf(deployment, values, initializerImage, former),
    ...formerPrograms(checked, values),
    ...workloads.flatMap(({ machine }) => machine.warnings),
    ...binding.warnings,
  ];
  for (const line of warnings) context.printer.note(`${line}\n`);
  report(show(context, review), {
    deployment,
    workloads,
    values,
    ownership,
    written,
    out,
    warnings,
  });
}

/** The data that a successful run reports. */
interface Outcome {
  readonly deployment: TransformedDeployment;
  readonly workloads: readonly SizedWorkload[];
  readonly values: ReferenceValuesFile;
  readonly ownership: Ownership;
  readonly written: Written;
  readonly out: string;
  readonly warnings: readonly string[];
}

function report({ printer }: CommandContext, outcome: Outcome): void {
  const { deployment, workloads, values, ownership, written, out, warnings } = outcome;
  const simulated = isSimulated(values);
  if (printer.format !== 'json' && !simulated) printer.note(describePolicies(workloads));
  printer.result<'Generate'>(
    {
      ok: true,
      simulated,
      manifest: written.manifest,
      deployment: written.deployments[0],
      deployments: written.deployments,
      owners: ownership.owners.map(({ name, roles }) => ({ name, roles })),
      ...ownership.thresholds,
      workloads: workloads.map((workload) => workloadToJson(workload, out)),
      outside: deployment.outside,
      warnings,
    },
    `${simulated ? SIMULATED_WARNING : ''}` + describeResult(written, workloads, ownership),
  );
}

/** Writes the initdata and the modified deployment files. */
async function writeMade(
  { workloads, files }: TransformedDeployment,
  out: string,
  paths: readonly string[],
  sources: readonly { readonly mode?: number }[],
): Promise<void> {
  const write = async ({ name, initdata }: DeployedWorkload): Promise<void> => {
    await keepFormer(initdataFile(out, name), initdata);
    await writeOutput({ path: initdataFile(out, name), content: initdata });
  };
  // Several at once, because most of the time goes into waiting for the disk.
  for (let at = 0; at < workloads.length; at += FILES_AT_ONCE) {
    await Promise.all(workloads.slice(at, at + FILES_AT_ONCE).map(write));
  }
  for (const [index, path] of paths.entries()) {
    const content = files[index]?.text ?? '';
    await writeOutput({ path, content, mode: sources[index]?.mode ?? 0o600 });
  }
}

function workloadToJson(
  workload: SizedWorkload,
  out: string,
): NonNullable<Output['Generate']['workloads']>[number] {
  const { name, object, hostData, dnsNames, ipAddresses, secrets } = workload;
  const { isEnforced, hostVolumes } = workload;
  const initdata = initdataFile(out, name);
  const names = { dnsNames, ipAddresses };
  const machine = machineToJson(workload.machine);
  return { name, object, hostData, ...names, secrets, initdata, isEnforced, hostVolumes, machine };
}

/**
 * Endpoints are measured, so pods with a wrong one would never start. @throws CliError CLI_USAGE
 */
function endpointsIn({ coordinatorEndpoint }: GenerateOptions): readonly string[] | undefined {
  const wrong = coordinatorEndpoint?.find((endpoint) => !isAddress(endpoint));
  if (wrong === undefined) return coordinatorEndpoint;
  const fields = { option: '--coordinator-endpoint', expected: 'host:port', found: wrong };
  throw wrongOption(fields);
}

async function referenceValuesPath({ referenceValues }: GenerateOptions): Promise<string> {
  if (referenceValues !== undefined) return referenceValues;
  if (await exists(REFERENCE_VALUES)) return REFERENCE_VALUES;
  const expected = `a file, or ${REFERENCE_VALUES} here; witan install writes it`;
  const fields = { option: '--reference-values', expected, found: 'nothing' };
  throw missingOption(fields);
}

/** The requested image, else this build's; undefined if neither is known. */
async function initializerImageOf(
  { env }: CommandContext,
  { initializerImage, registry }: GenerateOptions,
  { simulated }: ReferenceValuesFile,
): Promise<string | undefined> {
  if (initializerImage !== undefined) return initializerImage;
  const images = await readImages(env, registry);
  return images?.get(simulated === undefined ? 'initializer' : 'simulated-initializer')?.reference;
}

function hardwareSettings(
  { simulated }: ReferenceValuesFile,
  { runtimeClass }: GenerateOptions,
): {
  readonly simulated?: { readonly secretName: string };
  readonly runtimeClassName?: string;
} {
  if (runtimeClass !== undefined) checkRuntimeClass(runtimeClass, simulated && 'simulated');
  if (simulated === undefined)
    return runtimeClass === undefined ? {} : { runtimeClassName: runtimeClass };
  const { secretName, runtimeClassName } = simulated;
  return { simulated: { secretName }, runtimeClassName };
}

/** Warnings for users who look only at whether the command succeeded. */
function warningsOf(
  { workloads, outside }: TransformedDeployment,
  { simulated }: ReferenceValuesFile,
  initializerImage: string | undefined,
  former: FormerManifest | undefined,
): readonly string[] {
  const replaced = workloads.filter(
    ({ runtimeClass }) => simulated !== undefined && runtimeClass !== simulated.runtimeClassName,
  );
  const tagged = workloads.filter(({ images }) => !images.every(isPinned));
  const names = new Set(workloads.map(({ name }) => name));
  const dropped = Object.keys(former?.workloads ?? {}).filter((name) => !names.has(name));
  return [
    ...outside.map(
      (object) => `${object} stays outside: its runtimeClassName does not start with kata-`,
    ),
    ...replaced.map(
      ({ object, runtimeClass }) =>
        `${object} gets runtimeClassName ${simulated?.runtimeClassName} instead of ${runtimeClass}`,
    ),
    ...tagged.map(
      ({ object }) => `${object} has images with tags; real hardware takes digests alone`,
    ),
    ...workloads.flatMap(({ object, warnings }) => warnings.map((line) => `${object}: ${line}`)),
    ...dropped.map((name) => `workload ${name} of the former manifest is not in the new one`),
    ...(initializerImage === undefined
      ? [
          'no initializer image is known, so pods name one that does not exist and cannot start; ' +
            'give --initializer-image NAME@sha256:DIGEST, or build the images and generate again',
        ]
      : []),
  ];
}

/** Names the reference values of earlier pods that the new manifest still accepts. */
function formerPrograms(
  { coordinators, workloads }: ValidatedManifest,
  values: ReferenceValuesFile,
): readonly string[] {
  const current = values.guests === undefined ? values.workloads.length : 1;
  const kept = [
    ['Coordinators', coordinators.length - values.coordinators.length] as const,
    ...[...workloads.values()].map(
      ({ name, referenceValues }) =>
        [`workload ${name}`, referenceValues.length - current] as const,
    ),
  ].filter(([, count]) => count > 0);
  if (kept.length === 0) return [];
  const list = kept.map(([what, count]) => `${what} (${count})`).join(', ');
  return [`former reference values still count, until --upgrade-done: ${list}`];
}

/** Whether the manifest will accept a simulated TEE (I11). */
function isSimulated({ coordinatorValues, workloads }: ReferenceValuesFile): boolean {
  const lists = [
    ...workloads.map(({ fields }) => fields['developmentRoots']),
    ...coordinatorValues.map((values) => values.developmentRoots),
  ];
  return lists.some((list) => Array.isArray(list) && list.length > 0);
}

function initdataFile(out: string, workload: string): string {
  return join(out, 'initdata', `${workload}.toml`);
}

/** Addresses from the annotation, else those that owners added to the manifest. */
function addressesOf(
  { ipAddresses }: DeployedWorkload,
  before: FormerManifest['workloads'][string] | undefined,
): readonly unknown[] {
  return ipAddresses.length > 0 ? ipAddresses : (before?.ipAddresses ?? []);
}

function manifestText(
  values: ReferenceValuesFile,
  workloads: readonly SizedWorkload[],
  { owners, thresholds }: Ownership,
  {
    former,
    isDone,
  }: {
    readonly former: FormerManifest | undefined;
    readonly isDone: boolean | undefined;
  },
): string {
  const entries = workloads.map((workload) => {
    const { encryptedVolumes, ordinals } = workload;
    const before = former?.workloads[workload.name];
    const referenceValues = workload.machine.values.map(({ tee, fields }) => ({
      ...fields,
      ...configurationFields(tee, fromHex(workload.hostData)),
    }));
    const fields = {
      referenceValues: withFormer(referenceValues, before?.referenceValues, isDone),
      dnsNames: workload.dnsNames,
      ipAddresses: addressesOf(workload, before),
      secrets: workload.secrets.map((name) => formerSecret(before, name) ?? name),
      certificateLifetimeSeconds: workload.certificateLifetimeSeconds ?? DEFAULT_LIFETIME_SECONDS,
      ...(encryptedVolumes.length > 0 && { encryptedVolumes }),
      ...(ordinals && { ordinals }),
    };
    return [workload.name, fields];
  });
  const document = {
    apiVersion: 'witan.dev/v1',
    coordinators: withFormer(values.coordinators, former?.coordinators, isDone),
    workloads: Object.fromEntries(entries) as Readonly<Record<string, unknown>>,
    owners,
    ...thresholds,
  };
  const text = JSON.stringify(document, null, 2);
  // Large manifests are not indented, because indentation would double their size.
  return `${text.length > FIRST_FORM_BYTES_MAX ? JSON.stringify(document) : text}\n`;
}
