/**
 * Gives each `subPath` of an `emptyDir` its own volume. A container that mounts a directory above
 * such a part must see it too. If only init containers do, and before any container mounts the
 * part, the part is copied when they have finished. Otherwise it is mounted inside their mount.
 */
import { posix } from 'node:path';
import { asFields, invalid, optionalList, type Fields, type Located } from '../fields.ts';
import type { DirectoryCopy } from './directory-copier.ts';
import { addMounts, addVolume, type InputContainer, type PodDraft } from './injector.ts';
import type { Container, VolumeMount } from './types.ts';
import { below, mountPathOf, partName, remount, type VolumeUse } from './volume-uses.ts';

/** A volume with its mounts. */
export interface UsedVolume {
  readonly name: string;
  readonly volume: Located<Fields>;
  readonly uses: readonly VolumeUse[];
}

/** Only the running pod shows whether a part is a file. This leaves out `.cache` and `conf.d`. */
const FILE_NAME = /[^/]\.[a-z]{2,10}$/i;

/** The init container after which parts are copied; undefined if no part can be. */
export function lastWriter(
  pod: PodDraft,
  volumes: readonly UsedVolume[],
): InputContainer | undefined {
  return pod.applications.findLast((container) =>
    volumes.some(({ uses }) =>
      uses.some(
        ({ subPath }) =>
          usesAbove(uses, subPath).at(-1)?.container === container &&
          isCopied(pod, uses, subPath, container),
      ),
    ),
  );
}

/** @returns the parts that have to be copied after `writer` */
export function splitEmptyDir(
  pod: PodDraft,
  { name, volume, uses }: UsedVolume,
  writer: InputContainer | undefined,
): readonly DirectoryCopy[] {
  const volumes = new Map([['', name]]);
  const nested = new Map<string, string>();
  const copied = new Map<string, string>();
  for (const { subPath, isVariable } of uses) {
    if (volumes.has(subPath)) continue;
    const [above] = usesAbove(uses, subPath);
    if (isVariable && above !== undefined) {
      throw invalid(above.mount, 'a volume that no other container mounts with subPathExpr');
    }
    const part = partName(pod, name, subPath);
    addVolume(pod, { ...structuredClone(volume.value), name: part });
    volumes.set(subPath, part);
    if (above === undefined) continue;
    if (FILE_NAME.test(subPath)) {
      pod.warnings.push(
        `if ${subPath} in volume ${name} is a file, the pod will not work: Kata can mount only ` +
          'directories of an emptyDir; mount the volume without subPath',
      );
    }
    (writer && isCopied(pod, uses, subPath, writer) ? copied : nested).set(subPath, part);
  }
  mountInside(uses, nested);
  for (const use of uses) remount(use, volumes.get(use.subPath) ?? name);
  if (nested.size > 0) {
    pod.warnings.push(
      `in volume ${name}, ${[...nested.keys()].join(', ')} become mount points: each is a ` +
        'directory that exists from the start and cannot be renamed or removed',
    );
  }
  return [...copied].map(([subPath, to]) => {
    const parents = usesAbove(uses, subPath).map((use) => use.subPath);
    const nearest = parents.toSorted().at(-1) ?? '';
    return { from: `${volumes.get(nearest)}/${below(nearest, subPath)}`, to };
  });
}

function usesAbove(uses: readonly VolumeUse[], part: string): readonly VolumeUse[] {
  return uses.filter(({ subPath }) => below(subPath, part) !== undefined);
}

/** Whether all containers that see a part from above end with `writer`, before it is mounted. */
function isCopied(
  { applications }: PodDraft,
  uses: readonly VolumeUse[],
  part: string,
  writer: InputContainer,
): boolean {
  const earlier = applications.slice(0, applications.indexOf(writer) + 1);
  return (
    usesAbove(uses, part).every(
      ({ container }) => earlier.includes(container) && !container.keepsRunning,
    ) && !uses.some(({ container, subPath }) => subPath === part && earlier.includes(container))
  );
}

/** @param parts volume names by subPath */
function mountInside(uses: readonly VolumeUse[], parts: ReadonlyMap<string, string>): void {
  const created = new Set<string>();
  const added: (readonly [Container, VolumeMount])[] = [];
  for (const use of uses) {
    for (const [subPath, name] of parts) {
      const rest = below(use.subPath, subPath);
      if (rest === undefined || isCovered(use, rest)) continue;
      // The runtime creates the mount point, which fails in a read-only directory.
      if (use.mount.value.readOnly === true && !created.has(subPath)) {
        throw invalid(use.mount, `a writable mount, because ${subPath} is mounted inside it`);
      }
      created.add(subPath);
      const { subPath: _subPath, subPathExpr: _expression, ...options } = use.mount.value;
      const mountPath = posix.join(mountPathOf(use.mount), rest);
      added.push([use.container.value, { ...options, name, mountPath }]);
    }
  }
  for (const [container, mount] of added) addMounts(container, mount);
}

/** Whether another mount of the container hides this path inside a mount. */
function isCovered({ container, mount }: VolumeUse, rest: string): boolean {
  const top = mountPathOf(mount);
  const path = posix.join(top, rest);
  return optionalList(container, 'volumeMounts')
    .map((item) => mountPathOf(asFields(item)))
    .some((other) => below(top, other) !== undefined && `${path}/`.startsWith(`${other}/`));
}
