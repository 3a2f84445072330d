/** Renders a pod's policy.rego: the shared rules followed by the pod-specific data. */
import { isObject } from '@witan/core';
import { literalJson } from '@witan/manifest';
import { canonicalJson } from '../canonical-json.ts';
import { KubernetesError, clip } from '../errors.ts';
import type { PodPolicy } from './document.ts';
import { RULES } from './gen/rules.ts';

/** The guest's engine takes lines of up to 64 KiB. */
const LINE_BYTES_MAX = 65_000;
/** Separates the rules from the pod's data. */
export const HEAD = '\n# This pod.\npod := ';

/**
 * @param path place of the pod, for the error
 * @throws KubernetesError KUBERNETES_POLICY_IMPOSSIBLE for a text that no policy can hold
 */
export function policyRego(pod: PodPolicy, path: string): string {
  const json = literalJson(canonicalJson(pod));
  // Checking each line is slow. A UTF-16 code unit takes at most three bytes.
  const isSafe = json.length * 3 <= LINE_BYTES_MAX && !json.includes('\\ud');
  for (const line of isSafe ? [] : json.split('\n')) {
    const fields = { path, found: clip(line.trim()) };
    if (Buffer.byteLength(line) > LINE_BYTES_MAX) {
      const expected = `texts of at most ${LINE_BYTES_MAX} bytes; put longer ones into a ConfigMap`;
      throw new KubernetesError('KUBERNETES_POLICY_IMPOSSIBLE', { ...fields, expected });
    }
    // JSON escapes lone surrogates and writes all other such characters literally.
    if (/(?<!\\)(?:\\\\)*\\ud[89a-f]/.test(line)) {
      const expected = 'whole characters';
      throw new KubernetesError('KUBERNETES_POLICY_IMPOSSIBLE', { ...fields, expected });
    }
  }
  return `${RULES}${HEAD}${json}`;
}

/** A parsed Witan policy. */
export interface ReadPolicy {
  readonly pod: PodPolicy;
  /** Whether its rules are those of this version. */
  readonly isCurrent: boolean;
}

const POD_LISTS = ['copied', 'changing', 'fsGroups'] as const;
const POD_MAPS = ['sysctls', 'annotations', 'containers'] as const;
const CONTAINER_LISTS = [
  'arguments',
  'environment',
  'fromHost',
  'gids',
  'groups',
  'capabilities',
  'devices',
  'commands',
  'ended',
  'running',
  'neededBy',
] as const;

/** Checks the fields that are displayed, because the text may have been edited. */
function isPodPolicy(value: unknown): value is PodPolicy {
  if (!isObject(value)) return false;
  const { containers } = value;
  const isWhole =
    POD_LISTS.every((key) => Array.isArray(value[key])) &&
    POD_MAPS.every((key) => isObject(value[key]));
  return isWhole && isObject(containers) && Object.values(containers).every(isContainer);
}

function isContainer(value: unknown): boolean {
  if (!isObject(value) || !isObject(value['mounts'])) return false;
  const lists = CONTAINER_LISTS.map((key) => value[key]);
  const [texts, variables, hostVariables] = lists as readonly (readonly unknown[])[];
  return (
    lists.every((list) => Array.isArray(list)) &&
    [...(texts ?? []), ...(variables ?? [])].every(isText) &&
    (hostVariables ?? []).every(isObject) &&
    Object.values(value['mounts']).every(isObject) &&
    (value['commands'] as readonly unknown[]).every(
      (command) => Array.isArray(command) && command.every((part) => typeof part === 'string'),
    )
  );
}

function isText(text: unknown): boolean {
  if (typeof text === 'string') return true;
  const isPart = (part: unknown): boolean =>
    typeof part === 'string' || (isObject(part) && typeof part['variable'] === 'string');
  return Array.isArray(text) && text.every(isPart);
}

/** Fields of a container that policies of earlier versions lack. */
const LATER_FIELDS = {
  shadowed: [],
  fromHostname: {},
  optionalCapabilities: [],
  rootPropagation: '',
  terminationLog: null,
  gpus: 0,
};
const LATER_POD_FIELDS = { hostname: '^' };

function withDefaults(pod: PodPolicy): PodPolicy {
  const containers = Object.entries(pod.containers).map(
    ([name, container]) => [name, { ...LATER_FIELDS, ...container }] as const,
  );
  return { ...LATER_POD_FIELDS, ...pod, containers: Object.fromEntries(containers) };
}

/** Parses the output of `policyRego`. */
export function readPolicyRego(text: string): ReadPolicy | undefined {
  const at = text.lastIndexOf(HEAD);
  if (at === -1) return undefined;
  try {
    const pod = JSON.parse(text.slice(at + HEAD.length)) as unknown;
    return isPodPolicy(pod)
      ? { pod: withDefaults(pod), isCurrent: text.slice(0, at) === RULES }
      : undefined;
  } catch {
    return undefined;
  }
}
