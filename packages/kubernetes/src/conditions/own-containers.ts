/**
 * Witan's containers and the sandbox are left out of what the host controls, because they verify
 * their inputs. That holds only if they run Witan's programs, with Witan's settings and files.
 */
import { posix } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { MESH_NODE_OPTIONS } from '@witan/manifest';
import { CONFIGFS_MOUNT } from '../guest-configfs.ts';
import { COPY_COMMAND, COPY_DIRECTORY } from '../inject/volumes/directory-copier.ts';
import { MOUNT_DIRECTORY, READY_COMMAND } from '../inject/volumes/encrypted-volumes.ts';
import { STATE_DIRECTORY, STATE_VOLUME } from '../inject/volumes/encrypted-volumes.ts';
import { CONTENTS_DIRECTORY, HOST_DIRECTORY, INITDATA_DIRECTORY } from '../inject/initializer.ts';
import { SIMULATED_DIRECTORY } from '../inject/initializer.ts';
import { READY_FILE, SOCKET } from '../inject/renewer.ts';
import {
  CREDENTIALS_DIRECTORY,
  SERVICE_ACCOUNT_TOKEN,
  SEV_GUEST_DEVICE,
} from '../install/settings.ts';
import { CONTAINER as COORDINATOR_NAME, DATA_DIRECTORY } from '../install/stateful-set.ts';
import { COPIER_NAME, INITIALIZER_NAME, RENEWER_NAME, VOLUMES_NAME } from '../objects/names.ts';
import { BLOCK_EVIDENCE_PORT, LOGS_NAME, OUTPUT_PATH, OUTPUT_VOLUME } from '../objects/names.ts';
import { PLATFORM_VARIABLE } from '../objects/peer-pods.ts';
import { SANDBOX } from '../policy/document.ts';
import type { ContainerPolicy, MountPolicy, PodPolicy } from '../policy/document.ts';
import { DEFAULT_PATH, JOB_INDEX, TERMINAL } from '../policy/container/environment.ts';
import { ownImage } from '../policy/own-images.ts';
import { isRequired, isVolume, ofContainer, READ_ONLY, READ_WRITE, unless } from './condition.ts';
import type { Problems } from './condition.ts';

/** What one of these containers may be given. */
interface Role {
  readonly command: readonly string[];
  /** An argument that may follow the command. */
  readonly flag?: string;
  /** If set, the command runs here, and is followed by paths below this directory. */
  readonly directory?: string;
  /** Entries `NAME=value`. The first list is required, the second allowed. */
  readonly variables: readonly [readonly string[], readonly (string | RegExp)[]];
  /** Variables whose value the host sets. By default, the one that an indexed Job adds. */
  readonly fromHost?: readonly string[];
  readonly probe?: readonly string[];
  /** Besides the token, the termination log and the guest's own /sys. */
  readonly mayMount: (path: string, mount: MountPolicy) => boolean;
}

const { entrypoint: INITIALIZER, environment: PATH } = ownImage('initializer');
const INITDATA = `WITAN_INITDATA=${INITDATA_DIRECTORY}/initdata`;
const OUTPUT = `WITAN_OUTPUT=${OUTPUT_PATH}`;
const OLD_TDX_KERNEL = 'WITAN_ALLOW_OLD_TDX_KERNEL=true';
const ON_AZURE = `${PLATFORM_VARIABLE.name}=${PLATFORM_VARIABLE.value}`;
const COMMON: readonly (string | RegExp)[] = [
  OLD_TDX_KERNEL,
  `WITAN_SIM_KEYS=${SIMULATED_DIRECTORY}`,
  'RES_OPTIONS=use-vc',
  /^WITAN_OUTPUT_GROUP=\d+$/,
];
const HOST_FILES: readonly string[] = [
  '/dev/termination-log',
  '/var/run/secrets/kubernetes.io/serviceaccount',
];

const ROLES: ReadonlyMap<string, Role> = new Map<string, Role>([
  [
    INITIALIZER_NAME,
    {
      command: INITIALIZER,
      flag: BLOCK_EVIDENCE_PORT,
      variables: [
        [...PATH, INITDATA, OUTPUT],
        [...COMMON, 'WITAN_LAUNCHER=true', `WITAN_WAIT_FOR=${SOCKET},${READY_FILE}`],
      ],
      mayMount: isInitializerMount,
    },
  ],
  [
    RENEWER_NAME,
    {
      command: INITIALIZER,
      variables: [
        [...PATH, INITDATA, OUTPUT, 'WITAN_RENEW=only'],
        [
          ...COMMON,
          `WITAN_WORKLOAD_API=${SOCKET}`,
          `WITAN_READY_FILE=${READY_FILE}`,
          `NODE_OPTIONS=${MESH_NODE_OPTIONS}`,
          /^WITAN_TRANSIT_PORT=\d+$/,
        ],
      ],
      mayMount: isInitializerMount,
    },
  ],
  [
    VOLUMES_NAME,
    {
      command: INITIALIZER,
      variables: [[...PATH, INITDATA, 'WITAN_VOLUMES=true'], COMMON],
      probe: READY_COMMAND,
      mayMount: isInitializerMount,
    },
  ],
  [
    LOGS_NAME,
    {
      command: INITIALIZER,
      variables: [[...PATH, 'WITAN_LOGS=true'], []],
      mayMount: (path, mount) => path === OUTPUT_PATH && isVolume(mount, OUTPUT_VOLUME, READ_ONLY),
    },
  ],
  [
    COPIER_NAME,
    {
      command: COPY_COMMAND,
      directory: COPY_DIRECTORY,
      variables: [PATH, []],
      // It has no start gate, so it must not be able to open one.
      mayMount: (path, { memory, disk }) =>
        path === `${COPY_DIRECTORY}/${memory ?? disk}` &&
        ![OUTPUT_VOLUME, STATE_VOLUME].includes(memory ?? ''),
    },
  ],
]);

const PAUSE: Role = {
  command: ['/pause'],
  variables: [[DEFAULT_PATH], []],
  mayMount: (path) => path === '/etc/resolv.conf',
};

const COORDINATOR: Role = {
  command: ownImage('coordinator').entrypoint,
  variables: [
    [...PATH, INITDATA],
    [
      OLD_TDX_KERNEL,
      /^WITAN_(?:LISTEN|OPERATORS|KEY_BROKER|PEERS|STOP_WAIT|DATA)=/,
      // Endorsements are verified, wherever they come from.
      /^(?:WITAN_ENDORSEMENTS_(?:MIRROR|OFFLINE|PROXY)|NO_PROXY)=/,
    ],
  ],
  // The second only selects a backup, which must still pass every check of a restore.
  fromHost: ['WITAN_SLOT', 'WITAN_RESTORE_BACKUP'],
  mayMount: (path, mount) =>
    isEvidenceMount(path, mount) ||
    (path === SEV_GUEST_DEVICE && mount.source === path) ||
    (path === DATA_DIRECTORY && mount.memory !== undefined) ||
    [CREDENTIALS_DIRECTORY, posix.dirname(SERVICE_ACCOUNT_TOKEN)].includes(path),
};

/** For a workload's pod. */
export function ownContainerProblems(pod: PodPolicy): Problems {
  const { containers } = pod;
  const initializer = containers[INITIALIZER_NAME];
  const present = [...ROLES].flatMap(([name, role]) => {
    const container = containers[name];
    if (container === undefined) return [];
    const isSameImage = initializer === undefined || container.image === initializer.image;
    const writesOutput = role.variables[0].includes(OUTPUT);
    const hasOutput = isVolume(container.mounts[OUTPUT_PATH], OUTPUT_VOLUME, READ_WRITE);
    return ofContainer(name, [
      ...unless(isSameImage, `has another image than ${INITIALIZER_NAME}`),
      ...unless(hasOutput === writesOutput, `has the wrong access to ${OUTPUT_PATH}`),
      ...roleProblems(container, role, pod),
    ]);
  });
  return [
    ...unless(initializer !== undefined, `the pod has no ${INITIALIZER_NAME}`),
    ...sandboxProblems(pod),
    ...present,
  ];
}

/** For a Coordinator's pod, which has no other container. */
export function coordinatorProblems(pod: PodPolicy): Problems {
  const { [SANDBOX]: _sandbox, [COORDINATOR_NAME]: coordinator, ...others } = pod.containers;
  return [
    ...sandboxProblems(pod),
    ...(coordinator === undefined
      ? [`the pod has no container ${COORDINATOR_NAME}`]
      : ofContainer(COORDINATOR_NAME, roleProblems(coordinator, COORDINATOR, pod))),
    ...Object.keys(others).map((name) => `container ${name} runs beside the Coordinator`),
  ];
}

function sandboxProblems(pod: PodPolicy): Problems {
  const sandbox = pod.containers[SANDBOX];
  if (sandbox === undefined) return [];
  const ofImage = unless(sandbox.image === 'pause', 'has another image than pause');
  return ofContainer(SANDBOX, [...ofImage, ...roleProblems(sandbox, PAUSE, pod)]);
}

function roleProblems(container: ContainerPolicy, role: Role, pod: PodPolicy): Problems {
  const { environment, fromHost, commands, mounts } = container;
  const [always, allowed] = role.variables;
  const isCriO = pod.containerRuntime === 'cri-o';
  const required = pod.peerPod && always.includes(INITDATA) ? [...always, ON_AZURE] : always;
  const ofHost = role.fromHost ?? [JOB_INDEX];
  const isAllowed = (entry: unknown): boolean =>
    typeof entry === 'string' &&
    [...required, ...allowed, ...(isCriO ? [TERMINAL] : [])].some((one) =>
      typeof one === 'string' ? one === entry : one.test(entry),
    );
  const nameOf = (entry: unknown): string => String([entry].flat()[0]).replace(/=.*/s, '');
  const variables = [
    ...environment.filter((entry) => !isAllowed(entry)).map(nameOf),
    ...required.filter((entry) => !environment.includes(entry)).map(nameOf),
    ...fromHost.map(({ name }) => name).filter((name) => !ofHost.includes(name)),
  ];
  const paths = Object.entries(mounts).filter(
    ([path, mount]) => !isUsualMount(path, mount) && !role.mayMount(path, mount),
  );
  return [
    ...unless(hasCommand(container, role), 'runs another command'),
    ...[...new Set(variables)].map((name) => `has another value of ${name}`),
    ...unless(
      commands.every((one) => isDeepStrictEqual(one, role.probe)),
      'has another probe or hook',
    ),
    ...paths.map(([path]) => `has another mount at ${path}`),
  ];
}

function hasCommand({ arguments: words, directory }: ContainerPolicy, role: Role): boolean {
  const isBelow = (word: unknown): boolean =>
    typeof word === 'string' && posix.resolve(directory, word).startsWith(`${role.directory}/`);
  return (
    isDeepStrictEqual(words.slice(0, role.command.length), role.command) &&
    words
      .slice(role.command.length)
      .every((word) => word === role.flag || (directory === role.directory && isBelow(word)))
  );
}

function isUsualMount(path: string, { copied, type }: MountPolicy): boolean {
  if (HOST_FILES.includes(path)) return copied !== undefined;
  return (path === '/sys' && type === 'sysfs') || (path === '/sys/fs/cgroup' && type === 'cgroup');
}

/** The initdata is checked against the evidence, which therefore must not come from the host. */
function isEvidenceMount(path: string, mount: MountPolicy): boolean {
  if (path === CONFIGFS_MOUNT.mountPath)
    return mount.source === path && isRequired(mount, READ_WRITE);
  return path === INITDATA_DIRECTORY || path === SIMULATED_DIRECTORY;
}

function isInitializerMount(path: string, mount: MountPolicy): boolean {
  const { memory } = mount;
  if (isEvidenceMount(path, mount) || posix.dirname(posix.resolve(path)) === HOST_DIRECTORY)
    return true;
  if (memory === undefined || mount.optional === true) return false;
  if (memory === OUTPUT_VOLUME) return path === OUTPUT_PATH;
  if (memory === STATE_VOLUME) return path === STATE_DIRECTORY;
  return [CONTENTS_DIRECTORY, MOUNT_DIRECTORY].some((parent) => path === `${parent}/${memory}`);
}
