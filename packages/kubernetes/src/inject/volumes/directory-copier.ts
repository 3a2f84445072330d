/**
 * An init container that copies directories from one `emptyDir` to another. Charts let an init
 * container create a directory, as in `cp -r logs /emptydir/logs`, and mount it with `subPath`.
 * That directory must not exist beforehand, so it cannot be a mount point in the init container.
 */
import { asText, optionalList } from '../../fields.ts';
import { COPIER_NAME } from '../../objects/names.ts';
import { mapIn } from '../../objects/pods.ts';
import { ownImage } from '../../policy/own-images.ts';
import { numberIn } from '../../policy/container/security.ts';
import { initializerContainer } from '../initializer.ts';
import type { InputContainer, PodDraft } from '../injector.ts';
import type { Container } from '../../objects/api-types.ts';
import { SUB_PATH_FILES } from './volume-uses.ts';

/** A directory in one volume, and the volume that receives its contents. */
export interface DirectoryCopy {
  /** The volume's name, followed by the path in it. */
  readonly from: string;
  /** For what may be a single file, the volume's name is followed by the name of the copy. */
  readonly to: string;
}

/** The parent of the container's mounts. */
export const COPY_DIRECTORY = '/run/witan-sub-paths';

/**
 * For `node -e`; the arguments are pairs of paths. `fs.cpSync` fails on a link to /dev/stdout. Only
 * root can keep the owners of files, or change the target directory itself. A subPath that is a
 * link is refused, because the agent would follow it outside the container.
 */
export const COPY_SCRIPT: string = `const isRoot = process.getuid() === 0;
function copy(from, to, isTop) {
  const found = fs.lstatSync(from);
  if (!isTop) fs.rmSync(to, { recursive: true, force: true });
  if (found.isDirectory()) {
    fs.mkdirSync(to, { recursive: true });
    for (const name of fs.readdirSync(from)) copy(from + '/' + name, to + '/' + name, false);
  } else if (isTop || !(found.isFile() || found.isSymbolicLink())) {
    const advice = 'is a file; list it in ${SUB_PATH_FILES.key}';
    console.error(from, found.isFile() ? advice : 'is a link or special file and cannot be copied');
    process.exit(1);
  } else if (found.isFile()) fs.copyFileSync(from, to);
  else fs.symlinkSync(fs.readlinkSync(from), to);
  if (isTop && !isRoot) return;
  if (isRoot) fs.lchownSync(to, found.uid, found.gid);
  if (!found.isSymbolicLink()) fs.chmodSync(to, found.mode);
  fs.lutimesSync(to, found.atime, found.mtime);
}
for (let at = 1; at < process.argv.length; at += 2) {
  const [from, to] = process.argv.slice(at);
  const found = fs.lstatSync(from, { throwIfNoEntry: false });
  if (found) copy(from, to, !to.includes('/') || found.isSymbolicLink());
  else fs.mkdirSync(to, { recursive: true });
}
`;

/** The container's command, without the paths. */
export const COPY_COMMAND: readonly string[] = [
  ...ownImage('initializer').entrypoint.slice(0, 1),
  '-e',
  COPY_SCRIPT,
  '--',
];

/** Adds the container after `writer`, with that container's user. */
export function addCopier(
  pod: PodDraft,
  writer: InputContainer,
  copies: readonly DirectoryCopy[],
): void {
  const volumes = new Set(
    copies.flatMap(({ from, to }) => [...from.split('/', 1), ...to.split('/', 1)]),
  );
  const { env: _env, ...base } = initializerContainer(pod, COPIER_NAME);
  const copier: Container = {
    ...base,
    command: [...COPY_COMMAND],
    // The kubelet expands $(NAME) and $$ in arguments.
    args: copies.flatMap(({ from, to }) => [from.replaceAll('$', () => '$$'), to]),
    workingDir: COPY_DIRECTORY,
    securityContext: { ...base.securityContext, ...userOf(pod, writer) },
    terminationMessagePolicy: 'FallbackToLogsOnError',
    volumeMounts: [...volumes].map((name) => ({ name, mountPath: `${COPY_DIRECTORY}/${name}` })),
  };
  const list = (pod.spec.value.initContainers ??= []);
  list.splice(list.indexOf(writer.value) + 1, 0, copier);
}

function userOf({ spec }: PodDraft, writer: InputContainer): Container['securityContext'] {
  const [own, ofPod] = [mapIn(writer, 'securityContext'), mapIn(spec, 'securityContext')];
  const idOf = (key: string): number | undefined => numberIn(own, key) ?? numberIn(ofPod, key);
  const isNonRoot = (own.value['runAsNonRoot'] ?? ofPod.value['runAsNonRoot']) === true;
  const runAsUser = idOf('runAsUser') ?? (isNonRoot ? ownImage('initializer').user.uid : 0);
  const add = ['CHOWN', 'DAC_OVERRIDE', 'FOWNER', 'FSETID'];
  return {
    runAsUser,
    runAsGroup: idOf('runAsGroup') ?? 0,
    runAsNonRoot: runAsUser !== 0,
    capabilities: { drop: ['ALL'], ...(runAsUser === 0 && { add }) },
  };
}

/** The copies of an earlier run, and the init container that they followed. */
export function earlierCopies({ previous, applications }: PodDraft): {
  readonly writer: InputContainer | undefined;
  readonly copies: readonly DirectoryCopy[];
} {
  const copier = previous.get(COPIER_NAME);
  if (copier === undefined) return { writer: undefined, copies: [] };
  const words = optionalList(copier, 'args').map((word) => asText(word));
  const copies = words.flatMap((from, index) => {
    const to = words[index + 1];
    return index % 2 === 0 && to !== undefined ? [{ from: from.replaceAll('$$', '$'), to }] : [];
  });
  const writer = applications.findLast(({ isInit, index }) => isInit && index < copier.index);
  return { writer, copies };
}
