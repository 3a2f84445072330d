/**
 * Transforms a deployment for Witan: finds the confidential pods, adds the initializer and the
 * initdata, and returns the values that the manifest must expect for each.
 */
import { randomUUID } from 'node:crypto';
import { bytesEqual, type Sha256Hex } from '@witan/core';
import type { Mesh } from '@witan/manifest';
import { CERTIFICATE_NAMES } from './inject/credentials/certificate.ts';
import { MESH } from './inject/mesh.ts';
import { fillEmptyValues, withoutEmptyFields } from './yaml/empty-fields.ts';
import { claimsOf } from './objects/claims.ts';
import { draftOf, type Drafts } from './objects/drafts.ts';
import { KubernetesError, clip } from './errors.ts';
import { field } from './fields.ts';
import { unpackAnnotation } from './objects/guest-texts.ts';
import { leftoverWarnings } from './held/leftovers.ts';
import { checkOrdinaryPods } from './held/ordinary-pods.ts';
import { withoutHeldValues } from './held/remove-values.ts';
import { heldIn } from './held/secrets.ts';
import { INITDATA_ANNOTATION, hostDataOf, initdataAnnotation, podInitdata } from './initdata.ts';
import { inject, summarize, readAnnotations, type WorkloadSummary } from './inject/index.ts';
import type { InjectionSettings, PodDraft, RelatedObjects } from './inject/injector.ts';
import { pullAccountsOf } from './inject/credentials/key-broker.ts';
import { moveRulesToObject } from './mesh/rule-annotations.ts';
import { servicePorts } from './service-links.ts';
import { withServiceNames } from './mesh/certificate-names.ts';
import { planMesh, type Candidate, type MeshPlan } from './mesh/plan.ts';
import { objectsOf, type KubernetesObject } from './objects/objects.ts';
import type { HostVolume } from './inject/volumes/pinned-contents.ts';
import { podMachine, type PodMachine } from './pod-machine.ts';
import { checkUserDataSize } from './objects/peer-pods.ts';
import { findPods, type ConfidentialPod } from './objects/pods.ts';
import { contentsOf } from './policy/contents.ts';
import { agentPolicyOf, sourceOf, policyAnnotations, type Images } from './inject/policy-inputs.ts';
import { checkContainers, isPinned, policyDocument } from './policy.ts';
import { atInputPaths, diagnose, withPlaceholder } from './problems/diagnose.ts';
import { attempt, stopAtFirst, type Report } from './report.ts';
import { rewrite, withDocuments } from './yaml/rewrite.ts';
import { requireConditions } from './conditions/index.ts';
import { policyRego } from './policy/rego.ts';
import { checkRuntimeClass } from './objects/runtime-classes.ts';
import { serviceNames } from './services.ts';
import { checkStrict } from './strict.ts';
import { toYaml } from './yaml/to-yaml.ts';
import type { DeploymentFile, Source, SourceDocument } from './yaml/source.ts';
import { withLastNewline } from './yaml/text.ts';

/** Base64-encoded gzip starts with H4sI. */
const STAND_IN = /H4sI[\da-f]{32}/g;

/** Settings of the transformation. */
export interface TransformSettings extends InjectionSettings {
  /** Namespace of objects that name none. */
  readonly namespace: string;
  /** Takes the place of every confidential runtime class. */
  readonly runtimeClassName?: string;
  /** The configuration of every image; a missing one is an error. Undefined: no guest policies. */
  readonly images?: Images | undefined;
  /** Without guest policies: the configurations of the images that `imagesForLauncher` names. */
  readonly entrypoints?: Images | undefined;
  /** Rejects host-controlled code and files that the owner has not explicitly allowed. */
  readonly strict?: boolean;
  /** The application that all pods belong to. */
  readonly application?: string | undefined;
  /** Lets the meshed pods call each other, unless owners have tightened their rules. */
  readonly applicationCalls?: boolean | undefined;
  /** The mesh of the active manifest, whose virtual addresses are kept. */
  readonly formerMesh?: Mesh | undefined;
  /** The imported secrets that the active manifest grants. */
  readonly formerHeld?: readonly string[];
  /** Whether the caller applies the output, and so runs `findCopies` itself. */
  readonly isApplied?: boolean | undefined;
  /** Accepts a deployment without a confidential pod. */
  readonly allowsNoPods?: boolean | undefined;
}

/** One confidential pod of the deployment. */
export interface DeployedWorkload extends WorkloadSummary {
  /** Kind, namespace and name of the object, for people. */
  readonly object: string;
  /** Path of its pod specification, for errors. */
  readonly path: string;
  /** Runtime class that the file asks for. */
  readonly runtimeClass: string;
  /** Of its containers, without the initializer. */
  readonly images: readonly string[];
  /** The inputs that determine the size and contents of its VM. */
  readonly needs: PodMachine;
  /** Canonical JSON of what may run in the pod. */
  readonly policy: string;
  /** Whether the guest enforces a policy on host requests. */
  readonly isEnforced: boolean;
  /** Whether its application's workloads call it without annotations. */
  readonly hasApplicationCalls?: boolean;
  /** Volumes whose contents the host decides. */
  readonly hostVolumes: readonly string[];
  /** What the owner has to know about the changes to this pod. */
  readonly warnings: readonly string[];
  /** The exact bytes that are measured. */
  readonly initdata: Uint8Array;
  /** SHA-256 of `initdata`. */
  readonly hostData: Sha256Hex;
}

/** A deployment with the initializer in it. */
export interface TransformedDeployment {
  /** Every file with the additions; everything else is as before. */
  readonly files: readonly DeploymentFile[];
  /** In the order of the documents. */
  readonly workloads: readonly DeployedWorkload[];
  /** Objects whose pods run on ordinary runtime classes, and so without Witan. */
  readonly outside: readonly string[];
  /** The manifest's `mesh` section; undefined if no pod is in the mesh. */
  readonly mesh: Mesh | undefined;
  readonly meshWarnings: readonly string[];
  readonly secretWarnings: readonly string[];
  /** Names of the files from which held values were removed. */
  readonly emptiedFiles: readonly string[];
}

/**
 * Changes a deployment. Doing it again with the same settings changes nothing.
 *
 * @param given the deployment's files, out of `readSources`
 * @param report receives each problem; the result must not be used after one
 * @throws KubernetesError with the place, the expected and the found value
 */
export function transformDeployment(
  given: readonly Source[],
  settings: TransformSettings,
  report: Report = stopAtFirst,
): TransformedDeployment {
  const {
    namespace,
    simulated,
    initializerImage,
    formerHeld = [],
    externalSecrets = [],
  } = settings;
  if (simulated === undefined && !isPinned(initializerImage)) {
    const expected = 'name@sha256:<64 hex digits>';
    const fields = { path: 'initializer image', expected, found: clip(initializerImage) };
    report(new KubernetesError('KUBERNETES_IMAGE_NOT_PINNED', fields));
  }
  const cleaned = withoutHeldValues(withoutEmptyFields(given), namespace, formerHeld, report);
  const { sources } = cleaned;
  const objects = objectsOf(sources, report);
  const { confidential, outside } = findPods(objects, namespace, report);
  if (confidential.length === 0 && settings.allowsNoPods !== true) {
    const expected = 'a pod with a runtimeClassName that starts with kata-';
    const fields = { path: 'deployment', expected, found: `none in ${objects.length} objects` };
    report(new KubernetesError('KUBERNETES_NO_WORKLOAD', fields));
  }
  for (const pod of simulated === undefined ? confidential : []) {
    attempt(report, () => checkRuntimeClass(pod));
  }
  const drafts: Drafts = new Map();
  const findHeldIn = heldIn([...cleaned.held, ...externalSecrets]);
  const relatedIn = (some: readonly KubernetesObject[]): RelatedObjects => ({
    claimsIn: claimsOf(some, namespace, drafts),
    namesOf: serviceNames(some, namespace),
    portOf: servicePorts(some, namespace),
    pullAccounts: pullAccountsOf(some, namespace),
    contentsIn: contentsOf(some, namespace, externalSecrets),
    findHeldIn,
  });
  const related = relatedIn(objects.filter((one) => attempt(report, () => relatedIn([one]))));
  const prepared = confidential.flatMap((pod) => {
    const onError: Report = (error) => {
      report(error);
      drafts.delete(pod.object.document);
      const images = settings.images && withPlaceholder(settings.images);
      diagnose(pod, error, (draft) => prepare(draft, related, { ...settings, images }), report);
    };
    return attempt(onError, () => prepare(draftOf(pod, drafts), related, settings)) ?? [];
  });
  checkNames(prepared, report);
  // A call to a pod that was refused would be reported as a second problem.
  const candidates = prepared.length === confidential.length ? prepared : [];
  const { contentsIn } = related;
  const inputs = { objects, namespace, contentsIn, former: settings.formerMesh, drafts, report };
  const plan = planMesh(candidates, { ...settings, ...inputs });
  const files = sources.map((one) => rewriteFile(one, prepared, { drafts, ...plan }, report));
  return {
    files,
    secretWarnings: [
      ...checkOrdinaryPods(sources, related, settings, report),
      ...cleaned.warnings,
      ...leftoverWarnings(cleaned.held, sources, settings.isApplied === true ? [] : files),
    ],
    emptiedFiles: cleaned.emptiedFiles,
    mesh: plan.mesh,
    meshWarnings: plan.warnings,
    workloads: prepared.map((one) => inMesh(one, plan.mesh)),
    outside,
  };
}

/** Adds what is known only once the mesh is planned. */
function inMesh({ workload, listsNames }: Prepared, mesh: Mesh | undefined): DeployedWorkload {
  const named = listsNames ? workload : withServiceNames(workload, mesh);
  const rule = mesh?.workloads.get(workload.name)?.applicationCalls;
  return rule === undefined ? named : { ...named, hasApplicationCalls: true };
}

interface Prepared extends Candidate {
  readonly workload: DeployedWorkload;
  /** Whether the owner has chosen the names in its certificates. */
  readonly listsNames: boolean;
  /** The initdata annotation, and its placeholder in the draft. */
  readonly annotation: string;
  readonly standIn: string;
}

/** @param pod a draft, which is changed in place */
function prepare(
  pod: ConfidentialPod,
  related: RelatedObjects,
  settings: TransformSettings,
): Prepared {
  fillEmptyValues(pod.spec.value);
  const images = checkContainers(pod.spec, settings.simulated === undefined);
  const input = { pod, settings, related };
  const requested = readAnnotations(input);
  const { namespace, name, object } = pod;
  const { kind } = object;
  const configurations = settings.images ?? settings.entrypoints;
  const domain = settings.formerMesh?.clusterDomain;
  const contents = related.contentsIn(namespace);
  const source = sourceOf(pod, policyAnnotations(requested), contents, configurations, domain);
  const isEnforced = settings.images !== undefined;
  const injected = inject({ ...input, requested, source, isEnforced });
  const summary = summarize(injected);
  moveRulesToObject(pod);
  const spec = injected.spec.value;
  spec.runtimeClassName = settings.runtimeClassName ?? pod.runtimeClass;
  const policy = policyDocument({ workload: summary.name, namespace, kind, name }, spec);
  const changing = new Set([...source.changing, ...freshVolumes(injected.hostVolumes)]);
  const agentPolicy = atInputPaths(injected, () => {
    const rego = isEnforced ? checkedPolicy(injected, changing) : undefined;
    if (settings.strict === true) checkStrict(injected, rego, changing);
    return rego;
  });
  const initdata = podInitdata(
    { policy, agentPolicy, others: injected.guestFiles },
    {
      kind: 'Workload',
      workload: summary.name,
      coordinator: settings.coordinator,
      ...injected.measured,
    },
  );
  const annotation = annotationFor(pod, initdata);
  if (injected.measured.peerPod) checkUserDataSize(annotation, pod.object.top.path);
  const isThere = pod.annotations.value[INITDATA_ANNOTATION] === annotation;
  const standIn = isThere ? annotation : standInForAnnotation();
  ((injected.template.value.metadata ??= {}).annotations ??= {})[INITDATA_ANNOTATION] = standIn;
  return {
    name: summary.name,
    pod,
    requested: requested(MESH),
    listsNames: requested(CERTIFICATE_NAMES) !== undefined,
    workload: {
      ...summary,
      object: `${kind} ${namespace}/${name}`,
      path: pod.spec.path,
      runtimeClass: pod.runtimeClass,
      images,
      needs: atInputPaths(injected, () => podMachine(pod)),
      policy,
      isEnforced,
      hostVolumes: injected.hostVolumes.map(({ volume }) => volume),
      warnings: injected.warnings,
      initdata,
      hostData: hostDataOf(initdata),
    },
    annotation,
    standIn,
  };
}

function checkedPolicy(draft: PodDraft, changing: ReadonlySet<string>): string {
  const { spec, measured } = draft;
  const pod = agentPolicyOf(draft, changing);
  const texts = new Map(Object.entries(draft.guestFiles));
  requireConditions({ pod, texts, settings: { ...measured }, spec: spec.value }, spec.path);
  return policyRego(pod, spec.path);
}

/** Tokens and cluster-assigned fields also change while a pod runs. */
function freshVolumes(left: readonly HostVolume[]): readonly string[] {
  return left.filter(({ reason }) => reason === 'unknowable').map(({ volume }) => volume);
}

/** Keeps an existing annotation with the same content: gzip output differs between versions. */
function annotationFor(pod: ConfidentialPod, initdata: Uint8Array): string {
  const found = field(pod.annotations, INITDATA_ANNOTATION)?.value;
  const isPlain = typeof found === 'string' && /^\S+$/.test(found);
  if (isPlain && bytesEqual(unpackAnnotation(found), initdata)) return found;
  return initdataAnnotation(initdata, pod.object.top.path);
}

/**
 * A short random placeholder for the annotation. Documents are edited and re-parsed with it,
 * because long annotations would dominate the run time. It cannot occur by chance.
 */
function standInForAnnotation(): string {
  return `H4sI${randomUUID().replaceAll('-', '')}`;
}

function checkNames(prepared: readonly Prepared[], report: Report): void {
  const seen = new Map<string, string>();
  for (const { pod, workload } of prepared) {
    const other = seen.get(workload.name);
    if (other !== undefined) {
      report(
        new KubernetesError('KUBERNETES_NAME_DUPLICATE', {
          path: pod.template.path,
          expected: `a name other than that of ${other}; see the annotation witan.dev/workload`,
          found: workload.name,
        }),
      );
    }
    seen.set(workload.name, workload.object);
  }
}

function rewriteFile(
  { file, documents }: Source,
  prepared: readonly Prepared[],
  { drafts, twins }: Pick<MeshPlan, 'twins'> & { readonly drafts: Drafts },
  report: Report,
): DeploymentFile {
  const annotations = new Map(prepared.map(({ standIn, annotation }) => [standIn, annotation]));
  const textOf = (document: SourceDocument): string =>
    (
      attempt(report, () => rewrite(document, drafts.get(document) ?? document.fields)) ?? ''
    ).replaceAll(STAND_IN, (found) => annotations.get(found) ?? found);
  const added = twins
    .filter(({ beside }) => documents.includes(beside))
    .map(({ fields }) => `---\n${toYaml(fields)}`)
    .join('');
  if ((documents.length > 1 || added !== '') && documents.every(({ chunk }) => chunk.isJson)) {
    // kubectl 1.20 crashes on JSON values one after the other; as YAML it takes them.
    const texts = documents.map((one) => `---\n${textOf(one).trim()}\n`);
    return { ...file, text: texts.join('') + added };
  }
  const text = withDocuments({ file, documents }, textOf);
  return { ...file, text: added === '' ? text : withLastNewline(text) + added };
}
