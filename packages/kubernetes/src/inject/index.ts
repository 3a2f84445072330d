/** Runs the injectors on a confidential pod. Injection is idempotent. */
import { asFields, optionalList, type Fields, type Located } from '../fields.ts';
import { pinnedContents } from './volumes/pinned-contents.ts';
import type { OwnProgram } from '../policy/own-images.ts';
import { encryptedVolumes } from './volumes/encrypted-volumes.ts';
import { gpus } from './gpus.ts';
import { heldMounts } from './volumes/held-mounts.ts';
import { imageSettings } from './image-settings.ts';
import { initializer } from './initializer.ts';
import { reserved, type Injector, type InputContainer, type PodDraft } from './injector.ts';
import { launcher } from './launcher.ts';
import { mesh } from './mesh.ts';
import { mixedProjections } from './volumes/mixed-projections.ts';
import { optionalObjects } from './optional-objects.ts';
import { renewer } from './renewer.ts';
import { protectedVariables } from './credentials/secret-variables.ts';
import { startGate } from './start-gate.ts';
import { subPaths } from './volumes/sub-paths.ts';
import { tokenFiles } from './credentials/token-files.ts';
import { transit } from './credentials/transit.ts';
import type { Container, PodSpec } from '../objects/api-types.ts';

/** All injectors, in the order in which they run. */
export const INJECTORS: readonly Injector[] = [
  optionalObjects,
  protectedVariables,
  imageSettings,
  subPaths,
  launcher,
  mixedProjections,
  pinnedContents,
  heldMounts,
  startGate,
  initializer,
  renewer,
  transit,
  tokenFiles,
  gpus,
  encryptedVolumes,
  mesh,
];

/** The image of each container that Witan can add, by container name. */
export function ownContainers(): ReadonlyMap<string, OwnProgram> {
  return new Map(INJECTORS.flatMap(({ containers = {} }) => Object.entries(containers)));
}

/** Whether a container is one that Witan adds. */
export function isOwnContainer({ name }: Fields): boolean {
  return INJECTORS.some(({ containers = {} }) => Object.hasOwn(containers, String(name)));
}

/** The inputs of the injectors. `object` contains `source.spec` and is changed in place. */
export type Injection = Pick<
  PodDraft,
  | 'object'
  | 'template'
  | 'settings'
  | 'requested'
  | 'source'
  | 'isEnforced'
  | 'findClaim'
  | 'findHeld'
>;

/** @throws KubernetesError KUBERNETES_NAME_RESERVED, and errors for fields of the wrong form */
export function inject(injection: Injection): PodDraft {
  const spec = injection.source.spec as Located<PodSpec>;
  const found = [...containersIn(spec, true), ...containersIn(spec, false)];
  const applications = found.filter(({ value }) => !isOwnContainer(value));
  const previous = found.filter(({ value }) => isOwnContainer(value));
  spec.value.containers = spec.value.containers.filter((one) => !isOwnContainer(one));
  spec.value.initContainers &&= spec.value.initContainers.filter((one) => !isOwnContainer(one));
  const pod: PodDraft = {
    ...injection,
    spec,
    applications,
    previous: new Map(previous.map((one) => [one.value.name, one])),
    own: new Map(),
    measured: {},
    hostVolumes: [],
    warnings: [],
  };
  for (const injector of INJECTORS) injector.inject(pod);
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
