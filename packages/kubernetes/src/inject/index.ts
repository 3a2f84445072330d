/** Runs the injectors on a confidential pod. Injection is idempotent. */
import { assert } from '@witan/core';
import {
  asFields,
  optionalList,
  invalid,
  membersOf,
  type Fields,
  type Located,
} from '../fields.ts';
import { certificate } from './credentials/certificate.ts';
import { externalSecrets } from './credentials/external-secrets.ts';
import { imagePulls } from './credentials/key-broker.ts';
import { secrets } from './credentials/secrets.ts';
import { lostWrites } from './volumes/lost-writes.ts';
import { pinnedContents } from './volumes/pinned-contents.ts';
import type { OwnProgram } from '../policy/own-images.ts';
import { encryptedVolumes } from './volumes/encrypted-volumes.ts';
import { encryptedLogs } from './encrypted-logs.ts';
import { gpus } from './gpus.ts';
import { heldMounts } from './volumes/held-mounts.ts';
import { imageSettings } from './image-settings.ts';
import { initializer } from './initializer.ts';
import {
  reserved,
  type Injector,
  type InputContainer,
  type PodDraft,
  type PodInput,
  type Requested,
} from './injector.ts';
import { evidenceFirewall, evidencePort } from './evidence-port.ts';
import { launcher } from './launcher.ts';
import { mesh } from './mesh.ts';
import { mixedProjections } from './volumes/mixed-projections.ts';
import { optionalObjects } from './optional-objects.ts';
import { peerPods } from './peer-pods.ts';
import { renewer } from './renewer.ts';
import { protectedVariables } from './credentials/secret-variables.ts';
import { startGate } from './start-gate.ts';
import { subPaths } from './volumes/sub-paths.ts';
import { tokenFiles } from './credentials/token-files.ts';
import { transit } from './credentials/transit.ts';
import type { Container, PodSpec } from '../objects/api-types.ts';

/** All injectors, in the order in which they run. */
export const INJECTORS: readonly Injector[] = [
  peerPods,
  evidencePort,
  optionalObjects,
  protectedVariables,
  imageSettings,
  subPaths,
  launcher,
  mixedProjections,
  pinnedContents,
  heldMounts,
  externalSecrets,
  startGate,
  initializer,
  renewer,
  encryptedLogs,
  tokenFiles,
  gpus,
  encryptedVolumes,
  transit,
  mesh,
  evidenceFirewall,
  certificate,
  secrets,
  imagePulls,
  lostWrites,
];

/** The summaries that code outside their injectors reads. */
export type WorkloadSummary = SummaryOf<typeof certificate> &
  SummaryOf<typeof secrets> &
  SummaryOf<typeof imagePulls> &
  SummaryOf<typeof encryptedVolumes> &
  SummaryOf<typeof transit> &
  SummaryOf<typeof gpus> &
  SummaryOf<typeof mesh>;
type SummaryOf<One> = One extends Injector<infer Summary> ? Summary : never;

/** A manifest is signed as bytes, so released fields keep their order. Any other follows them. */
const FIELD_ORDER = [
  'dnsNames',
  'ipAddresses',
  'secrets',
  'importedSecrets',
  'certificateLifetimeSeconds',
  'encryptedVolumes',
  'ordinals',
  'transitKeys',
  'brokerSecrets',
];

function annotations(): NonNullable<Injector['annotations']> {
  return INJECTORS.flatMap((injector) => injector.annotations ?? []);
}

/** The keys of all pod annotations, sorted. */
export function annotationKeys(): readonly string[] {
  return [
    ...new Set(annotations().flatMap(({ key, otherKeys = [] }) => [key, ...otherKeys])),
  ].toSorted();
}

/** @throws KubernetesError for an invalid value, or an unknown key under `witan.dev/` */
export function readAnnotations(input: PodInput): Requested {
  for (const [key, { path }] of membersOf(input.pod.annotations)) {
    if (!key.startsWith('witan.dev/')) continue;
    const known = annotationKeys();
    if (!known.includes(key)) throw invalid({ path, value: key }, known.join(', '));
  }
  const values = new Map(annotations().map((one) => [one, one.read(input)]));
  return (one) => {
    assert(values.has(one), 'an injector declares the annotation');
    return values.get(one) as ReturnType<typeof one.read>;
  };
}

/** Call it once, after `inject`. */
export function summarize(pod: PodDraft): WorkloadSummary {
  return Object.assign({}, ...INJECTORS.map((one) => one.summarize?.(pod))) as WorkloadSummary;
}

/** A workload's entry in the manifest, without its reference values. */
export function manifestFields(workload: WorkloadSummary, former: Fields): Fields {
  const fields = new Map(
    INJECTORS.flatMap((one) => Object.entries(one.manifestFields?.(workload, former) ?? {})),
  );
  const keys = [...FIELD_ORDER.filter((key) => fields.has(key)), ...fields.keys()];
  return Object.fromEntries(keys.map((key) => [key, fields.get(key)]));
}

/** The image of each container that Witan can add, by container name. */
export function ownContainers(): ReadonlyMap<string, OwnProgram> {
  return new Map(INJECTORS.flatMap(({ containers = {} }) => Object.entries(containers)));
}

/** Whether a container is one that Witan adds. */
export function isOwnContainer({ name }: Fields): boolean {
  return INJECTORS.some(({ containers = {} }) => Object.hasOwn(containers, String(name)));
}

/** The inputs of the injectors. `pod` is changed in place. */
type Injection = PodInput & Pick<PodDraft, 'requested' | 'source' | 'isEnforced'>;

/** @throws KubernetesError KUBERNETES_NAME_RESERVED, and errors for fields of the wrong form */
export function inject(injection: Injection): PodDraft {
  const { related, requested } = injection;
  const { object, template, namespace } = injection.pod;
  const spec = injection.source.spec as Located<PodSpec>;
  const found = [...containersIn(spec, true), ...containersIn(spec, false)];
  const applications = found.filter(({ value }) => !isOwnContainer(value));
  const previous = found.filter(({ value }) => isOwnContainer(value));
  spec.value.containers = spec.value.containers.filter((one) => !isOwnContainer(one));
  spec.value.initContainers &&= spec.value.initContainers.filter((one) => !isOwnContainer(one));
  const pod: PodDraft = {
    ...injection,
    object: object.top,
    template,
    findClaim: related.claimsIn(namespace),
    findHeld: related.findHeldIn(namespace),
    nativeSidecarsFor:
      annotations().find((one) => one.needsNativeSidecars && requested(one))?.key ??
      (injection.settings.logReaders && '--encrypt-logs'),
    spec,
    applications,
    previous: new Map(previous.map((one) => [one.value.name, one])),
    own: new Map(),
    measured: {},
    guestFiles: {},
    hostVolumes: [],
    warnings: [],
  };
  for (const injector of INJECTORS) injector.inject?.(pod);
  for (const one of previous) checkReplaced(pod, one);
  return pod;
}

function containersIn(spec: Located<Fields>, isInit: boolean): readonly InputContainer[] {
  return optionalList(spec, isInit ? 'initContainers' : 'containers').map((item, index) => {
    const { value, path } = asFields(item) as Located<Container>;
    return {
      value,
      path,
      index,
      isInit,
      keepsRunning: !isInit || value.restartPolicy === 'Always',
    };
  });
}

/**
 * A container with a reserved name may be the owner's. It is dropped only if Witan's container of
 * that name takes over its role.
 */
function checkReplaced({ spec, applications }: PodDraft, before: InputContainer): void {
  const { name } = before.value;
  const all = [...containersIn(spec, true), ...containersIn(spec, false)];
  const after = all.find(({ value }) => value.name === name);
  if (after === undefined) throw reserved(before, `no container ${name} in this pod`, name);
  if (after.keepsRunning !== before.keepsRunning) {
    throw reserved(before, 'another name for an application container', name);
  }
  const isLate = applications.some((one) => one.isInit && one.index < before.index);
  const mayBeLate = INJECTORS.some(({ lateContainers }) => lateContainers?.includes(name));
  if (before.isInit && isLate && !mayBeLate) {
    throw reserved(before, `${name} before other init containers`, `at position ${before.index}`);
  }
}
