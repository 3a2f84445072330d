/** What a pod's policy leaves to the host in the application's containers. */
import { isOwnContainer } from './inject/index.ts';
import { parseLaunch, withoutLauncher } from './launcher/command.ts';
import { boundVolumeOf, FILE_PREFIX, FILES_PATH } from './launcher/files.ts';
import { RESOLVER_SOURCE } from './name-files.ts';
import {
  SANDBOX,
  type ContainerPolicy,
  type PodPolicy,
  type PolicyText,
} from './policy/document.ts';
import { TOKEN } from './policy/container/mounts.ts';

/** One thing that the host decides. */
export interface HostInput {
  /**
   * `command`: a variable of the host's choice is part of a command. `loader`: such a value is in a
   * variable that makes programs load code. `variable`: any other value of the host.
   * `image-volume`: a `VOLUME` of the image, which the host fills over the image's files.
   * `checked-file`: a file of the host that the launcher compares with a measured one.
   * `files`: any other path that the host fills. `device`: a block device.
   * `device-path`: a `hostPath` in the guest's /dev, where the host attaches disks and consoles.
   */
  readonly kind:
    | 'command'
    | 'loader'
    | 'variable'
    | 'image-volume'
    | 'checked-file'
    | 'files'
    | 'device'
    | 'device-path';
  readonly container: string;
  /** The name of a variable, or a path in the container. */
  readonly name: string;
}

/** Matches the patterns that allow only names, numbers and addresses. Any other counts as free. */
const RESTRICTED = /^\^(?:[\w()?*+-]|\\\.|\[(?:a-[fz]|A-F|0-9|[.:,])+-?\]|\{[\d,]+\})*\$$/;
/** Well-known variables from which the dynamic linker, shells and runtimes take code. */
const LOADER = new RegExp(
  '^(PATH|LD_\\w+|GCONV_PATH|BASH_ENV|BASH_FUNC_.*|NODE_(OPTIONS|PATH)|PYTHON(PATH|HOME|STARTUP)|' +
    'PERL5(OPT|LIB)|RUBY(OPT|LIB)|CLASSPATH|JAVA_OPTS|(JAVA_TOOL|_JAVA|JDK_JAVA)_OPTIONS|' +
    'DOTNET_STARTUP_HOOKS)$',
);
/** Matches /dev and everything in it, except devices that the guest's kernel provides itself. */
const HOST_DEVICE =
  /^\/dev(?:$|\/(?!(?:null|zero|full|u?random|fuse|net\/tun|sev-guest|tdx_guest)$))/;
/** Leads to the files of another process, and so to the guest's /dev and the host's copies. */
const PROCESS_PATH = /^\/proc\/(?:\d+|(?:thread-)?self)\/(?:task|root|cwd|fd)(?:\/|$)/;
const TERMINATION_LOG = '/dev/termination-log';

/** Witan's own containers are left out: they verify what the host gives them. */
export function hostInputsOf({ containers, changing }: PodPolicy): readonly HostInput[] {
  return Object.entries(containers)
    .filter(([name]) => name !== SANDBOX && !isOwnContainer({ name }))
    .flatMap(([container, policy]) =>
      [...variablesOf(policy), ...pathsOf(policy, changing)].map(([kind, name]) => ({
        kind,
        container,
        name,
      })),
    );
}

/** Whether the pattern of a variable's values lets the host choose any text. */
export function isFreeForm(form: string): boolean {
  return !RESTRICTED.test(form);
}

type Found = readonly [kind: HostInput['kind'], name: string];

function variablesOf(policy: ContainerPolicy): readonly Found[] {
  const { fromHost, environment } = policy;
  const free = new Set(fromHost.flatMap(({ name, form }) => (isFreeForm(form) ? name : [])));
  const isFree = (name: string): boolean => free.has(name);
  const commands: readonly (readonly PolicyText[])[] = [policy.arguments, ...policy.commands];
  // Even a value of a restricted form, such as a node's name, can name a program.
  const inCommands = commands
    .map(withoutLauncher)
    .flatMap(([program = '', ...rest]) => [
      ...namesIn(program),
      ...rest.flatMap(namesIn).filter(isFree),
    ]);
  const composed = environment.flatMap((text) => {
    const [start] = text;
    return namesIn(text).some(isFree) && typeof start === 'string' ? start.split('=', 1) : [];
  });
  const loaders = [...free, ...composed].filter((name) => LOADER.test(name));
  return [
    ...[...new Set(inCommands)].map((name): Found => ['command', name]),
    ...loaders.map((name): Found => ['loader', name]),
    ...fromHost.map(({ name }): Found => ['variable', name]),
  ];
}

function namesIn(text: PolicyText): readonly string[] {
  if (typeof text === 'string') return [];
  return text.flatMap((part) => (typeof part === 'string' ? [] : [part.variable]));
}

function pathsOf(policy: ContainerPolicy, changing: readonly string[]): readonly Found[] {
  const { mounts, devices, terminationLog } = policy;
  const filled = Object.entries(mounts).flatMap(([path, mount]): readonly Found[] => {
    const { source } = mount;
    // Witan's containers write these files, in the guest's memory.
    if (boundVolumeOf(mount) !== undefined || source === RESOLVER_SOURCE) return [];
    const isOfHost = (pattern: RegExp): boolean =>
      typeof source === 'string' && pattern.test(source);
    if (isOfHost(HOST_DEVICE) || isOfHost(PROCESS_PATH)) return [['device-path', path]];
    if (mount.copied === undefined || path === TERMINATION_LOG) return [];
    if (isFileChecked(policy, path, changing)) return [['checked-file', path]];
    const isToken = mount.copied === TOKEN && path.startsWith('/var/run/secrets/kubernetes.io/');
    // Mounts that the pod declares are never optional.
    const isOfImage = mount.optional === true && !isToken && path !== terminationLog;
    return [[isOfImage ? 'image-volume' : 'files', path]];
  });
  return [...filled, ...devices.map((path): Found => ['device', path])];
}

/**
 * Whether the launcher checks the host's file before every process of the container, and the policy
 * refuses further copies of it.
 *
 * @param changing the names that the host may copy again while the pod runs
 */
function isFileChecked(
  { arguments: words, commands, mounts }: ContainerPolicy,
  path: string,
  changing: readonly string[],
): boolean {
  const copy = mounts[FILES_PATH + path];
  const others = Object.keys(mounts).filter((other) => other.startsWith(`${FILES_PATH}${path}/`));
  return (
    [words, ...commands].every((command) => parseLaunch(command)?.files.includes(path)) &&
    copy?.memory?.startsWith(FILE_PREFIX) === true &&
    copy.optional !== true &&
    others.length === 0 &&
    !changing.includes(mounts[path]?.copied ?? '')
  );
}
