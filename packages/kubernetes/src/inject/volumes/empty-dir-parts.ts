/**
 * Gives each `subPath` of an `emptyDir` its own volume. A container that mounts a directory above
 * such a part must see it too. For init containers that end before the part is first mounted, it is
 * copied afterwards. For all others it is mounted inside their mount.
 */
import { posix } from 'node:path';
import { asFields, invalid, optionalList, type Fields, type Located } from '../../fields.ts';
import { FILE_NAME, fileVolumeName } from '../../launcher/files.ts';
import { bindFile } from './single-files.ts';
import type { DirectoryCopy } from './directory-copier.ts';
import { addMounts, addVolume, type InputContainer, type PodDraft } from '../injector.ts';
import type { Container, VolumeMount } from '../../objects/api-types.ts';
import {
  below,
  mountPathOf,
  partName,
  remount,
  SUB_PATH_FILES,
  type VolumeUse,
} from './volume-uses.ts';

/** A volume with its mounts. */
export interface UsedVolume {
  readonly name: string;
  readonly volume: Located<Fields>;
  readonly uses: readonly VolumeUse[];
}

/** Only the running pod shows whether a part is a file. This leaves out `.cache` and `conf.d`. */
const FILE_PATHS: readonly RegExp[] = [
  /[^/]\.[a-z][a-z0-9]{1,9}$/i,
  /(?:^|\/)(?:[A-Z][a-z]+file|\.?htpasswd|\.(?:env|gitconfig|netrc|npmrc|pgpass))$/,
  /^\/etc\/(?:passwd|group|shadow)$/,
  /\/s?bin\/[^/]+$/,
];

/** How the mounts above a part see it. */
interface Access {
  /** Whether early containers see an ordinary directory, which is copied after them. */
  readonly isCopied: boolean;
  /** The mounts inside which the part is mounted. */
  readonly inside: readonly VolumeUse[];
}

/** The init container after which parts are copied; undefined if no part can be. */
export function lastWriter(
  pod: PodDraft,
  volumes: readonly UsedVolume[],
): InputContainer | undefined {
  return pod.applications.findLast((container) =>
    volumes.some(({ uses }) =>
      uses.some(
        ({ subPath }) =>
          usesAbove(uses, subPath).some((use) => use.container === container) &&
          accessTo(pod, uses, subPath, container).isCopied,
      ),
    ),
  );
}

/** @returns the parts that have to be copied after `writer` */
export function splitEmptyDir(
  pod: PodDraft,
  { name, volume, uses: all }: UsedVolume,
  writer: InputContainer | undefined,
): readonly DirectoryCopy[] {
  const files = new Map<string, string>();
  for (const use of all) {
    if (!isCopiedFile(pod, name, use, all, writer)) continue;
    files.set(use.subPath, fileVolumeName(name, use.subPath));
  }
  const uses = all.filter(({ subPath }) => !files.has(subPath));
  const parts = new Map<string, Access & { readonly volume: string }>();
  const subPaths = new Set(uses.map(({ subPath }) => subPath).filter((path) => path !== ''));
  for (const subPath of subPaths) {
    const access = accessTo(pod, uses, subPath, writer);
    const part = partName(pod, name, subPath);
    addVolume(pod, { ...structuredClone(volume.value), name: part });
    parts.set(subPath, { ...access, volume: part });
    // The runtime would create the parent of a mount point as a directory that only root can write.
    const parent = posix.dirname(subPath);
    if (parent !== '.' && access.inside.some((use) => use.subPath !== parent)) subPaths.add(parent);
  }
  mountInside(uses, parts);
  const volumeOf = (subPath: string): string => parts.get(subPath)?.volume ?? name;
  for (const use of uses) remount(use, volumeOf(use.subPath));
  const pathsWith = (test: (access: Access) => boolean): readonly string[] =>
    [...parts].flatMap(([subPath, access]) => (test(access) ? [subPath] : [])).toSorted();
  const nested = pathsWith(({ inside }) => inside.length > 0);
  if (nested.length > 0) {
    pod.warnings.push(
      `in volume ${name}, ${nested.join(', ')} become mount points: each is a directory that ` +
        'exists from the start and cannot be renamed or removed',
    );
  }
  const written = pathsWith(({ isCopied }) => !isCopied);
  for (const file of files.values()) addVolume(pod, { name: file, emptyDir: { medium: 'Memory' } });
  for (const use of all) {
    const file = files.get(use.subPath);
    if (file !== undefined) bindFile(pod, use, file);
  }
  return [...pathsWith(({ isCopied }) => isCopied), ...files.keys()].map((subPath) => {
    const nearest = written.findLast((path) => below(path, subPath) !== undefined) ?? '';
    const to = files.has(subPath) ? `${files.get(subPath)}/${FILE_NAME}` : volumeOf(subPath);
    return { from: `${volumeOf(nearest)}/${below(nearest, subPath)}`, to };
  });
}

/** Whether a part looks like a file, and can be copied. That also works if it is a directory. */
function isCopiedFile(
  pod: PodDraft,
  volume: string,
  { subPath, isVariable, mount }: VolumeUse,
  uses: readonly VolumeUse[],
  writer: InputContainer | undefined,
): boolean {
  const [above] = usesAbove(uses, subPath);
  if (above === undefined) return false;
  if (isVariable) {
    throw invalid(above.mount, 'a volume that no other container mounts with subPathExpr');
  }
  const isListed = pod.requested(SUB_PATH_FILES)?.includes(`${volume}/${subPath}`) === true;
  const isLikely = FILE_PATHS.some((form) => form.test(subPath) || form.test(mountPathOf(mount)));
  if (!isListed && !isLikely) return false;
  const { isCopied, inside } = accessTo(pod, uses, subPath, writer);
  const hasParts = uses.some((use) => below(subPath, use.subPath) !== undefined);
  if (hasParts) return false;
  const warning = isCopied
    ? `${subPath} in volume ${volume} is mounted as a copy, so containers that mount the ` +
      'directory above it do not share later changes with it'
    : `if ${subPath} in volume ${volume} is a file, the pod will not work: only init containers ` +
      `that end before it is mounted can create it; mount the volume without subPath`;
  if ((!isCopied || inside.length > 0) && !pod.warnings.includes(warning))
    pod.warnings.push(warning);
  return isCopied;
}

function usesAbove(uses: readonly VolumeUse[], part: string): readonly VolumeUse[] {
  return uses.filter(({ subPath }) => below(subPath, part) !== undefined);
}

/** Containers up to `writer` are early. Those that see a copied part end before its first use. */
function accessTo(
  { applications }: PodDraft,
  uses: readonly VolumeUse[],
  part: string,
  writer: InputContainer | undefined,
): Access {
  const early = applications.slice(0, writer === undefined ? 0 : applications.indexOf(writer) + 1);
  const isEarly = ({ container }: VolumeUse): boolean => early.includes(container);
  const above = usesAbove(uses, part);
  const isCopied =
    above.some(isEarly) &&
    !above.some((use) => isEarly(use) && use.container.keepsRunning) &&
    !uses.some((use) => isEarly(use) && `${use.subPath}/`.startsWith(`${part}/`));
  return { isCopied, inside: above.filter((use) => !(isCopied && isEarly(use))) };
}

function mountInside(
  uses: readonly VolumeUse[],
  parts: ReadonlyMap<string, Access & { readonly volume: string }>,
): void {
  const created = new Set<string>();
  const added: (readonly [Container, VolumeMount])[] = [];
  for (const use of uses) {
    for (const [subPath, { volume, inside }] of parts) {
      const rest = below(use.subPath, subPath) ?? '';
      if (!inside.includes(use) || isCovered(use, rest)) continue;
      // The runtime creates the mount point, which fails in a read-only directory.
      if (use.mount.value.readOnly === true && !created.has(subPath)) {
        throw invalid(use.mount, `a writable mount, because ${subPath} is mounted inside it`);
      }
      created.add(subPath);
      const { subPath: _subPath, subPathExpr: _expression, ...options } = use.mount.value;
      const mountPath = posix.join(mountPathOf(use.mount), rest);
      added.push([use.container.value, { ...options, name: volume, mountPath }]);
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
