/**
 * Whether a policy's data has the form that `podPolicy` builds. With other data, the rules and the
 * code that describes them can disagree: in Rego, `0` and `null` are true, and a mount with two
 * sources may come from either.
 */
import { posix } from 'node:path';
import { isObject } from '@witan/core';
import type { ContainerPolicy, MountPolicy, PodPolicy } from './document.ts';
import {
  CGROUP_OPTIONS,
  GUEST_PATHS,
  RESOLVER_OPTIONS,
  SYSFS_OPTIONS,
} from './container/mounts.ts';

type Test = (value: unknown) => boolean;

const isString: Test = (value) => typeof value === 'string';
const isBoolean: Test = (value) => typeof value === 'boolean';
const isCount: Test = (value) => Number.isSafeInteger(value) && Number(value) >= 0;
const matches =
  (pattern: RegExp): Test =>
  (value) =>
    typeof value === 'string' && pattern.test(value);
const listOf =
  (test: Test): Test =>
  (value) =>
    Array.isArray(value) && value.every(test);
const optional =
  (test: Test): Test =>
  (value) =>
    value === undefined || test(value);
const mapOf =
  (test: Test, isKey: Test = isString): Test =>
  (value) =>
    isObject(value) && Object.entries(value).every(([key, item]) => isKey(key) && test(item));
/** An object with only these members. */
const objectOf = (tests: Readonly<Record<string, Test>>): Test => {
  const members = Object.entries(tests).map(([key, test]) => ({ key, test }));
  return (value) =>
    isObject(value) &&
    Object.keys(value).every((key) => Object.hasOwn(tests, key)) &&
    members.every(({ key, test }) => test(value[key]));
};

/** Names become parts of paths, in the guest and in the policy's state. */
const isName: Test = matches(/^(?!\.\.?$)[^/~\0]+$/);
const isStrings: Test = listOf(isString);
const isCapabilities: Test = listOf(matches(/^(?!CAP_)[A-Z_]+$/));
const isPart: Test = (part) => isString(part) || objectOf({ variable: isString })(part);
const isText: Test = (text) => isString(text) || listOf(isPart)(text);
/** The host could otherwise choose the variable's name. */
const isEntry: Test = (text) => isText(text) && (isString(text) || matches(/=/)([text].flat()[0]));
const BIND_OPTIONS = /^rbind (?:ro (?:rprivate|rshared|rslave)|(?:rprivate|rshared|rslave) rw)$/;

const hasMountMembers: Test = objectOf({
  type: optional(matches(/^(?:bind|sysfs|cgroup)$/)),
  source: optional(isString),
  copied: optional(isString),
  memory: optional(isName),
  disk: optional(isName),
  options: isStrings,
  optional: optional(isBoolean),
} satisfies Record<keyof MountPolicy, Test>);

/** The host orders the words of a list, so one with both `ro` and `rw` would be writable. */
function hasKnownOptions({ type, copied, options }: MountPolicy): boolean {
  return options.every((list) => {
    if (type === 'sysfs') return SYSFS_OPTIONS.includes(list);
    if (type === 'cgroup') return CGROUP_OPTIONS.includes(list);
    return BIND_OPTIONS.test(list) || (copied === 'resolv.conf' && list === RESOLVER_OPTIONS);
  });
}

function isMount(value: unknown): boolean {
  if (!hasMountMembers(value) || !hasKnownOptions(value as MountPolicy)) return false;
  const { type, source, copied, memory, disk } = value as MountPolicy;
  if ([type, copied, memory, disk].filter((one) => one !== undefined).length !== 1) return false;
  if (type !== 'bind') return source === type;
  return source !== undefined && GUEST_PATHS.test(source) && posix.resolve(source) === source;
}

const isContainer: Test = objectOf({
  image: isString,
  arguments: listOf(isText),
  environment: listOf(isEntry),
  shadowed: isStrings,
  fromHost: listOf(objectOf({ name: isString, form: isString, optional: isBoolean })),
  fromHostname: mapOf(matches(/^(?:name|index)$/)),
  services: matches(/^(?:all|kubernetes|none)$/),
  uid: isCount,
  gids: listOf(isCount),
  groups: listOf(isCount),
  moreGroups: listOf(isCount),
  capabilities: isCapabilities,
  optionalCapabilities: isCapabilities,
  noNewPrivileges: isBoolean,
  directory: isString,
  terminal: isBoolean,
  readonlyRoot: isBoolean,
  unmasked: isBoolean,
  sysctls: mapOf(isString),
  mounts: mapOf(isMount),
  rootPropagation: matches(/^(?:rshared|rslave)?$/),
  terminationLog: (path) => path === null || isString(path),
  devices: isStrings,
  gpus: isCount,
  commands: listOf(isStrings),
  logs: isBoolean,
  ended: isStrings,
  running: isStrings,
  before: isStrings,
  neededBy: isStrings,
} satisfies Record<keyof ContainerPolicy, Test>);

/** Checks every member, and refuses unknown ones. */
export const isWellFormed: (pod: PodPolicy) => boolean = objectOf({
  hostname: isString,
  mesh: optional((value) => value === true),
  peerPod: optional((value) => value === true),
  containerRuntime: optional((value) => value === 'cri-o'),
  domain: optional(isString),
  sharesProcesses: isBoolean,
  fsGroups: listOf(isCount),
  sysctls: mapOf(isString),
  annotations: mapOf(isString, matches(/^io\.katacontainers\./)),
  copied: isStrings,
  changing: isStrings,
  containers: mapOf(isContainer, isName),
} satisfies Record<keyof PodPolicy, Test>);
