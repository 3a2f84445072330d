/** Turns a deployment into a manifest, initdata and confidential pods. */
import { dirname, join } from 'node:path';
import { isAddress } from '@witan/client';
import { fromHex, utf8 } from '@witan/core';
import {
  isPinned,
  locatorOf,
  isOnAzure,
  readSources,
  transformDeployment,
  manifestFields,
  type CoordinatorSettings,
  type DeployedWorkload,
  type DeploymentFile,
  type SecretKey,
  type TransformedDeployment,
  type TransformSettings,
} from '@witan/kubernetes';
import type { Mesh, ValidatedManifest } from '@witan/manifest';
import { hardwareOf } from '@witan/attestation';
import { CliError, missingOption, wrongOption } from '../errors.ts';
import type { CommandContext } from '../context.ts';
import { exists, writeOutput } from '../files.ts';
import {
  chooseBinding,
  type BindingInput,
  type BindingOptions,
  type BindingSettings,
} from './cluster-binding.ts';
import {
  defaultOutput,
  isOfOthers,
  outputPaths,
  readDeployment,
} from '../kubernetes/deployment-files.ts';
import { readFormer, withFormer, type FormerManifest } from '../manifests/former-manifest.ts';
import { completeManifest, type ApplicationOptions } from './application.ts';
import { applyNotes, type ApplyOptions } from './report/apply-notes.ts';
import { checkOutputs } from './check.ts';
import { findingsOf, type FindingOptions } from './report/findings.ts';
import { withGpuValues } from './gpus.ts';
import { refuseLosingValues } from './held-secrets.ts';
import { pinImages, type ImageSourceOptions } from './image-source.ts';
import {
  keyBrokerEndpoint,
  keyBrokerSection,
  keyBrokerWarnings,
  type KeyBrokerOptions,
} from '../reference-values/key-broker.ts';
import { writeOutputs, type Outputs } from './outputs.ts';
import { adapt, type AdaptOptions } from './adapt.ts';
import { partOf, type Part } from '../applications/parts.ts';
import { machineToJson, withMachines, type SizedWorkload } from './machines.ts';
import { meshSection } from './mesh.ts';
import { readOwnership, type OwnerOptions, type Ownership } from '../manifests/ownership.ts';
import { reportDryRun } from './report/dry-run.ts';
import { describePolicies, describeResult, type Written } from './report/report.ts';
import { reviewGenerated, writeOtherInitdata } from './report/review.ts';
import { shortWarnings } from './report/short-warnings.ts';
import type { Documents } from '../protections/documents.ts';
import { refuseDowngrades, weakerGuests } from '../protections/downgrades.ts';
import { missingNote, reviewText, reviewToJson, type Review } from '../protections/review.ts';
import { REFERENCE_VALUES, SIMULATED_KEYS } from '../workspace/file-names.ts';
import { writeBase, type ManifestBase } from '../manifests/manifest-base.ts';
import { formatManifest } from '../manifests/manifest-text.ts';
import { hasSmallRun } from '../reference-values/guests.ts';
import { readImages } from '../images-file.ts';
import {
  configurationFields,
  bareMetalValues,
  developmentRootsIn,
  readReferenceValues,
  type ReferenceValuesFile,
} from '../reference-values/reference-values-file.ts';
import type { ContainerRuntime } from '@witan/kubernetes/settings';
import { SIMULATED_WARNING, type Output, type Printer, type Result } from '../output/printer.ts';
import { chooseReaders, type LogOptions } from '../protections/log-readers.ts';
import { Problems } from '../problems.ts';
import { storedReferenceValues } from '../workspace/stored.ts';

export interface GenerateOptions
  extends
    OwnerOptions,
    ApplicationOptions,
    ImageSourceOptions,
    BindingOptions,
    KeyBrokerOptions,
    AdaptOptions,
    LogOptions,
    ApplyOptions,
    FindingOptions {
  readonly file: readonly string[];
  /** Takes the place of `file`. The result is then returned, and not written. */
  readonly input?: readonly DeploymentFile[];
  readonly recursive?: boolean;
  /** Issuer of JWT-SVIDs; empty for none. Default: that of the active manifest. */
  readonly tokenIssuer?: string;
  /** Default: `witan-reference-values.json` if it exists, else those of the context. */
  readonly referenceValues?: string;
  /** Writes nothing. */
  readonly dryRun?: boolean;
  /** Writes nothing, and fails if a file would change. */
  readonly check?: boolean;
  /** `-` prints the deployment. Undefined: see `defaultOutput`. */
  readonly out?: string;
  /** Default: that of the installation in the reference values. */
  readonly containerRuntime?: ContainerRuntime;
  /** Takes the place of `out` when the deployment is printed. */
  readonly manifestDir?: string;
  /** Path of the configuration file, whose options have been merged into these. */
  readonly config?: string;
  readonly mesh?: boolean;
  /** File with the accepted GPU firmware. Without it, GPUs are not attested. */
  readonly gpuValues?: string;
  /** Lets the meshed workloads call each other, until `witan calls tighten`. */
  readonly applicationCalls?: boolean;
  /** The registry that this build's images were pushed to. */
  readonly registry?: string;
  readonly coordinatorEndpoint?: readonly string[];
  /** Gives an ID for each held value. A pod measures the IDs of the values that it uses. */
  readonly identifyHeld?: (held: readonly SecretKey[]) => Promise<ReadonlyMap<string, string>>;
  /** Lets Secrets that the active manifest holds go to the host. */
  readonly releasesHeld?: boolean;
}

/** What `generate` has made, for the commands that go on with it. */
export interface GenerateResult {
  /** The directory with the manifest and the initdata. */
  readonly out: string;
  /** Path of the manifest or application file. */
  readonly manifest: string;
  /** The whole manifest, with the other applications of `keep`. */
  readonly merged: ValidatedManifest;
  /** The generated entries of the application. */
  readonly part: Part;
  /** The manifest or application file. */
  readonly source: ValidatedManifest | undefined;
  readonly base: ManifestBase | undefined;
  /** The initdata of the manifest's pods, as far as it was found. */
  readonly documents: Documents;
  /** The digest of each tag that was pinned. */
  readonly tags: ReadonlyMap<string, string>;
  /** For `claims.encrypted` of later runs. Empty without `claims`. */
  readonly encryptedClaims: readonly string[];
  readonly files: readonly DeploymentFile[];
  /** The paths to which they were written. */
  readonly deployments: readonly string[];
  readonly workloads: readonly DeployedWorkload[];
  /** The held keys, with the values that they had in the input. */
  readonly held: readonly SecretKey[];
  /** Whether the pods need the Secret of a simulated TEE. */
  readonly simulated: boolean;
  readonly report: GenerateReport;
}

/** What `witan generate` prints, with the messages before and after its result. */
export interface GenerateReport extends Result<'Generate'> {
  readonly before: string;
  readonly after: string;
}

/** Every manifest names its version. */
const MANIFEST_MARK = 'witan.dev/v1';
/** Placeholder for an unknown image; no image has this digest. */
const UNKNOWN_IMAGE = `ghcr.io/witan/initializer@sha256:${'0'.repeat(64)}`;

/** @throws CliError, ProblemsError, KeysError, ManifestError; nothing is written then */
export async function generate(
  context: CommandContext,
  options: GenerateOptions,
): Promise<GenerateResult> {
  const isPrinted = options.out === '-';
  const out = await outputDirectory(context, options);
  const valuesPath = await referenceValuesPath(context, options);
  const values = await withGpuValues(await readReferenceValues(valuesPath), options);
  const former = await readFormer(options);
  const manifestPath = join(out, 'manifest.json');
  const files = await readInputFiles(options, out, valuesPath);
  const input = { files: options.input ?? files, values, former, out };
  const ownership = await readOwnership(options, former);
  const prepared = await prepare(context, options, { ...input, ownership });
  const { deployment, workloads } = prepared;
  const issuer = options.tokenIssuer ?? former?.tokenIssuer;
  const keyBroker = keyBrokerSection(keyBrokerEndpoint(options, values), workloads);
  const update = { former, isDone: options.upgradeDone, mesh: deployment.mesh, issuer, keyBroker };
  const draft = manifestText(values, workloads, ownership, update);
  // Validate the manifest as `set` does before writing anything.
  const completed = await completeManifest(draft, former, values, options);
  const { text: manifest, own: checked, kept, merged, base } = completed;
  const paths = isPrinted ? [] : await outputPaths(files, out, options.out === undefined);
  const namespace = prepared.needsNamespace ? options.namespace : undefined;
  const written = { manifest: manifestPath, deployments: paths, namespace };
  if (options.out === undefined) await refuseForeignManifest(manifestPath);
  const made = { ...deployment, manifest: merged, path: written.manifest, valuesPath, values };
  const { review, documents } = await reviewGenerated(made, options, former?.text);
  if (kept && !options.allowDowngrade)
    refuseDowngrades(weakerGuests(kept, merged, documents, values.guests));
  const warnings = [
    ...prepared.warnings,
    ...formerPrograms(merged, values, options),
    ...keyBrokerWarnings(keyBroker),
  ];
  const outputs: Outputs = {
    out,
    initdata: workloads.map((one) => ({ path: initdataFile(out, one.name), bytes: one.initdata })),
    deployments: paths.map((path, index) => ({
      path,
      bytes: utf8(deployment.files[index]?.text ?? ''),
      mode: files[index]?.mode ?? 0o600,
    })),
    lock: prepared.lock,
    inputs: new Set(files.map(({ path }) => path)),
    isRecorded: !isPrinted && (options.out !== undefined || out !== '.'),
  };
  const writes = options.check !== true && options.dryRun !== true;
  if (writes) {
    await refuseLosingValues(files, paths, deployment.emptiedFiles);
    warnings.push(...(await writeOutputs(outputs)));
    await writeOtherInitdata(made, documents);
    await writeBase(written.manifest, base);
    await writeOutput({ path: written.manifest, content: manifest });
  }
  const printed = context.printer.isVerbose ? warnings : shortWarnings(warnings, review);
  for (const line of printed) context.printer.note(`${line}\n`);
  if (options.check === true)
    await checkOutputs(outputs, { path: written.manifest, bytes: utf8(manifest) });
  const outcome = { ...prepared, values, ownership, written, out, warnings, review, checked };
  const report = await reportOf(context.printer, options, outcome);
  const result = { ...written, out, merged, files: deployment.files, workloads, report };
  const own = { part: partOf(checked, options.application), source: checked, base, documents };
  return { ...result, ...own, ...prepared.decisions, simulated: values.simulated !== undefined };
}

async function refuseForeignManifest(path: string): Promise<void> {
  if (!(await isOfOthers(path, MANIFEST_MARK))) return;
  const fields = { path, nextStep: 'give --out another directory' };
  throw new CliError('CLI_FILE_EXISTS', { fields });
}

/** Skips Witan's own files in directories. */
function readInputFiles(
  options: GenerateOptions,
  out: string,
  valuesPath: string,
): ReturnType<typeof readDeployment> {
  const keys = join(dirname(valuesPath), SIMULATED_KEYS);
  const named = [options.keep, options.config, options.lock, options.imageConfigurations];
  const own = [
    out,
    join(out, 'manifest.json'),
    valuesPath,
    keys,
    ...named.map((one) => one ?? out),
  ];
  return readDeployment({ ...options, own });
}

/** The directory of the manifest. @throws CliError CLI_USAGE */
async function outputDirectory(
  { printer }: CommandContext,
  { out, file, manifestDir, config, check, dryRun }: GenerateOptions,
): Promise<string> {
  if (check === true && dryRun === true) {
    throw wrongOption({ option: '--check', expected: 'no --dry-run', found: 'both' });
  }
  if (out !== '-' && manifestDir !== undefined && config === undefined) {
    throw missingOption({ option: '--manifest-dir', expected: '--out -', found: out ?? 'nothing' });
  }
  if (out !== '-') return out ?? (await defaultOutput(file));
  if (printer.format === 'text') return manifestDir ?? (await defaultOutput(['-']));
  const expected = 'text, because --out - prints the deployment';
  throw wrongOption({ option: '--output', expected, found: printer.format });
}

/** What `generate` has read from its options. */
interface Input extends Omit<BindingInput, 'transform'> {
  readonly files: readonly DeploymentFile[];
  readonly values: ReferenceValuesFile;
}

/** A deployment without problems. */
interface Prepared extends Pick<Outcome, 'deployment' | 'workloads' | 'warnings'> {
  readonly lock: Outputs['lock'];
  readonly decisions: Pick<GenerateResult, 'held' | 'tags' | 'encryptedClaims'>;
  /** Whether a pod names no namespace. kubectl rejects `--namespace` for objects in others. */
  readonly needsNamespace: boolean;
}

/** @throws ProblemsError with everything that is wrong in the files */
async function prepare(
  context: CommandContext,
  options: GenerateOptions,
  input: Input,
): Promise<Prepared> {
  const { values, former } = input;
  const { namespace = 'default' } = options;
  const problems = new Problems();
  const image = await initializerImageOf(context, options, values);
  const adapted = await adapt(readSources(input.files, problems.report), options, input, problems);
  const { held, externalSecrets, encryptedClaims, kubernetesMinor } = adapted;
  const logReaders = await chooseReaders(options, input.ownership.owners);
  const named = { ...options, initializerImage: image, externalSecrets, logReaders };
  const pinned = await pinImages(context, adapted.sources, named, values, problems.report);
  const { sources, images, initializerImage } = pinned;
  const heldIds = problems.isEmpty ? await options.identifyHeld?.(held) : undefined;
  const settingsWith = (binding: BindingSettings): TransformSettings => ({
    images,
    entrypoints: pinned.entrypoints,
    ...commonSettings(options, input),
    externalSecrets,
    simulatedClaims: adapted.simulatedClaims,
    heldIds,
    logReaders,
    kubernetesMinor,
    coordinator: {
      endpoints: endpointsIn(options) ?? values.coordinatorEndpoints,
      ...(binding.approvers ? simulatedRoots(values) : { referenceValues: values.coordinators }),
      ...binding,
    },
    initializerImage: initializerImage ?? UNKNOWN_IMAGE,
    namespace,
    ...hardwareSettings(values),
  });
  const transform = (binding: BindingSettings): TransformedDeployment =>
    transformDeployment(sources, settingsWith(binding), problems.report);
  const binding = await chooseBinding(context, options, { ...input, transform });
  const deployment = transform(binding.settings);
  const workloads = withMachines(deployment.workloads, values, images, problems.report);
  const locate = locatorOf(sources);
  const findings = findingsOf(sources, deployment.workloads, options, {
    locate,
    report: problems.report,
  });
  if (!problems.isEmpty) for (const line of findings.lines) context.printer.note(`${line}\n`);
  problems.throwIfAny(locate);
  const warnings = [
    ...warningsOf(deployment, values, initializerImage, former),
    ...adapted.warnings,
    ...pinned.warnings,
    ...findings.lines,
    ...applyNotes(deployment, values, former, options),
    ...workloads.flatMap(({ machine }) => machine.warnings),
    ...binding.warnings,
  ];
  return {
    deployment,
    workloads,
    warnings,
    lock: pinned.lock,
    decisions: { held, tags: pinned.tags, encryptedClaims },
    needsNamespace: findings.needsNamespace,
  };
}

/** The settings that do not depend on the deployment's files. */
function commonSettings(
  options: GenerateOptions,
  { values, former }: Input,
): Partial<TransformSettings> {
  const granted = Object.values(former?.workloads ?? {}).flatMap(
    (one) => one.importedSecrets ?? [],
  );
  return {
    keyBroker: keyBrokerEndpoint(options, values),
    commandLines: new Map(values.guests?.map((one) => [one.runtimeClass, one.commandLine])),
    closedClasses: values.guests?.flatMap((one) => (one.launchRecord ? one.runtimeClass : [])),
    smallRunClasses: values.guests
      ?.filter((one) => hasSmallRun(one.runtimeClass, one))
      .map((one) => one.runtimeClass),
    network: values.network,
    containerRuntime: options.containerRuntime ?? values.containerRuntime,
    strict: options.strict === true,
    areClaimsReported: options.claims !== undefined,
    mesh: options.mesh === true,
    attestsGpus: values.gpus !== undefined,
    application: options.application,
    applicationCalls: options.applicationCalls,
    isApplied: options.isApplied,
    allowsNoPods: options.allowsNoPods,
    formerMesh: former?.mesh,
    formerHeld: options.releasesHeld === true ? [] : granted,
  };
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
  readonly review: Review;
  readonly checked: ValidatedManifest;
}

async function reportOf(
  printer: Printer,
  options: GenerateOptions,
  outcome: Outcome,
): Promise<GenerateReport> {
  const { written, out, warnings, review } = outcome;
  if (options.check === true) {
    const { manifest, deployments } = written;
    const text = `The files in ${out} are up to date.\n`;
    return { value: { ok: true, manifest, deployments, warnings }, text, before: '', after: '' };
  }
  const isDryRun = options.dryRun === true;
  const { value, text } = isDryRun
    ? await reportDryRun(written, outcome.checked)
    : reportWritten(printer, outcome);
  const policies =
    isDryRun || isSimulated(outcome.values) ? '' : describePolicies(outcome.workloads);
  return {
    value: { ...value, protections: reviewToJson(review) },
    text,
    before: reviewText(printer, review) + policies,
    after: missingNote(review),
  };
}

function reportWritten(printer: Printer, outcome: Outcome): Result<'Generate'> {
  const { deployment, workloads, values, ownership, written, out, warnings } = outcome;
  const simulated = isSimulated(values);
  return {
    value: {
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
    text:
      `${simulated ? SIMULATED_WARNING : ''}` +
      describeResult(written, workloads, ownership, printer.isVerbose),
  };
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

async function referenceValuesPath(
  context: CommandContext,
  options: GenerateOptions,
): Promise<string> {
  const { referenceValues } = options;
  if (referenceValues !== undefined) return referenceValues;
  if (await exists(REFERENCE_VALUES)) return REFERENCE_VALUES;
  const stored = await storedReferenceValues(context, options);
  if (stored !== undefined) return stored;
  const expected = `a file, or ${REFERENCE_VALUES} here; witan install writes it`;
  const fields = { option: '--reference-values', expected, found: 'nothing' };
  throw missingOption(fields);
}

/** The requested image, else this build's; undefined if neither is known. */
async function initializerImageOf(
  { env }: CommandContext,
  { initializerImage, registry }: GenerateOptions,
  { simulated, registry: installed }: ReferenceValuesFile,
): Promise<string | undefined> {
  if (initializerImage !== undefined) return initializerImage;
  const images = await readImages(env, registry ?? installed);
  return images?.get(simulated === undefined ? 'initializer' : 'simulated-initializer')?.reference;
}

function simulatedRoots({
  coordinatorValues,
}: ReferenceValuesFile): Pick<CoordinatorSettings, 'developmentRoots'> {
  const roots = new Set(
    coordinatorValues.map(hardwareOf).flatMap(({ developmentRoots = [] }) => developmentRoots),
  );
  return roots.size === 0 ? {} : { developmentRoots: [...roots].toSorted() };
}

function hardwareSettings({
  simulated,
}: ReferenceValuesFile): Pick<TransformSettings, 'simulated' | 'runtimeClassName'> {
  if (simulated === undefined) return {};
  const { secretName, runtimeClassName } = simulated;
  return { simulated: { secretName }, runtimeClassName };
}

/** Warnings for users who look only at whether the command succeeded. */
function warningsOf(
  { workloads, outside, meshWarnings, secretWarnings }: TransformedDeployment,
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
    ...meshWarnings,
    ...secretWarnings,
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
  { application, isApplied }: GenerateOptions,
): readonly string[] {
  // `deploy` and `witan helm` retire an application's earlier pods themselves.
  if (isApplied === true && application !== undefined) return [];
  const own = [...workloads.values()].filter((one) => one.application === application);
  const onBareMetal = values.guests === undefined ? bareMetalValues(values).length : 1;
  const current = (tee?: string): number =>
    isOnAzure(tee) ? (values.peerPods?.length ?? onBareMetal) : onBareMetal;
  const kept = [
    ['Coordinators', application ? 0 : coordinators.length - values.coordinators.length] as const,
    ...own.map(
      ({ name, referenceValues }) =>
        [`workload ${name}`, referenceValues.length - current(referenceValues[0]?.tee)] as const,
    ),
  ].filter(([, count]) => count > 0);
  if (kept.length === 0) return [];
  const list = kept.map(([what, count]) => `${what} (${count})`).join(', ');
  return [`former reference values still count, until --upgrade-done: ${list}`];
}

/** Whether the manifest will accept a simulated TEE (I11). */
function isSimulated({ coordinatorValues, workloads }: ReferenceValuesFile): boolean {
  const lists = [
    ...workloads.map(({ fields }) => developmentRootsIn(fields)),
    ...coordinatorValues.map((values) => hardwareOf(values).developmentRoots),
  ];
  return lists.some((list) => Array.isArray(list) && list.length > 0);
}

function initdataFile(out: string, workload: string): string {
  return join(out, 'initdata', `${workload}.toml`);
}

function manifestText(
  values: ReferenceValuesFile,
  workloads: readonly SizedWorkload[],
  { owners, thresholds }: Ownership,
  {
    former,
    isDone,
    mesh,
    issuer,
    keyBroker,
  }: {
    readonly issuer: string | undefined;
    readonly keyBroker: ValidatedManifest['keyBroker'];
    readonly mesh: Mesh | undefined;
    readonly former: FormerManifest | undefined;
    readonly isDone: boolean | undefined;
  },
): string {
  const rollingOut = new Set<string>();
  const entries = workloads.map((workload) => {
    const before = former?.workloads[workload.name];
    const referenceValues = workload.machine.values.map(({ tee, fields }) => ({
      ...fields,
      ...configurationFields(tee, fromHex(workload.hostData)),
    }));
    const fields = {
      referenceValues: withFormer(referenceValues, before?.referenceValues, isDone),
      ...manifestFields(workload, { ...before }),
    };
    if (fields.referenceValues.length > referenceValues.length) rollingOut.add(workload.name);
    return [workload.name, fields];
  });
  const document = {
    apiVersion: 'witan.dev/v1',
    coordinators: withFormer(values.coordinators, former?.coordinators, isDone),
    workloads: Object.fromEntries(entries) as Readonly<Record<string, unknown>>,
    ...(mesh && { mesh: meshSection(mesh, former?.mesh, (name) => rollingOut.has(name)) }),
    ...(issuer !== '' && { tokenIssuer: issuer }),
    renewOnUpdate: former?.renewOnUpdate,
    ...(keyBroker && { keyBroker }),
    owners,
    ...thresholds,
  };
  return formatManifest(document);
}

/** Options of `generate`, without those for its input. */
export type GenerateSettings = Omit<GenerateOptions, 'file'>;
