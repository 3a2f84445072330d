/** Human-readable descriptions and diffs of pod policies. */
import { isObject } from '@witan/core';
import { parseLaunch } from '../launcher/command.ts';
import { boundVolumeOf } from '../launcher/files.ts';
import { SANDBOX, type ContainerPolicy, type MountPolicy, type PodPolicy } from './document.ts';
import type { PolicyText } from './document.ts';

/** Describes a pod's permissions as lines; container lines are indented. */
export function describePolicy(pod: PodPolicy): readonly string[] {
  const { [SANDBOX]: _sandbox, ...containers } = pod.containers;
  return [
    ...(pod.mesh === true ? ['It is in the service mesh.'] : []),
    ...(pod.containerRuntime === 'cri-o' ? ['It accepts the requests of CRI-O only.'] : []),
    ...(pod.sharesProcesses ? ['Its containers see the processes of each other.'] : []),
    ...Object.entries(pod.sysctls).map(([key, value]) => `Kernel setting ${key} = ${value}.`),
    ...(pod.changing.length === 0
      ? []
      : [`The host may change while it runs: ${pod.changing.join(', ')}.`]),
    ...Object.entries(containers).flatMap(([name, container]) => [
      `${name}: ${container.image}`,
      ...describeContainer(container).map((line) => `  ${line}`),
    ]),
    'Everything else is refused: other containers, programs, files, and another policy.',
  ];
}

function describeContainer(one: ContainerPolicy): readonly string[] {
  const groups = [...one.gids, ...one.groups];
  const after = [...one.ended, ...one.running.filter((name) => name !== SANDBOX)];
  const variables = one.environment.map(textOf);
  return [
    `runs ${describeCommand(one.arguments)}`,
    `in ${one.directory} as user ${one.uid}, groups ${[...new Set(groups)].join(', ')}`,
    `with the variables ${variables.map(quoted).join(' ')}`,
    ...(one.fromHost.length === 0
      ? []
      : [`and from the host ${one.fromHost.map(({ name }) => name).join(', ')}`]),
    one.services === 'all' ? 'and the addresses of Services, which the host chooses' : '',
    `root file system ${one.readonlyRoot ? 'read-only' : 'writable'}, in memory of the guest`,
    one.capabilities.length === 0
      ? 'no capabilities'
      : `capabilities ${one.capabilities.join(', ')}`,
    one.unmasked ? 'sees and changes the kernel of the guest' : '',
    ...Object.entries(one.mounts).map(([place, mount]) => `${place}: ${describeMount(mount)}`),
    ...one.devices.map((path) => `${path}: a block device of the host`),
    one.gpus > 0 ? `GPUs: ${one.gpus}, passed through by the host` : '',
    ...one.commands.map((command) => `the host may run in it ${describeCommand(command)}`),
    one.logs ? 'the host reads its output' : hiddenOutputOf(one.arguments),
    after.length === 0 ? '' : `starts after ${after.join(', ')}`,
    one.neededBy.length === 0 ? '' : `may not be ended while there is ${one.neededBy.join(', ')}`,
  ].filter((line) => line !== '');
}

function hiddenOutputOf(command: readonly PolicyText[]): string {
  return parseLaunch(command)?.log === undefined
    ? 'its output stays in the guest'
    : 'its output leaves the guest encrypted';
}

function describeCommand(command: readonly PolicyText[]): string {
  const words = command.map((part) => quoted(textOf(part)));
  const steps = parseLaunch(command);
  if (steps === undefined) return words.join(' ');
  const done = [
    steps.checksHosts && '/etc/hosts checked',
    steps.files.length > 0 && `${steps.files.map(quoted).join(', ')} checked`,
    steps.variables.length > 0 && `${steps.variables.map(quoted).join(', ')} filled in`,
    steps.fillsArguments && 'arguments filled in',
    steps.discardsOutput && 'output discarded',
    steps.log !== undefined && 'output sent to the log sidecar',
  ];
  const program = words.slice(words.length - steps.command.length).join(' ');
  return `${program} (${done.filter(Boolean).join(' and ')} by ${words[0]})`;
}

function describeMount(mount: MountPolicy): string {
  if (mount.memory !== undefined) {
    const isPropagated = String(mount.options).includes('rslave');
    const over = isPropagated ? ', or what another container mounts over it' : '';
    return `memory of the guest, volume ${mount.memory}${over}`;
  }
  if (mount.disk !== undefined) return `disk that the guest encrypts, volume ${mount.disk}`;
  const bound = boundVolumeOf(mount);
  if (bound !== undefined) return `memory of the guest, the file of volume ${bound}`;
  if (mount.source !== undefined) return `the guest's own ${mount.source}`;
  return 'files that the host copies in';
}

function textOf(text: PolicyText): string {
  if (typeof text === 'string') return text;
  return text.map((part) => (typeof part === 'string' ? part : `$(${part.variable})`)).join('');
}

function quoted(text: string): string {
  return /^[\w@%+=:,./$()-]+$/.test(text) ? text : JSON.stringify(text);
}

/** One difference, in both directions; every field counts. */
export interface PolicyChange {
  readonly kind: 'added' | 'removed';
  /** For example `containers.app.arguments`. */
  readonly path: string;
  readonly value: string;
}

/** The differences between two policies, or any two JSON values, in both directions. */
export function diffPolicies(before: object, after: object): readonly PolicyChange[] {
  const [left, right] = [leavesOf(before, ''), leavesOf(after, '')];
  const only = (
    list: readonly Leaf[],
    others: readonly Leaf[],
    kind: PolicyChange['kind'],
  ): readonly PolicyChange[] => {
    const known = new Set(others.map(({ path, value }) => `${path}\n${value}`));
    return list
      .filter(({ path, value }) => !known.has(`${path}\n${value}`))
      .map((leaf) => ({ kind, ...leaf }));
  };
  const changes = [...only(left, right, 'removed'), ...only(right, left, 'added')];
  return changes.toSorted((one, other) =>
    one.path === other.path ? 0 : one.path < other.path ? -1 : 1,
  );
}

type Leaf = Omit<PolicyChange, 'kind'>;

/** A command is read as a whole; other lists are sets. */
const WHOLE = /\.(arguments|options)$/;

function leavesOf(value: unknown, path: string): readonly Leaf[] {
  if (isObject(value)) {
    return Object.entries(value).flatMap(([key, item]) =>
      leavesOf(item, path === '' ? key : `${path}.${key}`),
    );
  }
  if (!Array.isArray(value) || WHOLE.test(path)) return [{ path, value: JSON.stringify(value) }];
  return value.map((item: unknown) => ({ path, value: JSON.stringify(item) }));
}
